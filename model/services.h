// Services: what users want to run, and the tasks that the managers make of it. Plain values, as
// objects.h.
//
// A service has numbered revisions of its task: one is what should run, the others are what still
// does; a rollback goes back to the number, too. A task names its revision instead of carrying it,
// so that thousands of them fit into one raft entry. It never moves and never goes back: another
// takes its place.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/files.h"
#include "model/objects.h"

namespace shoal::manager {

// Swarm's numbers, with its gaps. What a task is (observed) only ever grows; what it should be
// (desired) is kReady (prepared, but not started yet), kRunning, kShutdown or kRemove.
enum class TaskState : uint16_t {
  kNew = 0,
  kPending = 64,  // no node for it yet; the status says why
  kAssigned = 192,
  kAccepted = 256,
  kPreparing = 320,
  kReady = 384,
  kStarting = 448,  // until it is healthy, where that is checked
  kRunning = 512,
  kComplete = 576,
  kShutdown = 640,  // because it was told to
  kFailed = 704,
  kRejected = 768,  // never started: a missing image, say
  kRemove = 800,    // desired only
  kOrphaned = 832,  // its node is gone
};

// "running", as `service ps` says it.
std::string_view name_of(TaskState state);

enum class ServiceMode { kReplicated, kGlobal, kReplicatedJob, kGlobalJob };
enum class EndpointMode { kVip, kDnsRoundRobin };
enum class PublishMode { kIngress, kHost };
enum class Protocol : uint8_t { kTcp = 6, kUdp = 17, kSctp = 132 };

struct ServicePort {
  uint16_t target = 0;
  uint16_t published = 0;  // 0 in a spec: drawn
  Protocol protocol = Protocol::kTcp;
  PublishMode mode = PublishMode::kIngress;
  std::optional<Ip> address;  // of the hosts; none: all
  bool prefer_local = false;  // each node leads it to its own tasks, as long as it has any

  friend auto operator<=>(const ServicePort&, const ServicePort&) = default;
};

struct Resources {
  int64_t nano_cpus = 0;  // 1e9 is one processor
  int64_t memory = 0;     // bytes
  GenericResources generic;

  friend bool operator==(const Resources&, const Resources&) = default;
};

struct NetworkUse {
  NetworkId network;
  std::vector<std::string> aliases;
  std::map<std::string, std::string> driver_options;

  friend bool operator==(const NetworkUse&, const NetworkUse&) = default;
};

struct Placement {
  std::vector<std::string> constraints;  // "node.labels.zone==b" (model/placement/constraint.h)
  std::vector<std::string> spread;       // "node.labels.zone", outermost first
  uint32_t most_per_node = 0;            // 0: no bound
  std::vector<std::string> platforms;    // of the image: "linux/amd64", "linux/arm/v7"; empty: any

  friend bool operator==(const Placement&, const Placement&) = default;
};

enum class RestartCondition { kNone, kOnFailure, kAny };

struct Restart {
  RestartCondition condition = RestartCondition::kAny;
  Duration delay = std::chrono::seconds(5);
  uint32_t most_attempts = 0;  // 0: no bound
  Duration window{};           // attempts before it do not count; 0: all count

  friend bool operator==(const Restart&, const Restart&) = default;
};

// A login to one registry. It never appears in a response or a log line.
struct RegistryCredentials {
  std::string registry;  // "HOST[:PORT]", as in an image name; Docker Hub is "docker.io"
  std::string username;
  std::string password;
  std::string identity_token;

  friend bool operator==(const RegistryCredentials&, const RegistryCredentials&) = default;
};

// What one task runs. A change of it makes a new revision.
struct TaskSpec {
  std::string image;
  std::string container;  // the rest, a message of proto/containers.proto: the workers' business
  Resources reserved;
  Restart restart;
  Placement placement;
  std::vector<NetworkUse> networks;
  uint64_t force = 0;  // another number: another revision, whatever else is the same
  std::vector<FileUse> files;
  std::string image_digest;  // the manifest list that `image` is pinned to; empty: not pinned
  Unknown unknown;
  // The OCI runtime, or empty for each node's default. The leader sets it (model/spec/runtime.h).
  std::string runtime{};
  std::string image_id{};  // what `image` named on a manager when it was pinned; empty: no such pin

  friend bool operator==(const TaskSpec&, const TaskSpec&) = default;
};

enum class FailureAction { kPause, kContinue, kRollback };
enum class UpdateOrder { kStopFirst, kStartFirst };

// How one revision takes the place of another.
struct UpdateConfig {
  uint32_t parallelism = 1;                    // tasks at once; 0: all
  Duration delay{};                            // from one done to the next
  Duration monitor = std::chrono::seconds(5);  // a task that ends so soon has failed
  FailureAction on_failure = FailureAction::kPause;
  double most_failures = 0;  // of all tasks, 0 to 1; beyond it `on_failure` is taken
  UpdateOrder order = UpdateOrder::kStopFirst;

  friend bool operator==(const UpdateConfig&, const UpdateConfig&) = default;
};

struct ServiceSpec {
  std::string name;
  Labels labels;
  ServiceMode mode = ServiceMode::kReplicated;
  uint32_t replicas = 1;         // of a job: how many have to complete
  uint32_t most_concurrent = 0;  // of a job; 0: all
  TaskSpec task;
  UpdateConfig update;
  UpdateConfig rollback;
  EndpointMode endpoint_mode = EndpointMode::kVip;
  std::vector<ServicePort> ports;
  bool client_affinity = false;  // all connections of a client go to one task
  // Only the Docker API reads these two fields (proto/services.proto).
  std::string docker_form;
  uint64_t force_offset = 0;
  Unknown unknown;

  friend bool operator==(const ServiceSpec&, const ServiceSpec&) = default;
};

enum class UpdateState {
  kNone,
  kUpdating,
  kPaused,
  kCompleted,
  kRollingBack,
  kRollbackPaused,
  kRolledBack
};

struct UpdateStatus {
  UpdateState state = UpdateState::kNone;
  WallTime started_at;
  WallTime completed_at;
  std::string message;
  // Why a start-first update had to stop an old task first. Empty: it did not.
  std::string stop_first_reason;
  // `message` without the details of the update's progress. Empty: the usual one of the state.
  std::string summary;

  friend bool operator==(const UpdateStatus&, const UpdateStatus&) = default;
};

// A schedule that is further ahead of the clock than this has seen a wrong clock.
inline constexpr Duration kMaxScheduleLead = std::chrono::hours(1);

// The progress of a job with the label shoal.schedule.
struct ScheduleState {
  WallTime through;        // No time up to this one starts a further run.
  WallTime last_run;       // 0: none
  bool running = false;    // Only then does the current revision get new tasks.
  bool requested = false;  // A user has asked for a run outside the schedule.
  friend bool operator==(const ScheduleState&, const ScheduleState&) = default;
};

struct Service {
  ServiceId id;
  ServiceSpec spec;
  uint64_t spec_version = 0;            // raft index of the last change of `spec`
  std::vector<ServicePort> ports;       // as spec.ports, with what was drawn
  uint64_t revision = 1;                // of spec.task
  std::map<uint64_t, TaskSpec> former;  // revisions that tasks still run
  std::optional<ServiceSpec> previous;  // what `service rollback` goes back to
  UpdateStatus update;
  WallTime created_at;
  WallTime updated_at;
  uint64_t version = 0;
  // At most one for each registry that `spec`, `previous`, `earlier` or `former` pulls from.
  std::vector<RegistryCredentials> registry_credentials;
  uint64_t files_index = 0;  // the newest TaskFile::rollout_index that the service has followed
  // If only new versions of files caused the last change, the `spec_version` before it; else 0.
  uint64_t spec_version_before_files = 0;
  Unknown unknown;
  std::optional<ScheduleState> schedule{};
  bool stopped = false;   // No task is to run. The slots keep their history and their data.
  WallTime started_at{};  // The restart policy does not apply to a task that ended before this.
  std::optional<ServiceSpec> earlier{};  // the release before `previous`; a rollback keeps it

  const std::optional<ServiceSpec>& rollback_target(bool to_earlier) const {
    return to_earlier ? earlier : previous;
  }

  // None: no task runs it any more.
  const TaskSpec* task_of(uint64_t number) const {
    if (number == revision) return &spec.task;
    const auto found = former.find(number);
    return found == former.end() ? nullptr : &found->second;
  }
  bool is_job() const {
    return spec.mode == ServiceMode::kReplicatedJob || spec.mode == ServiceMode::kGlobalJob;
  }
  // Whether its tasks are on the ingress network.
  bool has_ingress() const {
    return std::any_of(ports.begin(), ports.end(),
                       [](const ServicePort& port) { return port.mode == PublishMode::kIngress; });
  }
  bool is_global() const {
    return spec.mode == ServiceMode::kGlobal || spec.mode == ServiceMode::kGlobalJob;
  }

  friend bool operator==(const Service&, const Service&) = default;
};

// A report of many tasks with long port ranges must still fit into one raft entry.
inline constexpr size_t kMaxReportedPorts = 32;
// A task's status names at most this many anonymous volumes, with targets and names of this length.
inline constexpr size_t kMaxReportedVolumes = 32;
inline constexpr size_t kMaxReportedVolumeText = 255;  // These two also bound its shared paths.

enum class TaskReason : uint32_t;  // model/task_conditions.h has the values.

struct TaskStatus {
  TaskState state = TaskState::kNew;
  WallTime at;          // since when
  WallTime running_at;  // when it first ran; 0: it did not
  std::string message;  // why, in a sentence
  int32_t exit_code = 0;
  std::string container;  // its id on the node
  // Only a running task has these two.
  uint32_t pid = 0;
  std::vector<ServicePort> ports;  // on its host; empty if it has more than kMaxReportedPorts
  TaskReason reason{};             // Decisions read this, and never the message.
  // The names of the anonymous volumes that belong to its slot, by target (slot_volumes.h).
  std::map<std::string, std::string> anonymous_volumes{};
  // The paths of a sole replica's writable binds that lie on a network file system.
  std::vector<std::string> shared_paths{};

  friend bool operator==(const TaskStatus&, const TaskStatus&) = default;
};

struct Task {
  TaskId id;
  ServiceId service_id;
  uint64_t revision = 0;
  uint32_t slot = 0;  // from 1; 0: of a global service, whose slots are nodes
  NodeId node_id;     // none: not placed yet
  TaskState desired = TaskState::kRunning;
  TaskStatus status;
  uint32_t attempt = 0;  // of its slot, since the last one that did not fail
  WallTime created_at;
  uint64_t version = 0;
  Unknown unknown;
  // Set by a rebalance: the task is to be replaced by one on this node. Both stay after it ends.
  NodeId move_to;
  WallTime move_requested_at;
  GenericResources generic_resources;  // that the task was given on its node
  // The task was told to stop only because its node is down, and nothing has replaced it yet. The
  // node is not told of such a stop, so that ChangeTasks::keep can still undo it.
  bool revocable = false;
  // The task was placed while this node of its slot was held. It moves there when the node returns.
  // Any MoveTasks that names the task clears this.
  NodeId stands_in_for{};

  bool is_over() const { return status.state > TaskState::kRunning; }

  friend bool operator==(const Task&, const Task&) = default;
};

// "web.1.<id>": of its container, and of its endpoints. Of a global service the node's id takes the
// slot's place. Long names of services are cut, so that it stays one name of DNS.
std::string name_of(const Service& service, const Task& task);

}  // namespace shoal::manager
