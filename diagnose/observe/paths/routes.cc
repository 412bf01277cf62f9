// ListPaths and CheckPaths: translates the state of the path checks.
#include <algorithm>
#include <set>

#include "diagnose/observe/agent.h"
#include "diagnose/verdict/host/path_verdict.h"
#include "proto/agent_paths.pb.h"
#include "worker/assembly/path_monitor.h"

namespace shoal::diagnose {
namespace {

using worker::PathStatus;
using worker::ProbeKind;

void fill_path(const PathStatus& path, const Clock& clock, agent::Path& out) {
  out.set_peer_id(path.peer.str());
  out.set_peer_hostname(path.hostname);
  out.set_peer_address(path.address.str());
  out.set_transport(std::string(to_string(path.transport)));
  out.set_port(path.port);
  out.set_state(static_cast<agent::Path::State>(path.state));
  out.set_direction(static_cast<agent::Path::Direction>(path.direction));
  out.set_round_trip_us(static_cast<uint32_t>(path.round_trip / std::chrono::microseconds(1)));
  out.set_since_unix_ms((clock.wall() + (path.since - clock.now())).nanoseconds / 1'000'000);
  out.set_detail(path.detail);
  out.set_network(path.network);
  out.set_mtu(path.mtu);
  out.set_lowered_underlay_mtu(path.lowered_underlay_mtu);
  out.set_interface_mtu(path.interface_mtu);
  out.set_lowered_by_black_hole(path.lowered_by_black_hole);
  out.set_measured_probes(path.measured_probes);
  out.set_lost_probes(path.lost_probes);
  out.set_dropped_here(path.dropped_here);
  out.set_dropped_by_peer(path.dropped_by_peer);
  out.set_behind_nat(path.behind_nat);
  out.set_relay(path.relay);
  out.set_over_tcp(path.over_tcp);
}

void fill_check(const std::string& self, const worker::PathCheck& check, const Clock& clock,
                agent::PathCheck& out) {
  fill_path(check.status, clock, *out.mutable_path());
  const auto fill = [&](ProbeKind kind, agent::PathCheck::Probes* probes) {
    probes->set_sent(check.counts.of(kind).sent);
    probes->set_answered(check.counts.of(kind).answered);
  };
  fill(ProbeKind::kSmall, out.mutable_small());
  fill(ProbeKind::kFull, out.mutable_full_size());
  fill(ProbeKind::kTcp, out.mutable_tcp());
  if (auto finding = judge_path(self, check)) *out.mutable_finding() = std::move(*finding);
}

void fill_tunnels(const worker::Worker& worker, agent::ListPathsResponse& out) {
  const auto& nodes = worker.catalogue().nodes();
  for (const worker::TunnelPath& path : worker.sites().tunnel_paths().paths) {
    const auto peer = nodes.find(path.peer);
    if (peer == nodes.end()) continue;
    common::TunnelPath& added = *out.add_tunnels();
    added.set_peer_id(path.peer.str());
    added.set_peer_hostname(peer->second.description.hostname);
    added.set_peer_behind_nat(peer->second.addresses.nat_address.has_value());
    added.set_route(static_cast<common::TunnelPath::Route>(path.route));
    added.set_round_trip_us(static_cast<uint32_t>(path.round_trip / std::chrono::microseconds(1)));
    added.set_over_tcp(path.over_tcp);
    if (path.address) added.set_address(path.address->str());
    if (const auto relay = nodes.find(path.relay); relay != nodes.end()) {
      added.set_relay_id(path.relay.str());
      added.set_relay_hostname(relay->second.description.hostname);
    }
  }
}

agent::ListPathsResponse list_paths(const AgentContext& node) {
  agent::ListPathsResponse out;
  const RunningParts parts = node.parts();
  if (parts.worker == nullptr || !parts.identity) return out;
  const worker::PathSnapshot snapshot = parts.worker->path_checks();
  out.set_node_id(parts.identity->node.str());
  out.set_hostname(snapshot.hostname);
  for (const PathStatus& path : snapshot.paths) fill_path(path, node.clock, *out.add_paths());
  fill_tunnels(parts.worker->worker(), out);
  agent::PathTotals& totals = *out.mutable_totals();
  totals.set_probes_sent(snapshot.totals.probes_sent);
  totals.set_probes_lost(snapshot.totals.probes_lost);
  totals.set_bytes_sent(snapshot.totals.bytes_sent);
  totals.set_breaks(snapshot.totals.breaks);
  return out;
}

void check_paths(const AgentContext& node, const agent::CheckPathsRequest& request,
                 const api::Reply<agent::CheckPathsResponse>& reply) {
  const std::string& transport = request.transport();
  if (!transport.empty() && transport != "vxlan" && transport != "tunnel" && transport != "esp") {
    return reply(invalid_argument("invalid transport: expected vxlan, tunnel or esp"));
  }
  std::set<NodeId> peers;
  for (const std::string& text : request.peer_ids()) {
    const Result<NodeId> id = NodeId::parse(text);
    if (!id) return reply(id.error());
    peers.insert(*id);
  }
  ObservedWorker* const part = node.parts().worker;
  worker::PathMonitor* const monitor = part != nullptr ? part->path_monitor() : nullptr;
  if (monitor == nullptr) return reply(agent::CheckPathsResponse());
  monitor->check(
      [&](const worker::ProbeTarget& target) {
        return (peers.empty() || peers.contains(target.peer)) &&
               (transport.empty() || transport == to_string(target.transport));
      },
      [reply, &clock = node.clock](const std::string& self,
                                   Result<std::vector<worker::PathCheck>> checks) {
        if (!checks) return reply(checks.error());
        std::ranges::sort(*checks, {}, [](const worker::PathCheck& check) {
          return std::pair(check.status.peer, check.status.transport);
        });
        agent::CheckPathsResponse out;
        for (const auto& check : *checks) fill_check(self, check, clock, *out.add_checks());
        reply(std::move(out));
      });
}

}  // namespace

void add_path_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  routes.routes().add(rpc::kListPaths, [node](const auto&, const auto& reply) {
    node.strand.post([node, reply] { reply(list_paths(node)); });
  });
  routes.routes().add(rpc::kCheckPaths, [node](const auto& request, const auto& reply) {
    node.strand.post([node, request, reply] { check_paths(node, request, reply); });
  });
}

}  // namespace shoal::diagnose
