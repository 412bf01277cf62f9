// Command: one change of the replicated store, as a raft entry carries it. Outcome: what applying
// it did.
//
// A command holds everything its application needs (ids, the proposer's clock, a seed), so that
// every manager that applies it at the same index reaches the same state.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/types/result.h"
#include "model/cluster_version.h"
#include "model/data_copy.h"
#include "model/data_move.h"
#include "model/releases.h"
#include "model/services.h"
#include "model/slot_record.h"

namespace shoal::manager {

struct InitCluster {
  Cluster cluster;
  Node node;  // the first manager
};
// Idempotent by id: the same id and spec again answers with the network made before.
struct CreateNetwork {
  NetworkId id;
  NetworkSpec spec;
  std::vector<Prefix> avoid;  // routes of the hosts: no subnet drawn from the pools overlaps them
  std::optional<Vni> first_vni{};  // The search for a free VNI starts here, not at next_vni.
};
struct RemoveNetwork {
  NetworkId id;
};
// Idempotent by id: the same id, network, node and spec again answers with the lease given before.
struct AttachEndpoint {
  EndpointId id;
  NetworkId network_id;
  NodeId node_id;
  EndpointSpec spec;
};
// Detaching what is gone succeeds. With `node_id` set, only that node's endpoint is detached.
struct DetachEndpoint {
  EndpointId id;
  NodeId node_id;
};
struct CreateNode {
  Node node;
};
// Absent parts stay as they are.
struct UpdateNode {
  NodeId id;
  std::optional<NodeSpec> spec;
  std::optional<NodeDescription> description;
  std::optional<NodeAddresses> addresses;
  std::optional<NodeStatus> status;
  std::optional<uint64_t> raft_id;  // 0 clears it
  std::optional<Role> certified_role;
  uint64_t expected_version = 0;  // The update is refused if the node has another. 0: any
};
// Releases the node's endpoints too. A node that is ready needs `force`.
struct RemoveNode {
  NodeId id;
  bool force = false;
};
struct RotateJoinToken {
  Role role = Role::kWorker;
  std::string secret;  // 16 bytes
};
struct RotateGossipKey {
  GossipKey key;
};

// Empty: autolock is off.
struct SetUnlockKey {
  std::string key;  // 32 bytes
};

// From one sign of life of a node to the next.
struct SetHeartbeat {
  Duration period{};
};

// Idempotent by id: the same id and spec again answers with the service made before.
struct CreateService {
  ServiceId id;
  ServiceSpec spec;
  std::optional<RegistryCredentials> registry_credentials;
  // A service with a port on the routing mesh also gets a virtual IP on the ingress network.
  bool ingress_vip = false;
  std::vector<SlotRecord> slots{};  // They replace the stored records, whatever their versions.
  bool scheduled = false;           // The job waits for its times.
  bool stopped = false;
};
// What an update does to a job's ScheduleState.
enum class ScheduleStep : uint8_t {
  kNone,     // The service has no schedule from now on.
  kKeep,     // It has one.
  kRequest,  // It has one, and is also to run as soon as it can.
  kStart,    // The leader starts a run, and leaves the spec as it is.
  kEnd,      // The leader ends the run, likewise.
};
// What an update does to Service::stopped.
enum class RunState : uint8_t {
  kKeep,
  kStop,  // This and the next one leave the spec as it is.
  kStart,
  kStartAndUpdate,
  kStopAndUpdate,
};
struct ServiceRelocation {
  ServiceId id;
  uint64_t version = 0;  // The command is refused if the service has another.
  Labels labels{};
  std::vector<std::string> constraints{};
  bool stopped = false;
};
struct UpdateService {
  ServiceId id;
  uint64_t spec_version = 0;  // that the new spec was made from; 0: any
  ServiceSpec spec;
  bool rollback = false;  // to the spec before, whatever `spec` says
  std::optional<RegistryCredentials> registry_credentials;  // none: the stored ones stay

  bool ingress_vip = false;      // as in CreateService
  bool new_revision = false;     // The task spec gets an unused number, even if it is unchanged.
  bool automatic = false;        // The rollback follows a failure, and drops the failed spec.
  std::string rollback_message;  // of the update status; empty: a general one

  std::vector<SlotRecord> slots{};  // as in CreateService

  ScheduleStep schedule = ScheduleStep::kNone;
  // For kStart and kEnd: the Service::version and the time on which the leader based its decision.
  uint64_t decided_on = 0;
  WallTime decided_at{};
  RunState run_state = RunState::kKeep;

  bool keeps_earlier = false;  // The service begins to keep Service::earlier.
  bool to_earlier = false;     // The rollback returns to that spec.
  // The rollback goes to `spec`, which is its target with the present data.
  bool adapted = false;
  // They go to the same copy of the data as this service. All but the jobs replace their tasks.
  std::vector<ServiceRelocation> followers{};
};
// Its tasks are told to go; they are there until their nodes say that they are over.
struct RemoveService {
  ServiceId id;
  // Otherwise a project's releases go with its last service.
  bool keeps_releases = false;
  // Otherwise the other services of its stack reserve its aliases.
  bool releases_names = false;
};

struct PlacedTask {
  TaskId id;
  uint32_t slot = 0;
  uint32_t attempt = 0;
  NodeId node;          // none: pending
  std::string message;  // why
  // An ended task that still has endpoints. The new task takes over their addresses and MACs.
  TaskId predecessor;
  bool ready = false;  // Its desired state is kReady, until ChangeTasks::start names it.
  std::string note;    // its message while it is ready on a node
  GenericResources generic_resources;  // that the task gets on `node`
  TaskReason reason{};                 // It belongs to `message`.
  NodeId stands_in_for{};              // See Task::stands_in_for.

  friend bool operator==(const PlacedTask&, const PlacedTask&) = default;
};
// What the leader wants to change about the tasks of one service, all at once.
struct ChangeTasks {
  ServiceId service;
  uint64_t revision = 0;           // of what is created; refused when another is wanted by now
  std::vector<PlacedTask> create;  // or place, when a task of that id is pending
  std::vector<TaskId> stop;        // what is not to run any more, and is shown
  std::vector<TaskId> remove;      // and is not
  std::vector<TaskId> forget;      // what is over, or on no node
  std::optional<UpdateStatus> update;
  std::vector<TaskId> start;  // from the desired state kReady to kRunning
  std::vector<TaskId> adopt;  // become tasks of `revision`, which differs only in its placement

  std::vector<SlotRecord> slots{};  // as in RecordSlots
  // These tasks are stopped with Task::revocable set. A later `stop` or `remove` makes that final.
  std::vector<TaskId> evict{};
  // These revocable tasks are to run again. The command is refused if one is not revocable, or if
  // its successor has been told to start.
  std::vector<TaskId> keep{};
};

struct TaskReport {
  TaskId id;
  TaskStatus status;

  friend bool operator==(const TaskReport&, const TaskReport&) = default;
};
// What a node says of its tasks. One that is over has no address any more. Tasks that are not the
// node's, and news that are older than what is known, are passed over.
struct ReportTasks {
  NodeId node;
  std::vector<TaskReport> reports;
  // These tasks keep their endpoints when they end, for the next task of their slot.
  std::vector<TaskId> keep_addresses;
};

// Idempotent by id. Name, labels and data are the user's, the rest is filled in.
struct CreateFile {
  TaskFile file;
};
// Refused while a service uses it.
struct RemoveFile {
  TaskFileId id;
};

// Does nothing while a rotation is in progress.
struct StartCaRotation {
  std::string old_root_certificate;  // that signed the cross certificate
  CaRotation rotation;
  Duration node_certificate_validity{};  // zero: unchanged
};
// Discards the old root and its key, and replaces both join tokens. Idempotent.
struct FinishCaRotation {
  std::string new_root_certificate;
  std::string worker_secret;   // 16 bytes
  std::string manager_secret;  // 16 bytes
};
struct SetCertificateGrace {
  Duration period{};
};

// Removes a network that only stopping tasks still use. Its name is free immediately. The record
// stays (Network::removed_name) until the command that releases its last endpoint.
struct RetireNetwork {
  NetworkId id;
};
// Only the node that holds an endpoint may rename it. Idempotent.
struct RenameEndpoint {
  EndpointId id;
  NodeId node_id;
  std::string name;
};
struct SetFileLabels {
  TaskFileId id;
  uint64_t expected_version = 0;  // 0: any
  Labels labels;
};
// Stores `data` as a new version, unless the file has it already, and updates the services that pin
// other data. Jobs get the data when they next run.
struct SetFileData {
  TaskFileId id;
  uint64_t expected_version = 0;  // 0: any
  Labels labels;
  std::string data;
  // The services follow with their next update, which a redeploy is about to send, or after a
  // delay.
  bool deferred = false;
};
struct SetClusterSettings {
  uint64_t expected_version = 0;  // 0: any
  ClusterSettings settings;
  Duration heartbeat_period{};           // zero: unchanged
  Duration node_certificate_validity{};  // zero: unchanged
};

struct TaskMove {
  TaskId id;
  NodeId to;  // empty: cancel the move

  friend bool operator==(const TaskMove&, const TaskMove&) = default;
};
// Sets Task::move_to. Tasks that have ended or were told to stop are ignored, and so are moves to
// unknown nodes. Idempotent.
struct MoveTasks {
  std::vector<TaskMove> moves;
};

// Replaces slot records. The command is refused if any of them has changed since it was read.
struct RecordSlots {
  std::vector<SlotRecord> slots;
};

inline constexpr size_t kMaxQuarantinedAtOnce = 4096;
// Stores what a node has reported to a restored or forced cluster. Idempotent.
struct RecoverNode {
  NodeId id;
  std::optional<NodeRecovery> recovery{};  // absent: unchanged
  // An address that an endpoint holds, or that no network can allocate, is ignored.
  std::vector<Quarantined> quarantined{};
};

// Each step makes the release its project's target, and is idempotent.
struct RecordRelease {
  // The numbers are stored.
  enum class Kind : uint8_t {
    kAdd = 0,
    kReturn = 1,  // A rollback begins. Only the release's number counts.
    kEnd = 2,     // An outcome other than kUnfinished is stored with the files, unless it was good.
  };
  std::string project;
  Kind kind = Kind::kAdd;
  Release release{};
};

// Changes services that share data in one step, so that they never run on different copies. It is
// no update that a rollback could undo.
struct RelocateServices {
  std::vector<ServiceRelocation> services;
  std::vector<SlotRecord> slots{};  // as in CreateService
  std::optional<DataMove> move{};   // It replaces the stored move, which must have its version.
};

// Refused while a node has reported an older version. It never lowers the version.
struct RaiseClusterVersion {
  uint32_t version = 0;
};

// Replaces Network::update, and gives an update without an ID its own. From kSwitch on, it also
// makes the changes of an update that was not refused.
struct UpdateNetwork {
  NetworkId id;
  uint64_t expected_version = 0;  // The command is refused if the network has another.
  NetworkUpdate update{};
};

// Replaces the stored report of a node. Idempotent.
struct RecordCopies {
  NodeId node;
  std::vector<DataCopy> copies{};
};

// Old entries are replayed, so the effect of an operation never changes: a new effect is a new
// operation, or a new field.
using Operation =
    std::variant<InitCluster, CreateNetwork, RemoveNetwork, AttachEndpoint, DetachEndpoint,
                 CreateNode, UpdateNode, RemoveNode, RotateJoinToken, RotateGossipKey, SetUnlockKey,
                 CreateService, UpdateService, RemoveService, ChangeTasks, ReportTasks, CreateFile,
                 RemoveFile, SetHeartbeat, StartCaRotation, FinishCaRotation, SetCertificateGrace,
                 RetireNetwork, RenameEndpoint, SetFileLabels, SetClusterSettings, MoveTasks,
                 SetFileData, RecordSlots, RecoverNode, RecordRelease, RelocateServices,
                 RaiseClusterVersion, UpdateNetwork, RecordCopies>;

struct Command {
  WallTime proposed_at;
  uint64_t seed = 0;
  Operation operation;
  // Of CreateNetwork (the network's id) and RemoveNetwork: whose wish it is. However often a
  // request is tried, it takes effect once, and each try is answered as the one that did. Empty:
  // nobody tries again.
  std::string request;
  // Of a request that was tried before: an index that was applied before the first try. 0: the
  // first try.
  uint64_t since = 0;
  // If true, a subnet without a free address reuses its oldest quarantined one.
  bool reuse_quarantined = false;
  // The fixed addresses of stopped containers, which are allocated last.
  std::set<Ip> avoided{};
  // The proposer sets it to the cluster version. A manager of an older release stops at the entry.
  uint32_t version = oldest_version();
};

using Object =
    std::variant<Cluster, Network, Endpoint, Node, Quarantined, AddressCursor, HandledRequest,
                 Service, Task, TaskFile, SlotRecord, ProjectHistory, DataMove, NodeCopies>;

// One record written or removed. For a removal `object` is the record as it was.
struct Change {
  Object object;
  bool removed = false;

  friend bool operator==(const Change&, const Change&) = default;
};

// What applying a command gave its proposer: the object it made or changed, if any. A file comes
// without its data.
using Answer = std::variant<std::monostate, Cluster, Network, Endpoint, Node, Service, TaskFile>;

struct Outcome {
  Result<Answer> answer = Answer{};
  std::vector<Change> changes;  // empty when refused
};

}  // namespace shoal::manager
