// These are the inputs of an Assembly: what the node is, and how it reaches its host. The daemon
// supplies real ports (node/worker_part.h), and the cluster simulator supplies fakes.
//
// Thread rule: the strand calls every function. A port must last until Assembly::stop() returns.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/assembly/copy_reporter.h"
#include "worker/assembly/node_location.h"
#include "worker/assembly/routing_mesh.h"
#include "worker/assembly/shutdown_watch.h"
#include "worker/dataplane/client/beacon_exchange.h"
#include "worker/overlay/paths/probe_transport.h"
#include "worker/session/client.h"
#include "worker/session/wire.h"
#include "worker/tasks/host_probes.h"
#include "worker/tasks/task_runtime.h"

namespace shoal::worker {

struct AssemblyConfig {
  NodeId self;
  ClusterId cluster;
  NodeLocation location;
  manager::NodeDescription description;  // The assembly adds the tunnel's public key.
  crypto::SecretKey tunnel_secret;
  std::optional<Duration> detection_time;  // Gossip has a default.
  std::string claims_dir;                  // See LanChannel.

  // The rest comes from the state directory.
  std::vector<HostPort> managers;
  StateOrigin origin;
  GenerationFence::Record generation;
  OverlayRecords records;
  std::optional<CachedCluster> cache;
};

struct AssemblyPorts {
  Kernel& kernel;
  Sandboxes& sandboxes;
  WaysOut& ways_out;
  Balance& balance;
  Disk& disk;
  RoutingMesh::SetState set_ingress;
  // It must not wait for an fsync. If a power failure loses the record, registering saves it again.
  std::function<Status(const GenerationFence::Record&)> save_generation;
  ConnectToManager connect;
  std::function<Result<Ip>(const HostPort&)> source_towards;  // See SessionClientConfig.
  gossip::OpenTransport open_gossip;
  dataplane::ConnectPresence connect_presence;
  // These two are called once, after the endpoints have been restored.
  std::function<std::unique_ptr<TaskRuntime>()> make_runtime;
  std::function<std::unique_ptr<HostProbes>()> make_host_probes;
  ShutdownRecord shutdown;

  // A host that lacks one of the remaining ports runs without that feature.
  std::shared_ptr<ProbeTransport> path_probes;
  dataplane::Supervisor* floating_ips = nullptr;
  Containers* task_logs = nullptr;
  // Wraps the session's sender for one subscription of logs (node/streams/log_streams.h).
  using SendLogs = std::function<void(dispatch::SendLogsRequest, std::function<void(Status)>)>;
  std::function<SendLogs(SendLogs)> stream_logs = [](SendLogs by_session) { return by_session; };
  CopyReporter::ListCopies list_copies = nullptr;  // Without it, the node reports no copies.
  // See LocalNetworks::follow_cluster().
  std::function<void(const Catalogue*, PolicyResolver*)> follow_policies = [](auto*, auto*) {};
  // The host's watches report its routes and resolve the managers' names. They start before the
  // session, and are reviewed when the cluster changes.
  std::function<Status()> start_watches = [] { return ok_status(); };
  std::function<void()> review_watches = [] {};
  std::function<void()> stop_watches = [] {};
};

// These connect the worker to the rest of its daemon.
struct AssemblyHooks {
  std::function<void(const ClusterInfo&)> on_cluster;  // on every change
  std::function<void(const Standing&)> on_standing;    // on every change
  std::function<std::vector<HealthWarning>()> health;  // for the leader
  std::function<OwnManager()> own_manager;
  std::function<void()> on_registered = [] {};
};

}  // namespace shoal::worker
