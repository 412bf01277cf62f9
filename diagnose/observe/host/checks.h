// The checks of CheckHost that read the kernel, files or the network. Each one gathers facts, and
// leaves the decision to verdicts.h or manager_verdict.h. They block, and never run on the strand.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/observe/agent.h"
#include "diagnose/observe/host/probes.h"
#include "diagnose/verdict/host/recent_events.h"
#include "vxlan/filter/foreign_advice.h"
#include "worker/types/state.h"

namespace shoal::worker {
class Book;
}  // namespace shoal::worker

namespace shoal::diagnose::host_check {

struct ManagerTarget {
  std::string address;   // HOST[:PORT]
  std::string hostname;  // empty if unknown
  std::optional<uint16_t> gossip_port;
};

// The addresses from which another node sends cluster traffic and overlay traffic.
struct PeerAddresses {
  Ip cluster;
  Ip data_path;
};

// What the checks need from the daemon's parts, copied on the strand.
struct NodeView {
  std::string host;
  bool member = false;
  bool manager = false;
  std::string cluster_id;
  HostPort listen{Ip(), kDefaultClusterPort};
  Ip advertise;
  Ip data_path;
  uint16_t gossip_port = kDefaultGossipPort;
  uint16_t data_path_port = kDefaultDataPathPort;
  // Nodes behind another router are left out.
  std::vector<PeerAddresses> peers;
  bool encrypts = false;     // The cluster has an encrypted network.
  bool uses_esp = false;     // One of them is encrypted with ESP.
  bool uses_vxlan = false;   // The cluster has an unencrypted overlay.
  bool holds_vxlan = false;  // Overlays work on this node, so its VXLAN socket is Shoal's.
  std::vector<NetworkSubnet> subnets;
  std::vector<NetworkSubnet> unused;  // those of the default bridge, while it has no endpoint
  std::vector<NeededAddress> needed;
  std::vector<Prefix> local_pools;
  std::vector<Prefix> default_bridge;  // its subnets
  std::vector<ZonedIp> configured_upstreams;
  vxlan::FirewallNeeds needs;
};

// `expected` is the caller's reason to expect containerd, or empty.
RuntimeFacts examine_runtime(const AgentSettings& settings, std::string expected, Moment deadline);
// Reads the data directories that exist. `runtime_root` may be empty.
std::vector<DiskFacts> examine_disks(const AgentSettings& settings,
                                     const std::string& runtime_root);
std::string describe_limits();
using NamedNamespace = std::pair<std::string, worker::NamespaceRef>;
// Leaves out what it cannot read by `deadline`.
RecentEvents read_recent_events(const std::vector<NamedNamespace>& workloads, Moment deadline);
bool is_clock_synchronized();

Outcome check_containers(const std::string& host, const AgentContext& node);
Outcome check_ports(const NodeView& view);
// `managers` are as for check_firewall().
Outcome check_routes(const NodeView& view, const std::vector<Ip>& managers);
// Returns the subnets of the bridges that Shoal creates. It runs on the strand.
std::vector<NetworkSubnet> bridge_subnets(const worker::Book& book);
// Returns a finding if one of those bridges takes the host's replies to an outside client.
std::optional<Finding> find_hidden_client(const std::string& host,
                                          const std::vector<NetworkSubnet>& bridges,
                                          const Ip& client);
// Returns a finding if a more specific route takes the packets for an endpoint off its bridge.
std::optional<Finding> find_capturing_route(const std::string& host,
                                            const std::vector<NetworkSubnet>& bridges,
                                            const Ip& endpoint);
Outcome check_forwarding(const NodeView& view, bool may_enable);
Outcome check_upstreams(const NodeView& view, const AgentSettings& settings, Moment deadline);
// `managers` are the addresses that this host is about to join, as far as they are known.
Outcome check_firewall(const NodeView& view, const std::vector<Ip>& managers);
// The probes end at `deadline`, and the TLS handshake may take a little longer.
Outcome check_manager(const NodeView& view, const ManagerTarget& target, const AgentContext& node,
                      Moment deadline);

// Looks in this host's firewall for the rule that drops the probe of `port`, or its reply.
void find_local_rule(const Ip& source, const Ip& destination, PortFacts& port);

// The interface and the next hop of the route to an address.
struct NextHop {
  std::string link;
  int index = 0;
  Ip address;
};
std::optional<NextHop> next_hop(const Ip& destination);
bool is_unresolved(const NextHop& hop);

}  // namespace shoal::diagnose::host_check
