// HostEngine: whether somebody changed the packet filter, and what other tables of it do to bridges
// of ours.
#include "vxlan/filter/ingress_table.h"
#include "worker/host/hostnet/host_engine.h"

namespace shoal::worker {
namespace {

// Notifications tell of changes. As one may be lost, the kernel is asked in every so many full
// passes whether there were any.
constexpr int kRulesCheckEvery = 3;

vxlan::ForwardedLink::Kind forwarded_kind(const vxlan::BridgeRules& rules) {
  using enum vxlan::ForwardedLink::Kind;
  if (rules.internal) return kInternalBridge;
  const bool only_nat = rules.mode_v4 == vxlan::GatewayMode::kNat &&
                        rules.mode_v6 == vxlan::GatewayMode::kNat && rules.trusted.empty() &&
                        !rules.trusts_all;
  return only_nat ? kBridge : kRoutedBridge;
}

}  // namespace

bool HostEngine::rules_moved() {
  if (++rules_unchecked_ < kRulesCheckEvery) return false;
  rules_unchecked_ = 0;
  return !rules_ || generation_.moved(*rules_);
}

void HostEngine::watch_firewalls(Look how) {
  std::vector<vxlan::ForwardedLink> links;
  for (const auto& network : *state_->networks) {
    const vxlan::BridgeRules& rules = network.rules;
    if (!rules.bridge.empty())
      links.push_back({rules.bridge, forwarded_kind(rules), rules.subnets});
  }
  if (leads_ingress()) {
    links.push_back({std::string(vxlan::kIngressLink), vxlan::ForwardedLink::Kind::kIngress, {}});
  }
  firewall_->set_links(std::move(links));
  if (how == Look::kEverywhere) {
    guard_watch_.check(host_, forwarding_v4_.is_ours(), forwarding_v6_.is_ours());
  }
}

}  // namespace shoal::worker
