// A plan is everything that a random run does to its cluster, as plain data. It stays valid when
// any of its steps is removed, because a step that finds nothing to act on does nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ports/ports.h"

namespace shoal::cluster_sim {

enum class Action : uint8_t {
  // These faults last for a time.
  kDaemonCrash,
  kPowerFailure,
  kBlackout,  // All hosts lose power, and only the step's host boots before the fault ends.
  kRebootWithoutContainerd,
  kRebootWithoutPort,
  kRebootWithoutKey,
  kPause,
  kLeaderPauses,
  kSlowCpu,
  kCpuQuota,
  kSlowDisk,
  kHungDisk,
  kFailingWrites,
  kSlowContainerd,
  kHungContainerd,
  kStoppedContainerd,
  kFailingKernel,
  kPacketLoss,
  kPartition,
  kIsolation,
  kCutOutbound,
  kCutInbound,
  kCutLink,
  kBlockedClusterPort,
  kBlockedGossipPort,
  kBlockedDataPort,
  kBlockedTunnelPort,
  // These are single events.
  kTaskExit,
  kUnhealthyTask,
  kDataPlaneCrash,
  kDeploy,
  kScale,
  kUpdate,
  kFailingUpdate,
  kRemoveService,
  kDrain,
  kActivate,
  kAttach,
  kDetach,
  kJoin,
  kPromote,
  kDemote,
  kRemoveNode,
  // These are single events of a standalone container.
  kRunContainer,
  kCrashContainer,
  kRestartContainer,
  kStopContainer,
  kStartContainer,
  kRenameContainer,
  kRemoveContainer,
  kForceDisconnect,
  // These change who belongs to the cluster, and may take a while.
  kLeave,
  kJoinAgain,
  kMove,
  kReplaceManagers,
  kBackup,
  kDestroyManagers,
  kDamageManagers,
  kManagersAway,
  kRestore,
  kForceNewCluster,
  kSettleSplit,
  kRemoveLostNodes,
  kReleaseSlots,
  // These run `network update`.
  kEncrypt,
  kDecrypt,
  // This runs `service move`.
  kMoveData,
};

struct ActionInfo {
  Action action;
  const char* name;
  // It follows the name in a description. HOST, PEER, SERVICE, CONTAINER, NETWORK and AMOUNT stand
  // for a step's fields.
  const char* details;
  uint32_t weight = 1;  // The generator prefers common events.
  uint32_t min_amount = 0;
  uint32_t max_amount = 0;
};

// They are in the order of Action.
std::span<const ActionInfo> all_actions();
inline const ActionInfo& info_of(Action action) {
  return all_actions()[static_cast<size_t>(action)];
}
inline bool is_lasting(Action action) { return action < Action::kTaskExit; }
inline bool concerns_network(Action action) {
  return action == Action::kEncrypt || action == Action::kDecrypt;
}
inline bool concerns_membership(Action action) {
  return action >= Action::kLeave && action < Action::kEncrypt;
}
inline bool concerns_container(Action action) {
  return action >= Action::kRunContainer && action < Action::kLeave;
}

// A target names a host. The run looks it up when a step first uses it, and later steps with the
// same target get the same host, even if the leader or the task has moved since.
struct Target {
  enum class By : uint8_t { kIndex, kLeader, kTask };

  By by = By::kIndex;
  uint32_t host = 0;     // It also stands in for a leader or a task that does not exist.
  uint32_t service = 0;  // with kTask
  uint32_t label = 0;    // It tells targets apart that are otherwise equal.

  friend auto operator<=>(const Target&, const Target&) = default;  // NOLINT(modernize-use-nullptr)
};

// The details of a `network update`.
struct PlannedUpdate {
  enum class Overlay : uint8_t { kMain, kIngress, kSmall };
  enum class Moment : uint8_t { kNever, kCheck, kSwitch, kFinish, kReturn };

  Overlay network = Overlay::kMain;
  bool force = false;
  bool adds_subnet = false;
  // A stage may take only milliseconds, so no timed fault would hit it. This one begins on the
  // step's host when the leader has stored that stage, and has the step's duration and amount.
  Moment fault_at = Moment::kNever;
  Action fault = Action::kDaemonCrash;

  friend bool operator==(const PlannedUpdate&, const PlannedUpdate&) = default;
};

// A move that succeeds has at most this many steps: the changes that the managers store, and the
// moments before and after each change of a node's storage.
inline constexpr uint32_t kMaxMoveSteps = 21;

// The details of a `service move`, whose target is the step's host.
struct PlannedMove {
  enum class Victim : uint8_t { kSource, kTarget, kLeader };

  bool cannot_start = false;  // The database's program cannot be run on the target.
  // The fault follows this step of the move; 0: never. It has the step's duration and amount, and
  // may also be a single event, such as a user's change of the database.
  uint32_t fault_after = 0;
  Action fault = Action::kDaemonCrash;
  Victim victim = Victim::kSource;

  friend bool operator==(const PlannedMove&, const PlannedMove&) = default;
};

struct Step {
  uint32_t number = 0;  // its position in the seed's whole plan, from 1
  Action action = Action::kDeploy;
  Duration at{};  // since the cluster was formed
  Duration lasts{};
  bool forever = false;  // The fault never ends, and the run watches it for at least `lasts`.
  Target host;
  Target peer;
  uint32_t service = 0;
  uint32_t container = 0;
  uint32_t amount = 0;
  uint64_t variant = 0;   // It decides the remaining details, such as the sides of a partition.
  uint32_t fails_at = 0;  // The power fails before this part of the command; 0: never
  PlannedUpdate update{};
  PlannedMove move{};

  friend bool operator==(const Step&, const Step&) = default;
};

struct PlannedService {
  enum class Mode : uint8_t { kReplicated, kGlobal, kJob, kGlobalJob, kScheduledJob };
  enum class Storage : uint8_t {
    kNone,
    kReadOnly,
    kAnonymous,
    kVolume,
    kBind,
    kDevice,
    kStable,
    // The judge follows the data of these. A plan has at most one database that writes it.
    kRowsInVolume,
    kRowsInBind,
    kRowsInAnonymous,
    kReadsRows,
  };
  enum class Nodes : uint8_t { kAny, kWorkers, kLastHost };

  Mode mode = Mode::kReplicated;
  Storage storage = Storage::kNone;
  Nodes nodes = Nodes::kAny;
  uint32_t replicas = 1;
  uint32_t parallelism = 1;
  bool start_first = false;
  bool rolls_back = false;
  bool health_check = false;
  bool restarts = true;
  Duration restart_delay{};
  bool stops_slowly = false;
  bool opts_out = false;  // It has the label shoal.stable=false.

  bool is_job() const { return mode >= Mode::kJob; }
  bool has_rows() const { return storage >= Storage::kRowsInVolume; }
};

// The small network has this many addresses for containers.
inline constexpr uint32_t kSmallNetworkSize = 5;

struct PlannedContainer {
  enum class Policy : uint8_t { kNo, kOnFailure, kAlways, kUnlessStopped };
  enum class Networks : uint8_t { kMain, kSmall, kBoth };  // The tasks use the main one.

  Policy policy = Policy::kNo;
  Networks networks = Networks::kMain;
  std::optional<uint32_t> fixed_address{};  // its position in the small network
  // These two name an earlier container. Its last address becomes this one's fixed address.
  std::optional<uint32_t> takes_name_of{};
  std::optional<uint32_t> takes_address_of{};
};

struct RunPlan {
  // Only the first deployments, attachments and containers happen before this time.
  static constexpr Duration kCalmTime = std::chrono::seconds(10);
  // The slowest outcome of a step is due after 75 s and the configured delays.
  static constexpr Duration kOutcomeTime = std::chrono::seconds(100);

  uint32_t hosts = 0;        // These form the cluster.
  uint32_t spare_hosts = 0;  // These may join later.
  uint32_t managers = 1;
  bool path_checks = false;
  bool encrypted = false;  // all overlays but the ingress network
  bool encrypted_ingress = false;
  bool loses_unsynced_files = false;
  bool frequent_snapshots = false;
  bool other_ports = false;
  bool autolock = false;
  uint32_t init_fails_at = 0;            // as in Step
  std::vector<PlannedService> services;  // A service exists once a step has deployed it.
  std::vector<PlannedContainer> containers;
  std::vector<Step> steps;  // in the order of time
};

inline std::string service_name(uint32_t service) { return "s" + std::to_string(service); }
inline std::string container_name(uint32_t container) { return "box-" + std::to_string(container); }
inline uint16_t service_port(uint32_t service) { return static_cast<uint16_t>(8080 + service); }
std::string overlay_name(PlannedUpdate::Overlay network);

std::string describe(const Step& step);
// Returns one line for the cluster, and one for each step.
std::string describe(const RunPlan& plan);

}  // namespace shoal::cluster_sim
