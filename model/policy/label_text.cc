#include "model/policy/label_text.h"

#include <vector>

#include "base/codec/nearest.h"
#include "model/near_miss.h"
#include "model/policy/rules.h"
#include "model/quote.h"
#include "model/rules/rules.h"

namespace shoal::policy {
namespace {

// The cause of each result completes the sentence "The rule ...".
std::optional<manager::LabelProblem> misreading_of(const PeerRule& rule) {
  if (rule.kind != PeerKind::kService) return std::nullopt;
  const std::string name = manager::folded(rule.name);
  const auto instead_of = [&name](const std::string& meant, const std::string& remedy) {
    return manager::LabelProblem{"names a service, not " + meant,
                                 remedy + "; the pattern " + name + "* matches such a service"};
  };
  if (name == "self" || name == "none") {
    return instead_of("the keyword " + name, "write it in lower case");
  }
  if (name == "internet") {
    return instead_of("outside clients", "list their subnets in the label shoal.allow.published");
  }
  if (name == "tcp" || name == "udp") {
    return instead_of("a protocol", "write one rule for each, as in \"api:53, api:53/udp\"");
  }
  if (name.find_first_not_of("0123456789-") != std::string::npos) return std::nullopt;
  return instead_of("a port", "name a peer for each port, as in \"api:80, api:443\"");
}

std::optional<manager::LabelProblem> misreading_of(const AddressRule& rule) {
  if (!rule.prefix) return std::nullopt;
  const Prefix& prefix = *rule.prefix;
  if (!prefix.ip.is_unspecified() || prefix.length != prefix.ip.bits()) return std::nullopt;
  return manager::LabelProblem{"is a single address that no host has",
                               "write 0.0.0.0/0 or [::/0] for all addresses"};
}

template <typename Rule>
std::optional<manager::LabelProblem> first_misreading(const std::string& key,
                                                      const Result<std::vector<Rule>>& rules) {
  if (!rules) return std::nullopt;
  manager::LabelProblem first;
  size_t count = 0;
  for (const Rule& rule : *rules) {
    const std::optional<manager::LabelProblem> found = misreading_of(rule);
    if (!found || count++ != 0) continue;
    first = {"rule " + quote_input(to_string(rule)) + " of label " + key + " " + found->cause,
             found->remedy};
  }
  if (count == 0) return std::nullopt;
  // With the count, a stored mistake does not excuse an additional one.
  if (count > 1) first.cause += " (the first of " + std::to_string(count) + " such rules)";
  return first;
}

}  // namespace

bool is_like_policy_key(std::string_view key) {
  const std::string name = manager::words_after_shoal(key);
  if (name.empty()) return false;
  for (const char* stem : {"allow", "deny", "polic"}) {
    if (name.starts_with(stem)) return true;
  }
  for (const char* known : {"allow", "allowin", "allowout", "allowpublished", "policy"}) {
    if (manager::is_typo_of(name, known)) return true;
  }
  const std::string lower = manager::folded(key);
  return resembles(lower, kInLabel) || resembles(lower, kModeLabel);
}

std::string with_lowercase_protocols(std::string text) {
  constexpr size_t kLetters = 3;
  for (size_t at = text.find('/'); at != std::string::npos; at = text.find('/', at + 1)) {
    const std::string word = manager::folded(std::string_view(text).substr(at + 1, kLetters));
    if (word == "tcp" || word == "udp") text.replace(at + 1, kLetters, word);
  }
  return text;
}

std::optional<manager::LabelProblem> find_misread_rules(const std::string& key,
                                                        const std::string& value) {
  const std::string text = with_lowercase_protocols(value);
  return key == kInLabel ? first_misreading(key, parse_in_rules(text))
                         : first_misreading(key, parse_out_rules(text));
}

}  // namespace shoal::policy
