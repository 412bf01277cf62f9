// plan_tasks(): what has to change about a service's tasks, so that what runs becomes what is
// wanted. It remembers nothing: delays, attempts and how far an update is are read off the tasks
// themselves, so a new leader goes on where the last one was. Pure.
//
//   a slot      one of a service's replicas, or a node of a global service: has one task that is to
//               run (two while one takes the other's place), and those that were before
//   ended       a task that exited gets a successor as the restart policy says, after its delay
//   evicted     so does a task whose node is drained or lost, but without the delay
//   told to     one that an update stopped gets a successor; with stop-first, once it has stopped
//   ready       a successor that must wait is created at once, in the desired state ready
//   stop-first  no task starts while another of its slot is alive on a node that answers, whatever
//               ended that one; a replacement that has not started when such a node returns is
//               withdrawn, and created again later
//   overdue     without lasting storage, that wait has a deadline (slot_finder.h)
//   returned    an evicted task whose node comes back in time is kept (evictions.h)
//   extra       a task on a held node may get a second one beside it (extra_tasks.h)
//   stand-in    a replica that started during a hold moves back to its node (stand_ins.h)
//   adopted     a task outlasts a change of placement if its node still qualifies
//   update      tasks of other revisions are replaced, so many at once; it pauses, or is rolled
//               back, when too many of the new ones fail
//   moved       a drain follows the update order, and a rebalance all update settings
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "manager/orchestrator/node_phase.h"
#include "manager/orchestrator/surplus.h"
#include "model/services.h"
#include "model/task_conditions.h"

namespace shoal::manager {

// Tasks of a slot that are shown, including the current one (Docker's --task-history-limit).
inline constexpr size_t kTaskHistory = kDefaultTaskHistory;
// One plan adds at most this many slots, begins to update at most this many, and sees at most this
// many of one kind. The next plan continues. With its command, that takes a few tens of ms.
inline constexpr size_t kSlotsPerPlan = 500;
// A task is overdue if it has not ended this long after its stop grace period.
inline constexpr Duration kMaxStopDelay = std::chrono::minutes(1);

using SlotKey = std::pair<uint32_t, NodeId>;  // a number, or the node of a global service

// The slots that are left out of a plan (slot_index.h).
struct Parked {
  std::map<SlotKey, size_t> weights;  // These slots stand for so many, including themselves.
  size_t replicas = 0;                // the slots left out that the service is to have
  uint32_t last_replica = 0;          // the highest number among those
  size_t at_work = 0;                 // those of them that count against the concurrency of a job
  // A narrow plan cannot take some rare steps, and sets needs_all_slots instead.
  bool narrow = false;
  std::vector<bool> numbers;   // the slots left out; a narrow plan without them cannot scale up
  bool all_that_stay = false;  // The plan sees only slots that a scale-down removes.
};

// Whether the successor of a task can be placed.
struct Room {
  enum class Kind { kFree, kAfterStop, kNone };

  Kind kind = Kind::kFree;
  std::string reason;  // for kAfterStop: what the old task holds
};

// What the service's tasks stand on.
struct Surroundings {
  // Whether a task of that revision may stay on a node: it is not lost, drained, or against a
  // constraint. One that only the wanted revision has is for the update to bring about.
  std::function<bool(const NodeId&, uint64_t revision)> keeps;
  std::function<NodePhase(const NodeId&)> phase;
  std::vector<NodeId> eligible;  // of a global service: where a task is to be
  // An operator sets it, whatever the node's phase.
  std::function<Availability(const NodeId&)> availability = [](const NodeId&) {
    return Availability::kActive;
  };
  bool stays_on_node = false;  // A task's successor can only run on the same node.
  // No task may start while another of its slot may run on another node (slot_homes.h).
  bool one_writer = false;
  uint32_t sole_slot = 0;  // It is added first and removed last (sole_slot.h). 0: there is none.
  // Whether another node than this ready task's cannot confirm the end of such a task.
  std::function<bool(const Task&)> awaits_writer = [](const Task&) { return false; };
  size_t task_history = kTaskHistory;
  // Whether an ended task must stay, as the record of a slot's data or addresses (slot_homes.h).
  std::function<bool(const Task&)> retains = [](const Task&) { return false; };
  // Whether a node satisfies the constraints and platforms of the wanted revision.
  std::function<bool(const NodeId&)> suits = [](const NodeId&) { return true; };
  // The room for the successor of `old`. `ready` is that successor if it exists, or else null.
  std::function<Room(const Task& old, const Task* ready)> room = [](const Task&, const Task*) {
    return Room();
  };
  // The room on Task::move_to. kAfterStop means that other tasks are about to leave that node.
  std::function<Room::Kind(const Task&)> room_at_target = [](const Task&) {
    return Room::Kind::kFree;
  };
  // Whether a pending task waits for a suitable node, and not for something else, such as an
  // address.
  std::function<bool(const Task&)> lacks_node = [](const Task&) { return true; };
  // Whether the task's node still offers the generic resources that the task was given.
  std::function<bool(const Task&)> supplies = [](const Task&) { return true; };
  // Whether the task could stay if its node were not down.
  std::function<bool(const Task&)> may_return = [](const Task&) { return false; };
  // Until then, a node that has just returned may still report that its tasks have ended.
  std::function<WallTime(const NodeId&)> reports_by = [](const NodeId&) { return WallTime(); };
  // The tasks of a node that is or was held keep their extra ones until then.
  std::function<std::optional<WallTime>(const NodeId&)> doubted_until = [](const NodeId&) {
    return std::optional<WallTime>();
  };
  bool allows_extras = false;  // The service's tasks can run twice without harm to their data.
  Parked parked = {};
  // Whether the task or its successor has lasting storage (model/container_summary.h).
  std::function<bool(const Task&)> lasting_storage = [](const Task&) { return true; };
  using TaskTime = std::function<std::optional<WallTime>(const Task&)>;
  // When a task that is stopping becomes overdue. Any other task has no such time.
  TaskTime stop_deadline = [](const Task&) { return std::optional<WallTime>(); };
  // A scheduled run on a down node counts as running until this time, which is in the future.
  TaskTime awaited_until = [](const Task&) { return std::optional<WallTime>(); };
  // Returns the one of these old tasks that must stop for a swap of host ports, or null.
  std::function<const Task*(std::span<const Task* const>)> blocks_swap =
      [](std::span<const Task* const>) -> const Task* { return nullptr; };
  bool starts_wait = false;  // The nodes are not told to start any task yet (recovery_wait.h).

  bool is_on(const Task& task, NodePhase wanted) const { return phase(task.node_id) == wanted; }
  const PhaseRules& node_of(const Task& task) const { return rules_of(phase(task.node_id)); }
  bool may_stay(const Task& task) const {
    return (keeps(task.node_id, task.revision) && supplies(task)) || awaited_until(task);
  }
  bool strands(const Task& task) const {
    return task.status.state < TaskState::kRunning && node_of(task).is_cut_off() &&
           !awaited_until(task);
  }
  // Returns true if the task serves, and its node would report its end. `task` may be null.
  bool is_known_to_serve(const Task* task) const {
    return task != nullptr && is_serving(task->status) &&
           task->status.reason != TaskReason::kUnseen && node_of(*task).reports;
  }
};

struct NewTask {
  uint32_t slot = 0;
  NodeId node;  // of a global service
  uint32_t attempt = 0;
  bool ready = false;     // It is prepared, but does not start yet.
  std::string note = {};  // why a ready task waits, if that needs an explanation

  friend bool operator==(const NewTask&, const NewTask&) = default;
};

struct ServicePlan {
  std::vector<NewTask> create;         // of the wanted revision
  std::vector<TaskId> start;           // desired kReady -> kRunning
  std::vector<TaskId> stop;            // -> desired kShutdown: shown as what was before
  std::vector<TaskId> remove;          // -> desired kRemove: one replica less
  std::vector<TaskId> forget;          // over, and shown no longer
  std::optional<UpdateStatus> update;  // changed
  TaskId roll_back;                    // the task whose failure causes a rollback
  std::vector<TaskId> adopt;           // become tasks of the wanted revision
  std::vector<TaskId> cancel_moves;    // lose their Task::move_to and Task::stands_in_for
  std::vector<const Task*> undrained;  // keep running on a drained node, for want of a successor
  std::optional<WallTime> look_again;  // when time alone changes the answer
  std::vector<TaskId> keep;            // Their eviction is undone.
  std::set<uint32_t> lost_slots;       // Their next task replaces one on a down node.
  std::set<uint32_t> extra_slots;      // Their next task is an extra one, which may be left out.
  bool interim = false;                // No task may be placed until the next plan.
  bool needs_all_slots = false;        // The plan was narrow, and is void.
  std::vector<const Task*> unstopped;  // Their nodes cannot stop them, and their successors wait.
  const Task* returning = nullptr;     // This stand-in is to move to Task::stands_in_for.
  bool may_swap = false;               // The plan depends on the updates of other services.

  bool changes_anything() const {
    return !create.empty() || !start.empty() || !stop.empty() || !remove.empty() ||
           !forget.empty() || update || !roll_back.empty() || !adopt.empty() ||
           !cancel_moves.empty() || !keep.empty() || returning != nullptr;
  }
};

// `tasks` are those of all slots that are not parked, in any order.
ServicePlan plan_tasks(const Service& service, std::span<const Task* const> tasks,
                       const Surroundings& around, WallTime now);

// Everything that the rules for other slots and for the service read from a slot whose next step
// depends on no other slot. A rule that reads more must add a field here, or ask for all slots.
struct SlotKind {
  bool replica = false;     // The service is to have this slot.
  bool backlog = false;     // See backlog.h.
  bool serves = false;      // A drain may rely on it.
  bool frees_room = false;  // It has a surplus task.
  bool lost = false;        // See ServicePlan::lost_slots.
  bool at_work = false;     // It counts against the concurrency of its job.
  bool acts = false;        // It has a step to take now.
  // The next eleven describe its part in a running update.
  bool failed = false;
  bool busy = false;      // It counts against the parallelism.
  bool resting = false;   // It only waits for the delay.
  bool watched = false;   // It rests until some slot is proven.
  bool proven = false;    // Its new task has outlasted the monitoring period.
  bool waits = false;     // The update cannot end yet.
  bool explains = false;  // The update's message may name it.
  bool begun = false;     // It is due, and a node has the task that will succeed its old one.
  bool due = false;       // It waits for its turn, which the next two help to decide.
  bool retried = false;
  int worth = 0;
  std::optional<std::string> pending = {};  // why its task is pending

  friend auto operator<=>(const SlotKind&, const SlotKind&) = default;
};

struct SlotDigest {
  std::optional<SlotKind> kind;           // Nothing: every plan must see the slot.
  std::optional<WallTime> until;          // when time alone changes the digest
  std::optional<Standing> standing = {};  // if the service is to have the slot
};

// Applies the rules of plan_tasks() to the tasks of one slot.
SlotDigest digest_slot(const Service& service, std::span<const Task* const> tasks,
                       const Surroundings& around, WallTime now);

}  // namespace shoal::manager
