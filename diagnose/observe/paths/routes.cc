// ListPaths and CheckPaths: translates the state of the path checks.
#include <algorithm>
#include <cctype>
#include <set>

#include "diagnose/observe/agent.h"
#include "proto/agent_paths.pb.h"
#include "proto/findings.h"
#include "worker/overlay/paths/path_monitor.h"
#include "worker/overlay/paths/path_warnings.h"

namespace shoal::node {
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
}

std::vector<std::string> probe_evidence(const std::string& self, const worker::PathCheck& check) {
  const PathStatus& path = check.status;
  std::vector<std::string> out{self + " probed " + path.hostname + " (" + path.address.str() +
                               ") through network " + path.network + ": " + path.detail + "."};
  const auto add = [&](ProbeKind kind, const std::string& what) {
    const worker::ProbeCount& count = check.counts.of(kind);
    if (count.sent == 0) return;
    out.push_back(std::to_string(count.answered) + " of " + std::to_string(count.sent) + " " +
                  what + " were answered.");
  };
  add(ProbeKind::kSmall, "small probes");
  add(ProbeKind::kFull, "probes of " + std::to_string(path.mtu) + " bytes");
  add(ProbeKind::kTcp, "TCP probes");
  return out;
}

// A health warning is made of clauses, and a finding of sentences. No clause begins with a name.
std::string sentence_of(std::string clause) {
  clause[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(clause[0])));
  return clause + ".";
}

diagnose::Finding fault_finding(const std::string& self, const worker::PathCheck& check) {
  HealthWarning warning = worker::path_warning(self, check.status);
  return diagnose::error_finding(std::move(warning.code),
                                 {sentence_of(warning.cause), sentence_of(warning.remedy),
                                  probe_evidence(self, check), path_ends(self, check.status)});
}

diagnose::Finding lowered_mtu_finding(const std::string& self, const PathStatus& path) {
  const std::vector<std::string> ends = path_ends(self, path);
  const std::string size = std::to_string(path.lowered_underlay_mtu);
  return diagnose::warning_finding(
      "mtu-black-hole",
      {"Large packets between " + ends[0] + " and " + ends[1] +
           " are dropped without an ICMP error, so Shoal has lowered the MTU of their overlays.",
       "Give the hosts' interfaces the MTU that the network between them carries (`ip link set dev "
       "INTERFACE mtu " +
           size + "`), or raise that network's MTU.",
       {"The interface of " + self + " has the MTU " + std::to_string(path.interface_mtu) +
            ", but the largest echo request that " + path.hostname + " answered had " + size +
            " bytes.",
        "Network " + path.network + " now has the MTU " + std::to_string(path.mtu) + " on " + self +
            "."},
       ends});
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
  if (is_faulty(check.status.state)) {
    *out.mutable_finding() = fault_finding(self, check);
  } else if (check.status.lowered_by_black_hole) {
    *out.mutable_finding() = lowered_mtu_finding(self, check.status);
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

}  // namespace shoal::node
