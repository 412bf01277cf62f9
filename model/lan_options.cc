#include "model/lan_options.h"

#include "base/types/number.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

Error invalid_option(const std::string& key, const std::string& value,
                     const std::string& expected) {
  return invalid_argument("invalid option " + key + "=\"" + printable(value) + "\": expected " +
                          expected);
}

Result<uint32_t> parse_multicast_rate(const std::string& text) {
  const auto rate = parse_number<uint32_t>(text);
  if (rate && *rate >= 1 && *rate <= LanOptions::kMaxMulticastRate) return *rate;
  return invalid_option(
      kMulticastRateOption, text,
      "1 to " + std::to_string(LanOptions::kMaxMulticastRate) + " packets per second");
}

}  // namespace

Result<bool> parse_boolean_option(const std::string& key, const std::string& value) {
  for (const char* yes : {"", "1", "t", "T", "TRUE", "true", "True"}) {
    if (value == yes) return true;
  }
  for (const char* no : {"0", "f", "F", "FALSE", "false", "False"}) {
    if (value == no) return false;
  }
  return invalid_option(key, value, "true or false");
}

Result<LanOptions> parse_lan_options(const std::map<std::string, std::string>& options) {
  LanOptions parsed;
  for (const auto& [key, value] : options) {
    if (key == kMulticastOption) parsed.multicast = SHOAL_TRY(parse_boolean_option(key, value));
    if (key == kSpoofCheckOption) parsed.spoof_check = SHOAL_TRY(parse_boolean_option(key, value));
    if (key == kMulticastRateOption) parsed.multicast_rate = SHOAL_TRY(parse_multicast_rate(value));
  }
  if (!parsed.multicast && options.contains(kMulticastRateOption)) {
    return invalid_argument(std::string(kMulticastRateOption) + " has no effect with " +
                            kMulticastOption + "=false: remove one of them");
  }
  return parsed;
}

}  // namespace shoal::manager
