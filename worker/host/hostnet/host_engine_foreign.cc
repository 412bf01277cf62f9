// HostEngine: whether somebody changed the packet filter, and what other tables of it do to bridges
// of ours.
#include "vxlan/filter/ingress_table.h"
#include "vxlan/model/host_bridge.h"
#include "worker/host/hostnet/host_bridges.h"
#include "worker/host/hostnet/host_engine.h"

namespace shoal::worker {
namespace {

// Notifications tell of changes. As one may be lost, the kernel is asked in every so many rounds
// whether there were any.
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

void HostEngine::note_rule_changes() {
  if (!rules_) return;
  // These sockets add and remove single elements, which is no reason to list whole tables.
  const std::set<uint32_t> own = {bridge_guard_.guard().port_id(), port_rules_.port_id(),
                                  table_.port_id(), policy_.filter().port_id()};
  const bool whole = rules_->read_each([&](const nlmsghdr* message) {
    if (message->nlmsg_pid != 0 && own.contains(message->nlmsg_pid)) return;
    const std::string table = vxlan::notified_table(message);
    table_due_ = table_due_ || table == vxlan::kHostTable;
    ports_due_ = ports_due_ || table == vxlan::kPortsTable;
    guard_due_ = guard_due_ || table == vxlan::kGuardTable.name;
    policy_due_ = policy_due_ || table == vxlan::kEdgeTable.name;
  });
  if (!whole) table_due_ = ports_due_ = guard_due_ = policy_due_ = true;
}

void HostEngine::check_generation() {
  // The guard compares generations by itself.
  guard_due_ = true;
  if (++rules_unchecked_ < kRulesCheckEvery) return;
  rules_unchecked_ = 0;
  if (!rules_ || generation_.moved(*rules_)) table_due_ = ports_due_ = policy_due_ = true;
}

void HostEngine::filter_ports(const EndpointId& id, const HostEndpoint* endpoint) {
  if (endpoint == nullptr) return filtered_.want(id.str(), {}, false);
  vxlan::PortSpans ports;
  for (const vxlan::PortForward& each : endpoint->ports) {
    ports.push_back({each.protocol, each.host, each.first, each.last});
  }
  const manager::PolicyText& text = endpoint->policy.text;
  filtered_.want(id.str(), std::move(ports),
                 text.published && !text.audit && !endpoint->desired.port.bridge.empty());
}

void HostEngine::watch_firewalls(Look how) {
  std::vector<vxlan::ForwardedLink> links;
  for (const auto& network : *state_->networks) {
    const vxlan::BridgeRules& rules = network.rules;
    if (!rules.bridge.empty() && !vxlan::is_host_bridge(network))
      links.push_back({rules.bridge, forwarded_kind(rules), rules.subnets});
  }
  vxlan::OwnWorkloads own{{}, guest_addresses(*state_)};
  for (const vxlan::ForwardedLink& link : links) own.bridges.push_back(link.name);
  filtered_.set_workloads(std::move(own));
  if (leads_ingress()) {
    links.push_back({std::string(vxlan::kIngressLink), vxlan::ForwardedLink::Kind::kIngress, {}});
  }
  firewall_->set_links(std::move(links));
  if (how == Look::kEverywhere) {
    guard_watch_.check(host_, forwarding_v4_.is_ours(), forwarding_v6_.is_ours());
  }
}

}  // namespace shoal::worker
