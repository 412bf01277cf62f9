// What a leader says to a worker in a session, as plain values (proto/dispatch.proto translated in
// dispatcher/wire.h).
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/types/health_warning.h"
#include "model/command.h"
#include "model/copy_orders.h"

namespace shoal::manager {

// With this metadata, a node asks a follower to forward its session to the leader at that address.
inline constexpr char kUnreachableMetadata[] = "shoal-unreachable";

struct Registered {
  std::string session_id;
  Duration heartbeat_period{};
  bool forwarded = false;  // The manager at the other end is a follower.
  // The assignments follow only after the node has sent its holdings (proto/dispatch.proto).
  bool asks_holdings = false;
  NodeId manager{};  // Only a worker sets this, from the certificate at the other end.
};

// Whole, on every change.
struct ClusterInfo {
  ClusterId cluster_id;
  Node node;  // the worker's own
  std::vector<Node> managers;
  GossipKeyRing gossip_keys;
  uint16_t data_path_port = 0;
  std::vector<HostPort> gossip_seeds;  // managers first
  std::vector<NodeId> removed_nodes;   // the most recent ones
  bool encrypt_by_default = false;
  // For `status`: a clone of this node, and on a manager also the warnings of other nodes.
  std::vector<HealthWarning> warnings;
  std::string root_certificates;  // Cluster::trusted_roots(); empty in a cache of 0.1.0
  bool checking_nat = false;      // The leader has not decided yet whether the node is behind NAT.
  uint32_t cluster_version = 0;   // 0 from a leader of 0.6.0
  // For `status`: what an upgraded cluster waits for before it encrypts new overlays.
  std::string encryption_waits_for{};

  friend bool operator==(const ClusterInfo&, const ClusterInfo&) = default;
};

// What a node has to do about a task (proto/dispatch.proto, AssignedTask). Its endpoints come
// beside it.
struct AssignedTask {
  Task task;
  TaskSpec spec;  // of its revision; without an image when the task is only to go
  std::string service_name;
  Labels service_labels;
  std::vector<ServicePort> host_ports;  // to publish on this host alone
  bool stop = false;                    // it may get its stop signal
  // Present only while the task may still have to pull its image.
  std::optional<RegistryCredentials> registry_credentials;
  // The task must not start yet, because a node that enforces a policy may still deny it.
  bool wait = false;
  // Only the leader has these two members. It sends them as a part of `spec`, so that nodes of
  // every release apply them; see with_slot_settings().
  std::string hostname;
  std::vector<std::string> existing_paths;
  // The task is not stopped for failing its health check before it has been healthy once.
  bool may_recover = false;
  bool may_be_unhealthy = false;         // It is not stopped for failing its health check at all.
  std::vector<CopyOrder> copy_orders{};  // only until the task runs
  // The task's anonymous volumes belong to its slot (slot_volumes.h). Only then are the next two
  // members set.
  bool keeps_volumes = false;
  Labels slot_volumes{};         // the names in the slot's record, by target
  std::string last_container{};  // of the slot's last task that has run, if that was on this node
  // The node must have these paths on a network file system. They travel as `hostname` does.
  std::vector<std::string> shared_paths{};
  bool of_job = false;
  // Until the task runs: the containers whose writable layer it takes over, newest first.
  std::vector<std::string> earlier_containers{};

  friend bool operator==(const AssignedTask&, const AssignedTask&) = default;
};

// What every node knows of a service.
struct ServiceView {
  struct Network {
    NetworkId id;
    std::vector<std::string> aliases;
    std::vector<Ip> vips;  // none: the name has the addresses of the tasks
    friend bool operator==(const Network&, const Network&) = default;
  };
  // A task that runs, is healthy and wanted.
  struct Backend {
    TaskId task;
    NodeId node;
    std::map<NetworkId, std::vector<Ip>> addresses;
    uint32_t weight = 1;  // its node's (model/weight.h)
    // Only a worker sets this (model/withdrawal.h), and the backend then has no addresses.
    bool withdrawn = false;
    friend bool operator==(const Backend&, const Backend&) = default;
  };
  struct ByTask {
    using is_transparent = void;
    bool operator()(const Backend& a, const Backend& b) const { return a.task < b.task; }
    bool operator()(const Backend& a, const TaskId& b) const { return a.task < b; }
    bool operator()(const TaskId& a, const Backend& b) const { return a < b.task; }
  };
  using Backends = std::set<Backend, ByTask>;

  ServiceId id;
  std::string name;
  std::vector<ServicePort> ports;  // of mode ingress, with what was drawn
  std::vector<Network> networks;
  Backends backends;
  bool client_affinity = false;  // of its VIPs and published ports
  // These come from the service's labels (model/settings/service_labels.h).
  PolicyText policy{};
  std::string stack{};
  std::vector<Ip> floating{};
  bool prefers_local = false;

  friend bool operator==(const ServiceView&, const ServiceView&) = default;
};

// Adds, replaces or removes one backend of a service that the node knows.
struct BackendEdit {
  ServiceId service;
  TaskId task;
  std::optional<ServiceView::Backend> backend{};  // Without one, the task is no longer a backend.

  friend bool operator==(const BackendEdit&, const BackendEdit&) = default;
};

// The managers' record of an endpoint, as far as a network policy needs it.
struct EndpointIdentity {
  EndpointId id;
  NetworkId network;
  NodeId node;
  Mac mac;
  std::vector<Ip> addresses;
  ServiceId service;  // empty: a standalone endpoint
  std::string name;
  bool ingress = false;  // It is its node's own endpoint on the ingress network.

  friend bool operator==(const EndpointIdentity&, const EndpointIdentity&) = default;
};

// Everything, or a change; either may come in several messages, of which all but the last say
// `more`.
struct Assignments {
  bool complete = false;  // said by the first message
  bool more = false;
  uint64_t sequence = 0;  // of the message; from 1, without gaps
  std::vector<Network> networks;
  std::vector<NetworkId> removed_networks;
  std::vector<Endpoint> endpoints;  // of the worker's node
  std::vector<EndpointId> removed_endpoints;
  std::vector<Node> nodes;  // id, hostname, addresses and tunnel key
  std::vector<NodeId> removed_nodes;
  std::vector<AssignedTask> tasks;  // of the worker's node
  std::vector<TaskId> removed_tasks;
  std::vector<ServiceView> services;  // all, on every worker
  std::vector<ServiceId> removed_services;
  // Of what is said of services so far. The worker answers with it when its names, VIPs and
  // published ports follow. 0: nothing of them changed.
  uint64_t services_round = 0;
  std::vector<TaskFile> files;  // that tasks of the worker's node use
  std::vector<TaskFileId> removed_files;
  // These four concern only the networks on which an endpoint of the worker's node has a policy.
  // The worker applies the lists in this order, and answers with the round when its kernel follows.
  std::vector<NetworkId> reset_identities{};  // All earlier identities on these are forgotten.
  std::vector<EndpointId> removed_identities{};
  std::vector<EndpointIdentity> identities{};
  uint64_t identities_round = 0;
  // Only in a worker's cache: removed services whose tasks have not stopped yet.
  std::vector<ServiceView> departed_services{};
  std::vector<BackendEdit> backend_edits{};  // The worker applies them after `services`.
  // Only a worker sets this: the leader has confirmed these groups of its offer (part_groups.h).
  std::vector<size_t> kept_groups{};

  // Complete assignments that keep a group list the networks, services and backends as a change.
  bool lists_all_shared() const { return complete && kept_groups.empty(); }
};

struct HeartbeatAck {};

// How far the log of a task is read: to the `lines`th of its lines that are of this time.
struct LogPosition {
  TaskId task;
  WallTime time;
  uint32_t lines = 0;

  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

// What these tasks of the node wrote is to be sent (proto/dispatch.proto, ReadLogs).
struct ReadLogs {
  struct Task {
    TaskId id;
    std::string container;
    std::optional<LogPosition> read;  // none: nothing is yet
  };
  uint64_t subscription = 0;
  std::vector<Task> tasks;
  bool follow = false;
  std::optional<uint64_t> tail;  // lines from the end, of each that is not read yet
  WallTime since;
};

using SessionMessage = std::variant<Registered, ClusterInfo, Assignments, HeartbeatAck, ReadLogs>;

// What many sessions are told in the same words: lists of networks, nodes, services and
// identities, nothing else.
using SharedNews = std::shared_ptr<const Assignments>;

// One message of a session. `shared`, may be null and goes with Assignments alone: what it lists is
// part of the message.
struct Told {
  SessionMessage message;
  SharedNews shared;
};

}  // namespace shoal::manager
