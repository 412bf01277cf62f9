#include "model/policy/networks.h"

#include "model/host_bridge.h"
#include "model/lan_options.h"
#include "model/policy/rules.h"
#include "model/quote.h"

namespace shoal::policy {
namespace {

manager::LabelProblem unenforceable(const manager::PolicyText& policy, const std::string& where,
                                    const std::string& remedy) {
  return {"label " + first_label(policy) + " cannot be enforced " + where,
          remedy + ", or remove the label"};
}

}  // namespace

std::string first_label(const manager::PolicyText& policy) {
  if (policy.in) return kInLabel;
  if (policy.out) return kOutLabel;
  return policy.published ? kPublishedLabel : kModeLabel;
}

std::optional<manager::LabelProblem> network_problem(const manager::PolicyText& policy,
                                                     const manager::NetworkSpec& network) {
  if (policy.empty() || network.driver == "null") return std::nullopt;
  const std::string where = "on network " + quote_input(network.name) + ", which has ";
  if (network.driver != "overlay" && (network.driver != "bridge" || policy.in)) {
    return unenforceable(
        policy, where + "the driver " + network.driver,
        policy.in ? "use only overlay networks" : "use only overlay and bridge networks");
  }
  if (manager::uses_host_bridge(network)) {
    return unenforceable(policy, where + "a bridge of the host", "use a bridge that Shoal creates");
  }
  const auto option = network.options.find(manager::kSpoofCheckOption);
  if (option == network.options.end()) return std::nullopt;
  const Result<bool> checked = manager::parse_boolean_option(option->first, option->second);
  if (!checked || *checked) return std::nullopt;
  return unenforceable(policy, where + "the option shoal.spoof_check=false",
                       "use a network with the spoof check");
}

std::optional<manager::LabelProblem> network_mode_problem(const manager::PolicyText& policy,
                                                          std::string_view mode) {
  if (policy.empty() || mode.empty() || mode == "none") return std::nullopt;
  if (mode == "host") return unenforceable(policy, "on the host network", "use an overlay network");
  return unenforceable(policy, "in another container's network namespace",
                       "set it on that container");
}

Status refuse(const std::optional<manager::LabelProblem>& problem) {
  if (!problem) return ok_status();
  return invalid_argument(problem->cause + ": " + problem->remedy);
}

}  // namespace shoal::policy
