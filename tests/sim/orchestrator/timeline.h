// Timeline: what has happened to each service and task, as the rules need to know it. It is built
// from the store's changes and forgets nothing. It shares no code with the orchestrator or the
// scheduler, so it has its own answers to "is this task outdated" and "does a task fit here".
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "manager/store/store.h"
#include "model/task_conditions.h"
#include "tests/sim/orchestrator/report.h"

namespace shoal::manager::service_sim {

// Why the orchestrator stopped a task.
enum class Cause { kNone, kScaleDown, kEviction, kDrain, kUpdate, kRebalance, kSurplus };

struct TaskRecord {
  Task task;
  std::string slot;  // "s1.3", or "s1.h2" in a global service
  std::string name;  // the slot and a serial number: "s1.3#12"
  // The next three fields describe the service at the time when the task got its node or was kept
  // across a change of placement.
  TaskSpec spec;
  std::set<uint16_t> host_ports;
  uint64_t generation = 0;
  WallTime assigned_at;
  WallTime released_at;  // Since then, it has had a node and has been told to run.
  Cause cause = Cause::kNone;
  bool exited = false;     // It ended without being told to.
  bool forgotten = false;  // The store no longer has it.
  // A new leader cannot know the host ports of this outdated task, since it has not reported them.
  bool ports_unknown = false;
  bool uncounted = false;  // Its service was removed before the leader took over.
  bool adopted = false;    // It was kept across a change of placement.
  bool relabeled = false;  // The labels of its node changed while it was alive.

  bool pending() const { return !forgotten && task.status.state == TaskState::kPending; }
  bool alive() const { return !forgotten && !pending() && !task.is_over(); }
  // Its container may be running. That of a task which is only being prepared cannot.
  bool live() const { return alive() && released_at != WallTime(); }
  bool wanted() const { return (pending() || alive()) && task.desired == TaskState::kRunning; }
  bool standby() const { return (pending() || alive()) && task.desired == TaskState::kReady; }
  bool marked() const { return wanted() && !task.move_to.empty(); }
  bool serving() const { return wanted() && is_serving(task.status); }
};

using TaskRecords = std::vector<const TaskRecord*>;

// The slots in which the replacement of a serving task has begun, and when.
using OpenedSlots = std::map<std::string, WallTime>;

struct ServiceRecord {
  Service service;
  std::optional<ServiceSpec> failed_spec;  // The last change rolled it back automatically.
  uint64_t generation = 0;                 // It counts the changes of the task spec.
  WallTime changed_at;                     // the last change of the spec
  TaskRecords tasks;                       // those that the store has, oldest first
  // All tasks of each slot since it was added, oldest first. Scaling down erases a slot.
  std::map<std::string, TaskRecords> slots;
  OpenedSlots opened;  // by the current update
  OpenedSlots moved;   // by the current rebalance
  // The node on which each slot has last started a task, even if the slot was removed since.
  std::map<std::string, NodeId> homes;

  const ServiceSpec& spec() const { return service.spec; }
  bool updating() const;
  bool paused() const;
  bool stable() const;
  bool opts_out() const;  // of the rules for data
  // Returns true if its slots wait for their nodes.
  bool waits() const;
  // Returns true if the task belongs to a removed replica, or to an earlier run of a job.
  bool is_past(const TaskRecord& record) const;
  // Returns the node that has the slot's volume or stable place, or an empty ID.
  NodeId home_of(const std::string& slot) const;
  // Returns the rollback settings during a rollback, and otherwise the update settings.
  const UpdateConfig& config() const;
  bool starts_first() const { return config().order == UpdateOrder::kStartFirst; }
  std::string slot_name(const Store& store, uint32_t slot, const NodeId& node) const;
  const TaskRecords& history_of(const std::string& slot) const;
};

// What the rules concluded from a proposal. It takes effect if the proposal is accepted.
struct Decision {
  std::map<TaskId, Cause> causes;
  std::set<std::string> opened;
  std::set<std::string> moved;
  uint64_t spec_version = 0;
  bool rolls_back = false;
};

class Timeline {
 public:
  Timeline(const Store& store, Report& report) : store_(store), report_(report) {}

  // Call this before applied() for the proposal's changes.
  void accepted(const ServiceId& service, const Decision& decision);
  void applied(const std::vector<Change>& changes);
  // Proposals that are not committed yet place tasks on these nodes.
  void set_contested(std::set<NodeId> nodes) { contested_ = std::move(nodes); }
  void change_leader();
  void advance(WallTime now) { now_ = now; }

  const Store& store() const { return store_; }
  Report& report() const { return report_; }
  WallTime now() const { return now_; }
  void fail(const ServiceRecord& service, std::string rule, std::string detail) const;

  const std::map<ServiceId, ServiceRecord>& services() const { return services_; }
  const TaskRecord* task(const TaskId& id) const;
  // The tasks of all services, also of removed ones, that have a node and have not ended.
  const TaskRecords& alive() const { return alive_; }

  bool reachable(const NodeId& node) const;
  Availability availability(const NodeId& node) const;
  bool satisfies(const NodeId& node, const Placement& placement) const;
  // Returns true if the node is ready and active, and satisfies the service's constraints.
  bool eligible(const NodeId& node, const ServiceRecord& service) const;
  // Returns true if the node has room for one more task of the service, next to the live tasks.
  // Here and in fits(), the tasks of the slot `without` do not count.
  bool has_room(const NodeId& node, const ServiceRecord& service,
                std::string_view without = {}) const;
  // Returns true if the node is eligible and certainly has room, even if all standbys start.
  bool fits(const NodeId& node, const ServiceRecord& service, std::string_view without = {}) const;
  // Returns true if a new task of the record's slot fits on any node that the slot may use.
  bool fits_anywhere(const ServiceRecord& service, const TaskRecord& record) const;
  // A change of the placement makes a task outdated only if its node no longer qualifies.
  bool outdated(const ServiceRecord& service, const TaskRecord& record) const;

 private:
  // A sole replica without a home may have to join a volume that another slot has used.
  static bool may_follow_another_slot(const ServiceRecord& service, const std::string& slot);
  template <typename Counts>
  bool has_room_among(const NodeId& node, const ServiceRecord& service, bool certainly,
                      const Counts& counts) const;
  void note_service(const Service& service, bool removed);
  void note_task(const Task& task, bool removed);
  void note_progress(ServiceRecord& service, TaskRecord& record, const Task& before);
  void note_node(const Node& node);
  void log_task(const ServiceRecord& service, const TaskRecord& record, const Task& before);

  const Store& store_;
  Report& report_;
  WallTime now_ = kStartOfRun;
  std::map<ServiceId, ServiceRecord> services_;
  std::map<TaskId, TaskRecord> tasks_;
  TaskRecords alive_;
  std::map<NodeId, Labels> labels_;
  std::set<NodeId> contested_;
  bool rolls_back_ = false;
};

}  // namespace shoal::manager::service_sim
