// Serves shoal.agent.Ports.
#include <algorithm>
#include <memory>
#include <set>

#include "diagnose/observe/agent.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/overlay_ports.h"
#include "diagnose/observe/ports/arp.h"
#include "diagnose/observe/ports/listeners.h"
#include "diagnose/observe/ports/sender.h"
#include "model/nat.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/source_table.h"
#include "worker/session/client.h"

namespace shoal::diagnose {
namespace {

using namespace std::chrono_literals;

constexpr size_t kMaxProbesPerCall = 512;
constexpr int kMaxProbeSizes = 32;
constexpr uint32_t kMaxProbeRepeats = 16;
constexpr uint32_t kMaxProbeTimeoutMs = 5000;
constexpr Duration kListenerPoll = 250ms;
constexpr Duration kPingPoll = 20ms;

Status validate(const agent::SendProbesRequest& request) {
  if (request.timeout_ms() > kMaxProbeTimeoutMs) {
    return invalid_argument("the timeout of a probe must not exceed " +
                            std::to_string(kMaxProbeTimeoutMs) + " ms");
  }
  size_t probes = 0;
  for (const auto& target : request.targets()) {
    probes += static_cast<size_t>(std::max(target.kinds_size(), 1));
    if (probes > kMaxProbesPerCall || target.sizes_size() > kMaxProbeSizes) {
      return invalid_argument("a call may send at most " + std::to_string(kMaxProbesPerCall) +
                              " probes, each in at most " + std::to_string(kMaxProbeSizes) +
                              " sizes");
    }
    if (std::max(target.datagrams(), target.connections()) > kMaxProbeRepeats) {
      return invalid_argument("a probe may have at most " + std::to_string(kMaxProbeRepeats) +
                              " datagrams or connections");
    }
    if (!std::ranges::all_of(target.kinds(), agent::ProbeKind_IsValid)) {
      return invalid_argument("unknown kind of probe");
    }
  }
  return ok_status();
}

// Returns the probe at the addresses that the real traffic uses.
std::optional<PortProbe> probe_of(agent::ProbeKind kind, const manager::NodeAddresses& peer,
                                  const NodeIdentity& self) {
  if (kind == agent::CONTROL_TCP) {
    // A worker has no cluster port, but this node may be a manager that explains inbound probes.
    if (peer.control) return PortProbe{kind, *peer.control, {}, self.listen.port};
    if (!peer.gossip) return std::nullopt;
    return PortProbe{kind, {peer.gossip->ip, self.advertise.port}, {}, self.listen.port};
  }
  if (kind == agent::DATA_PATH_UDP || kind == agent::TUNNEL_UDP) {
    if (!peer.data_path) return std::nullopt;
    const uint16_t port = kind == agent::TUNNEL_UDP ? vxlan::kTunnelPort : self.data_path_port;
    return PortProbe{kind, {*peer.data_path, port}, self.data_path, port};
  }
  if (!peer.gossip) return std::nullopt;
  if (kind == agent::GOSSIP_UDP) {
    return PortProbe{kind, *peer.gossip, self.listen.ip, self.gossip_port};
  }
  const bool from_control = kind == agent::FROM_CONTROL_PORT;
  return PortProbe{kind, *peer.gossip, {}, from_control ? self.listen.port : self.gossip_port};
}

// A node behind NAT needs only the managers' cluster port and the relays' tunnel port, and no open
// port of its own.
bool is_unused_because_of_nat(agent::ProbeKind kind, bool from_nat, const manager::Node& peer) {
  if (manager::is_behind_nat(peer)) return true;
  return from_nat && kind != agent::CONTROL_TCP &&
         !(kind == agent::TUNNEL_UDP && manager::is_relay(peer));
}

bool is_own_host_behind_nat(const RunningParts& parts) {
  if (!parts.identity || parts.worker == nullptr) return false;
  const auto& members = parts.worker->worker().catalogue().nodes();
  const auto self = members.find(parts.identity->node);
  return self != members.end() && manager::is_behind_nat(self->second);
}

// Returns the addresses at which this node really reaches a peer.
manager::NodeAddresses addresses_in_use(ObservedWorker& part, const manager::Node& peer,
                                        bool from_nat) {
  manager::NodeAddresses out = peer.addresses;
  if (!from_nat || !out.control) return out;
  out.control = part.session().addresses().likeliest(*out.control);
  if (out.control != peer.addresses.control) out.data_path = out.control->ip;
  const worker::TunnelPath* const path = part.worker().sites().path_to(peer.id);
  if (path != nullptr && path->address) out.data_path = path->address->ip;
  return out;
}

uint64_t count_spoofed_packets() {
  const Result<vxlan::NamespaceFd> host = vxlan::NamespaceFd::open_own();
  if (!host) return 0;
  Result<vxlan::NetfilterSocket> socket = vxlan::NetfilterSocket::open(*host);
  if (!socket) return 0;
  const auto count = socket->count(vxlan::kSourceTable.name, vxlan::kDropSpoofed.counter);
  return count ? *count : 0;
}

struct PlannedProbes {
  std::set<Ip> own_addresses;
  std::vector<PortProbe> probes;
  std::vector<std::pair<NodeId, agent::SentProbe*>> pings;
};

// Runs on the strand. The plan points into `response`.
Result<PlannedProbes> plan_probes(const RunningParts& parts,
                                  const agent::SendProbesRequest& request,
                                  agent::SendProbesResponse& response) {
  if (!parts.identity || parts.worker == nullptr) {
    return conflict("this node is not part of a cluster");
  }
  const auto& members = parts.worker->worker().catalogue().nodes();
  const bool behind_nat = is_own_host_behind_nat(parts);
  PlannedProbes plan{{parts.identity->advertise.ip, parts.identity->data_path}};
  for (const auto& target : request.targets()) {
    const auto member = members.find(NodeId(target.node_id()));
    for (const int number : target.kinds()) {
      const auto kind = static_cast<agent::ProbeKind>(number);
      agent::SentProbe& result = *response.add_probes();
      if (member == members.end()) {
        result.set_error("the target is not a known member of the cluster");
        continue;
      }
      if (kind == agent::GOSSIP_PING) {
        plan.pings.emplace_back(member->first, &result);
        continue;
      }
      if (is_unused_because_of_nat(kind, behind_nat, member->second)) {
        result.set_behind_nat(true);
        continue;
      }
      const std::optional<NodeId> relay =
          kind == agent::TUNNEL_UDP ? parts.worker->worker().sites().relay_of(member->first)
                                    : std::nullopt;
      if (const auto via = relay ? members.find(*relay) : members.end(); via != members.end()) {
        result.set_relay(via->second.description.hostname);
      }
      const worker::TunnelPath* const path = parts.worker->worker().sites().path_to(member->first);
      result.set_over_tcp(kind == agent::TUNNEL_UDP && path != nullptr && path->over_tcp);
      const bool needs_manager = kind == agent::CONTROL_TCP && !request.explain();
      std::optional<PortProbe> probe = probe_of(
          kind, addresses_in_use(*parts.worker, member->second, behind_nat), *parts.identity);
      if (!probe || (needs_manager && member->second.spec.role != manager::Role::kManager)) {
        result.set_error("the target has no such port");
        continue;
      }
      result.set_address(probe->to.str());
      probe->sizes.assign(target.sizes().begin(), target.sizes().end());
      probe->result = &result;
      probe->datagrams = target.datagrams();
      probe->connections = target.connections();
      plan.probes.push_back(std::move(*probe));
    }
  }
  return plan;
}

// Behind NAT, the advertised address is not on this host. The route then chooses the source.
void forget_foreign_sources(std::vector<PortProbe>& probes) {
  const auto addresses = interface_addresses();
  for (PortProbe& probe : probes) {
    if (!probe.source) continue;
    const bool usable =
        addresses && probe.source->family() == probe.to.ip.family() &&
        std::ranges::count(*addresses, *probe.source, &InterfaceAddress::address) != 0;
    if (!usable) probe.source.reset();
  }
}

void add_address_claims(const PlannedProbes& plan, agent::SendProbesResponse& response) {
  std::set<Ip> addresses = plan.own_addresses;
  for (const PortProbe& probe : plan.probes) addresses.insert(probe.to.ip);
  const auto local = interface_addresses();
  for (const AddressClaims& claims : find_address_claims({addresses.begin(), addresses.end()})) {
    // Another machine may rightly have an advertised address that it forwards to this host.
    const bool own =
        local && std::ranges::count(*local, claims.address, &InterfaceAddress::address) != 0;
    for (const Mac& mac : claims.others) {
      for (const PortProbe& probe : plan.probes) {
        if (probe.to.ip == claims.address) probe.result->add_neighbors(mac.str());
      }
      if (!own) continue;
      agent::SendProbesResponse::AddressConflict& conflict = *response.add_conflicts();
      conflict.set_address(claims.address.str());
      conflict.set_interface(claims.interface);
      conflict.set_own_mac(claims.own_mac.str());
      conflict.set_other_mac(mac.str());
    }
  }
}

// Runs on the strand. Returns whether every pinged node was heard after `since`.
bool record_pings(const RunningParts& parts, const PlannedProbes& plan, Instant since) {
  if (parts.worker == nullptr) return true;
  bool all = true;
  for (const auto& [id, result] : plan.pings) {
    const std::optional<Instant> heard = parts.worker->worker().membership().heard(id);
    const bool passed = heard && *heard >= since;
    result->set_outcome(passed ? agent::SentProbe::PASSED : agent::SentProbe::TIMED_OUT);
    all = all && passed;
  }
  return all;
}

Result<agent::SendProbesResponse> send_probes(const AgentContext& node,
                                              const agent::SendProbesRequest& request,
                                              api::Caller& caller) {
  SHOAL_TRY(validate(request));
  agent::SendProbesResponse response;
  const Instant start = node.clock.now();
  PlannedProbes plan = SHOAL_TRY(node.strand.call([&] {
    const RunningParts parts = node.parts();
    Result<PlannedProbes> planned = plan_probes(parts, request, response);
    if (planned && !request.explain()) {
      for (const auto& ping : planned->pings)
        parts.worker->worker().membership().ping({ping.first});
    }
    return planned;
  }));
  forget_foreign_sources(plan.probes);
  if (request.explain()) {
    add_address_claims(plan, response);
    if (!plan.probes.empty()) SHOAL_TRY(find_dropping_rules(plan.probes));
    return response;
  }
  for (const PortProbe& probe : plan.probes) {
    if (probe.is_udp()) send_probe_datagrams(probe, request.nonce(), request.sender());
  }
  std::erase_if(plan.probes, [](const PortProbe& probe) { return probe.is_udp(); });
  const Duration timeout = std::chrono::milliseconds(request.timeout_ms());
  probe_connections(plan.probes, timeout);
  while (!plan.pings.empty()) {
    if (node.strand.call([&] { return record_pings(node.parts(), plan, start); })) break;
    if (node.clock.now() - start >= timeout || !caller.sleep(kPingPoll)) break;
  }
  return response;
}

agent::ListenForProbesResponse describe_listeners(const AgentContext& node) {
  return node.strand.call([&] {
    const RunningParts parts = node.parts();
    agent::ListenForProbesResponse response;
    response.set_serves_control_port(parts.manager != nullptr);
    // Only a running gossip has counters.
    response.set_serves_gossip_port(
        parts.worker != nullptr &&
        parts.worker->worker().snapshot().counters.contains("gossip_packets_sent_total"));
    response.set_behind_nat(is_own_host_behind_nat(parts));
    response.set_vxlan_unused(parts.worker != nullptr &&
                              !needed_overlay_ports(parts.worker->worker()).vxlan);
    response.set_unix_us(node.clock.wall().nanoseconds / 1000);
    return response;
  });
}

}  // namespace

void add_port_probe_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  const auto listeners = std::make_shared<ProbeListeners>();
  const auto expire = [listeners, node](api::Caller& caller) {
    while (listeners->expire(node.clock.now()) && caller.sleep(kListenerPoll)) {
    }
  };
  routes.add(rpc::kListenForProbes,
             [&routes, listeners, expire, node](const agent::ListenForProbesRequest& request,
                                                api::Caller&) {
               agent::ListenForProbesResponse response = describe_listeners(node);
               response.set_spoofed(count_spoofed_packets());
               Result<bool> first = listeners->listen(request.nonce(), node.clock.now());
               if (first && *first) {
                 if (const Status posted = routes.post(expire); !posted) {
                   listeners->expire(Instant::max());
                   first = posted.error();
                 }
               }
               if (!first) response.set_error(first.error().message);
               return Result<agent::ListenForProbesResponse>(std::move(response));
             });
  routes.add(rpc::kSendProbes,
             [node](const agent::SendProbesRequest& request, api::Caller& caller) {
               return send_probes(node, request, caller);
             });
  routes.add(rpc::kCollectProbes,
             [listeners](const agent::CollectProbesRequest& request, api::Caller&) {
               Result<agent::CollectProbesResponse> response = listeners->collect(request);
               if (response && !request.last()) response->set_spoofed(count_spoofed_packets());
               return response;
             });
}

}  // namespace shoal::diagnose
