// HostEngine: one pass after another, each making the host's namespace as the state says.
// Single-threaded; the HostPlane's thread owns it. As Engine it looks where it must and trusts what
// it applied last elsewhere, so that an attachment costs what the attachment costs.
//
// A notification causes a check of only the endpoint or the table that it names. A periodic pass
// checks one slice of the endpoints. All of the host's links are dumped only when a round of slices
// starts, when the networks or their links change, and when notifications were lost.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "vxlan/filter/host_table.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/generation.h"
#include "worker/host/hostnet/bridge_guard.h"
#include "worker/host/hostnet/edge_policy.h"
#include "worker/host/hostnet/forwarding.h"
#include "worker/host/hostnet/host_links.h"
#include "worker/host/hostnet/host_plane.h"
#include "worker/host/hostnet/policy_routing.h"
#include "worker/host/hostnet/port_rules.h"
#include "worker/host/hostnet/table_keeper.h"
#include "worker/kernel/endpoint_set.h"
#include "worker/kernel/firewall_watch.h"
#include "worker/kernel/look.h"
#include "worker/kernel/port_filter.h"
#include "worker/kernel/removals.h"

namespace shoal::worker {

// The host's links, found by name: a host has a port for each endpoint.
class HostSight {
 public:
  explicit HostSight(vxlan::NamespaceState state);

  const vxlan::NamespaceState& state() const { return state_; }
  // As of_port(); links only.
  vxlan::NamespaceState port(const std::string& name) const;

 private:
  vxlan::NamespaceState state_;
  std::unordered_map<std::string_view, const vxlan::Link*> links_;  // of state_
};

class HostEngine {
 public:
  using State = HostState;
  using Pass = HostPass;

  static Result<std::unique_ptr<HostEngine>> open(const HostPlaneOptions& options);

  void set_state(HostState state);
  bool has_state() const { return state_.has_value(); }
  // `repairing`: no new state since the last pass, so every op is a repair and is logged.
  HostPass pass(Look look, bool repairing);

  // Asked between two endpoints of a repair: true makes it give way (HostPass::interrupted).
  void set_hurried(std::function<bool()> hurried) { hurried_ = std::move(hurried); }

  // Takes what became ready; true when a pass should follow. Unknown tokens are not ours.
  bool handle_event(uint64_t token);
  WatchSet& watches() { return watches_; }
  // As HostPlane's.
  Result<NamespaceRef> check_namespace(const NamespaceRef& ref, const std::string& ifname) const;
  Result<NamespaceRef> check_host_namespace(const NamespaceRef& ref) const;
  vxlan::NetlinkSocket& socket() { return socket_; }

 private:
  HostEngine(const HostPlaneOptions& options, vxlan::NamespaceFd host, vxlan::NetlinkSocket socket,
             vxlan::NetlinkSocket remover, UniqueFd probe, vxlan::NetlinkMonitor monitor,
             WatchSet watches);

  void note_changes(const HostEndpoints& before, const HostEndpoints& after);
  void note_new_networks(const HostNetworks& before, const HostNetworks& after);
  // Stirs the endpoints that are due, and returns what else must be checked.
  HostLinks::Changes take_changes(Look how);
  void notice_gone(bool everywhere);
  void report_gone(const EndpointId& id, const std::string& reason);
  void take_out_departed(HostPass& result);
  Status take_out(const DepartedEndpoint& departed, HostPass& result);
  // Of an endpoint that has no port.
  Status take_out_child(const DepartedEndpoint& departed, HostPass& result);
  void depart(const EndpointId& id);
  // The rules for DNS in that namespace, unless another needs them.
  Removals::Removal dns_removal(const EndpointId& id, std::shared_ptr<const OpenedNamespace> space,
                                std::function<void(const Status&)> done);
  // Waits until the link is out of sight, with its peer; the kernel goes on removing it.
  Status wait_unseen(const EndpointId& id, const std::string& link) const;
  bool dns_shared(const EndpointId& id, const NamespaceRef& space) const;
  void forget_undesired();
  bool leads_ingress() const;
  void decide_forwarding(HostPass& result);
  void pass_rules(HostPass& result);
  // Whether they are others than before.
  bool note_foreign_bridges(const vxlan::NamespaceState& seen);
  Status ensure_table(HostPass& result);
  void note_rule_changes();
  // Finds changes of rules that were not notified.
  void check_generation();
  void extend_spoof_check(Look how, HostPass& result);
  void extend_policy(Look how, HostPass& result);
  void watch_firewalls(Look how);
  void filter_ports(const EndpointId& id, const HostEndpoint* endpoint);
  void pass_endpoints(Look how, const HostSight* seen, HostPass& result);
  void pass_ports(bool bridges_too, HostPass& result);
  // The dump that a look needs, with the networks made right and what is left over removed.
  std::optional<HostSight> pass_networks(bool look, HostPass& result);
  // Whom this pass is about; the rest is as it was left.
  std::set<EndpointId> work_of(Look how, const HostSight* seen);
  bool is_settled(const HostEndpoint& wanted, Look how, const HostSight* seen) const;
  Status pass_endpoint(const HostEndpoint& wanted, const HostSight* seen, HostPass& result);
  Result<vxlan::Plan> plan_network(const vxlan::DesiredHostNetwork& network,
                                   const vxlan::NamespaceState& seen) const;
  // The link of that name, if there is one.
  Result<vxlan::NamespaceState> outer(const std::string& link, const HostSight* seen);
  uint32_t mtu_of(const vxlan::DesiredEndpoint& wanted);
  Status run(const vxlan::Plan& plan, const vxlan::Places& places, const std::string& where,
             HostPass& result);
  vxlan::Places places() {
    return {.host = &socket_,
            .overlay = &socket_,
            .overlay_space = &host_,
            .overlay_ipv6_conf = ipv6_conf_.get()};
  }

  const HostPlaneOptions options_;
  vxlan::NamespaceFd host_;
  vxlan::NetlinkSocket socket_;
  vxlan::NetlinkSocket remover_;  // of the links' removals
  UniqueFd probe_;                // a socket of the host's namespace: whether a link is there
  UniqueFd ipv6_conf_;            // invalid if the kernel has no IPv6
  vxlan::NetlinkMonitor monitor_;
  std::optional<vxlan::NetlinkMonitor> rules_;  // of nftables, where the kernel has it
  uint64_t token_ = 0;
  uint64_t rules_token_ = 0;
  WatchSet watches_;

  std::optional<HostState> state_;
  // Changed by the newest state, or not as they should be since: the next pass is about them.
  std::set<EndpointId> touched_;
  // Made by the newest state, not found at a start: whether they can be is tried first.
  std::set<NetworkId> new_networks_;
  PassLog log_{"host_plane"};
  std::function<bool()> hurried_;
  // What the kernel is believed to hold. Not set: look.
  std::shared_ptr<const HostNetworks> applied_;
  TableKeeper table_;
  int rules_unchecked_ = 0;  // rounds since check_generation() asked
  vxlan::RulesGeneration generation_;
  // Another program may have changed these tables.
  bool table_due_ = false;
  bool ports_due_ = false;
  bool guard_due_ = false;
  bool policy_due_ = false;
  std::map<EndpointId, std::vector<vxlan::OpenPorts>> open_ports_;  // none is empty
  std::shared_ptr<FirewallWatch> firewall_ = FirewallWatch::of(host_);
  GuardWatch guard_watch_;
  FilteredPorts filtered_{PortFilter::kEndpoints};
  PortRules port_rules_;
  BridgeGuard bridge_guard_;
  EdgePolicy policy_;
  Status enforced_ = ok_status();  // in this pass
  PolicyRouting policy_routing_{options_.run_dir};
  Forwarding forwarding_v4_;
  Forwarding forwarding_v6_;
  std::optional<std::set<std::string>> foreign_bridges_;  // at the last look
  EndpointSet endpoints_{watches_};
  HostLinks host_links_;
  ScanRound<EndpointId> scan_;
  Removals dns_{"shoal-undns"};
  Removals links_{"shoal-unlink"};  // last: its callbacks use dns_
};

}  // namespace shoal::worker
