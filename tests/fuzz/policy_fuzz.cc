// Any text as a list of policy rules: it is refused with a reason, or is printed as an equal list.
#include "base/types/check.h"
#include "model/policy/match.h"
#include "model/policy/rules.h"

namespace shoal::policy {
namespace {

template <typename Parse>
void check_rules(Parse parse, std::string_view text) {
  const auto rules = parse(text);
  if (!rules) {
    SHOAL_CHECK(!rules.error().message.empty() && rules.error().message.size() < 512,
                "a refusal has a short reason");
    return;
  }
  SHOAL_CHECK(parse(to_string(*rules)).value() == *rules, "the printed list is the same");
  for (const auto& rule : *rules) {
    if (!rule.ports) continue;
    const Target first{static_cast<uint8_t>(rule.ports->protocol), rule.ports->range.first};
    SHOAL_CHECK(first.port != 0 && matches_ports(rule.ports, first), "a range is not empty");
  }
}

}  // namespace
}  // namespace shoal::policy

extern "C" int policy_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal::policy;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  check_rules(parse_in_rules, text);
  check_rules(parse_out_rules, text);
  check_rules(parse_published_rules, text);
  SHOAL_CHECK(matches_pattern(text, text), "a pattern matches its own text");
  return 0;
}
