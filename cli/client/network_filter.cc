#include "cli/client/network_filter.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "api/view/view.h"
#include "base/runtime/until.h"

namespace shoal::cli {
namespace {

constexpr std::array<std::string_view, 9> kKeys = {"dangling", "driver", "id",   "label", "label!",
                                                   "name",     "scope",  "type", "until"};

bool has_label(const common::Network& network, const std::string& wanted) {
  const size_t sign = wanted.find('=');
  const auto found = network.spec().labels().find(wanted.substr(0, sign));
  if (found == network.spec().labels().end()) return false;
  return sign == std::string::npos || found->second == wanted.substr(sign + 1);
}

bool is(const common::Network& network, const std::string& key, const std::string& value) {
  if (key == "driver") return network.spec().driver() == value;
  if (key == "id") return std::string_view(network.id()).starts_with(value);
  if (key == "name") return network.spec().name().find(value) != std::string::npos;
  if (key == "scope") return scope_of(network.spec()) == value;
  if (key == "type") return value == (is_builtin(network) ? "builtin" : "custom");
  return has_label(network, value) == (key == "label");
}

}  // namespace

// The cluster has none of these names.
bool is_builtin(const common::Network& network) {
  const std::string& name = network.spec().name();
  return name == "bridge" || name == "host" || name == "none";
}

Result<NetworkFilter> NetworkFilter::parse(const std::vector<std::string>& texts, WallTime now) {
  NetworkFilter out;
  for (const std::string& text : texts) {
    size_t sign = text.find('=');
    if (sign == std::string::npos) {
      return invalid_argument("filter \"" + text + "\" is not KEY=VALUE");
    }
    Term term{text.substr(0, sign), text.substr(sign + 1)};
    if (std::find(kKeys.begin(), kKeys.end(), term.key) == kKeys.end()) {
      return invalid_argument("unknown filter \"" + term.key +
                              "\": dangling, driver, id, label, label!, name, scope, type and "
                              "until are known");
    }
    if (term.key == "type" && term.value != "custom" && term.value != "builtin") {
      return invalid_argument("a network's type is custom or builtin, not \"" + term.value + "\"");
    }
    if (term.key == "until") term.before = SHOAL_TRY(parse_until(term.value, now));
    if (term.key == "dangling") {
      term.dangling = term.value == "true" || term.value == "1";
      if (!term.dangling && term.value != "false" && term.value != "0") {
        return invalid_argument("a network is dangling or not: dangling=true or dangling=false");
      }
    }
    out.terms_.push_back(std::move(term));
  }
  return out;
}

bool NetworkFilter::asks_use() const {
  return std::any_of(terms_.begin(), terms_.end(),
                     [](const Term& term) { return term.key == "dangling"; });
}

bool NetworkFilter::matches(const common::Network& network, bool used) const {
  const auto fits = [&](const Term& term) {
    if (term.key == "until") return network.created_at() < term.before.nanoseconds;
    if (term.key == "dangling") return term.dangling != used;
    return is(network, term.key, term.value);
  };
  return std::all_of(terms_.begin(), terms_.end(), [&](const Term& term) {
    if (fits(term)) return true;
    if (term.key.starts_with("label")) return false;
    return std::any_of(terms_.begin(), terms_.end(),
                       [&](const Term& other) { return other.key == term.key && fits(other); });
  });
}

}  // namespace shoal::cli
