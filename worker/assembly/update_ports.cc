#include "worker/assembly/update_ports.h"

#include <algorithm>
#include <utility>

#include "worker/assembly/path_monitor.h"
#include "worker/assembly/worker.h"
#include "worker/session/client.h"

namespace shoal::worker {
namespace {

std::optional<UpdateReporter::Nodes> overlay_peers(Worker& worker, const NetworkId& network) {
  UpdateReporter::Nodes out;
  if (worker.sandboxes().table().on_network(network).empty()) return out;
  if (!worker.peers().knows_peers()) return std::nullopt;
  // A node at another site may have this one's private address. The overlay ignores it until the
  // update has finished.
  const Ip own = worker.sites().vtep_on(network);
  for (const RemoteEndpoint& remote : worker.peers().endpoints().remotes()) {
    if (remote.network == network && remote.vtep != own) out.insert(remote.node);
  }
  return out;
}

void probe_peers(PathMonitor& paths, PathTransport transport, const UpdateReporter::Nodes& nodes,
                 const std::function<void(UpdateReporter::Nodes)>& done) {
  const auto selected = [&](const ProbeTarget& target) {
    return target.transport == transport && nodes.contains(target.peer);
  };
  paths.check(selected, [done](const std::string&, const Result<std::vector<PathCheck>>& checks) {
    UpdateReporter::Nodes answered;
    if (!checks.ok()) return done(answered);
    for (const PathCheck& each : *checks) {
      // A busy link loses a few probes.
      const PathState state = each.status.state;
      if (state == PathState::kHealthy || state == PathState::kLossy) {
        answered.insert(each.status.peer);
      }
    }
    done(std::move(answered));
  });
}

}  // namespace

UpdateReporter::Ports update_ports(Worker& worker, PathMonitor* paths, SessionClient& session,
                                   Strand& strand) {
  using Nodes = UpdateReporter::Nodes;
  UpdateReporter::Ports out;
  // An overlay that an earlier process left without a record goes only with the complete state.
  out.can_apply = [&worker](const NetworkId& network) {
    return worker.peers().knows_peers() || !worker.sandboxes().table().on_network(network).empty();
  };
  out.persist = [&worker](const std::function<void(Status)>& done) {
    worker.cache().when_saved([done](bool saved) {
      if (saved) return done(ok_status());
      done(unavailable("cannot write to the state directory: check the free space of its disk"));
    });
  };
  out.apply = [&worker](const NetworkId& network, const std::function<void(Status)>& done) {
    worker.kernel().refresh([&worker, network, done](const PassResult& pass) {
      const auto failed = pass.network_errors.find(network);
      if (failed != pass.network_errors.end()) return done(failed->second);
      // The state no longer names a network whose last interface could not be removed.
      const auto stays = [&network](const auto& removal) {
        return removal.second.in_kernel && removal.second.record.endpoint.network_id == network;
      };
      const bool left = std::ranges::any_of(worker.sandboxes().removals(Scope::kOverlay), stays);
      done(left && !pass.problems.empty() ? Status(pass.problems.front()) : ok_status());
    });
  };
  out.peers = [&worker, paths](const NetworkId& network) -> std::optional<Nodes> {
    if (paths == nullptr) return Nodes();
    return overlay_peers(worker, network);
  };
  out.probe = [paths](PathTransport transport, const Nodes& nodes,
                      const std::function<void(Nodes)>& done) {
    probe_peers(*paths, transport, nodes, done);
  };
  out.send = [&session](const manager::NetworkProgress& progress) {
    session.report_network(progress);
  };
  out.make_timer = [&strand] { return strand.make_timer(); };
  return out;
}

}  // namespace shoal::worker
