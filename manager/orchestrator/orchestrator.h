// Orchestrator: the leader's work on services, as a function of (store, what was applied, now). It
// notices which services may need something, asks plan_tasks() what and the scheduler where, and
// gives commands to propose: one for each service at a time, since the next follows from what the
// last one did.
//
// Contract with the shell: propose each of take_proposals(), and tell answered() of it, also when
// it was refused; call again after applied(), and at next_deadline(). One owner; no thread rule
// inside.
//
// A change wakes only the services that it can affect, and their plans see only the slots that need
// something (decision.h). Pending tasks are tried again on the events that can help them. ADR 0033
// lists what still takes linear time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/ports/ports.h"
#include "manager/orchestrator/agenda.h"
#include "manager/orchestrator/command_limits.h"
#include "manager/orchestrator/copy_finder.h"
#include "manager/orchestrator/copy_survey.h"
#include "manager/orchestrator/decision.h"
#include "manager/orchestrator/recovery_wait.h"
#include "manager/orchestrator/start_pace.h"
#include "manager/orchestrator/task_scan.h"
#include "manager/orchestrator/wait_list.h"
#include "manager/orchestrator/warning_board.h"

namespace shoal::manager {

// After a proposal that was refused or lost.
inline constexpr Duration kRefusedAgain = std::chrono::milliseconds(100);
// After replacements had to wait for the nodes to start earlier ones.
inline constexpr Duration kPacedAgain = std::chrono::milliseconds(250);
// After extra tasks found no node with room to spare.
inline constexpr Duration kExtraTasksAgain = std::chrono::seconds(1);
// While a slot waits for a copy. A change of the other services may end that, and wakes nobody.
inline constexpr Duration kCopiesAgain = std::chrono::seconds(10);
// One call of take_proposals() begins no further plan once it has looked at this many tasks and
// nodes. Each plan also counts as kWorkPerPlan of them.
inline constexpr size_t kWorkPerSlice = 2000;
inline constexpr size_t kWorkPerPlan = 10;
// One call reads at most this many tasks for a new leader, or files this many stale slots of a
// service. Either takes about 10 ms, which leaves the thread time for Raft's heartbeats.
inline constexpr size_t kIndexedPerSlice = 1000;

class Orchestrator {
 public:
  struct Proposal {
    ServiceId service;
    Operation operation;
  };

  using FindUnreserved = WarningBoard::FindUnreserved;
  using FindUnappliedLog = WarningBoard::FindUnappliedLog;

  // `rng` draws ids of tasks.
  Orchestrator(
      const Store& store, Rng& rng, SummarizeContainer summarize,
      FindUnreserved unreserved = [](const std::string&) { return GenericResources(); },
      FindUnappliedLog unapplied_log = [](const ServiceSpec&) { return std::string(); })
      : store_(store),
        rng_(rng),
        summarize_(std::move(summarize)),
        board_(store, agenda_, std::move(unreserved), std::move(unapplied_log)) {}

  // The store holds all that was acknowledged. Also after it was replaced. In a large cluster,
  // the first calls of take_proposals() only read the remaining tasks.
  void become_leader();
  void step_down();
  StopClocks& stops() { return stops_; }
  // Call it before anything else.
  void set_leader_time(LeaderTime time) { time_ = std::move(time); }
  // Without a survey, the stored reports of copies count as current. It must outlive this object.
  void set_survey(CopySurvey& survey) { survey_ = &survey; }
  // Plans the service again, if it exists.
  void wake(const ServiceId& service) {
    if (services_.contains(service)) agenda_.wake(service);
  }
  // Followers call it as well.
  void store_replaced() { absences_.store_replaced(); }
  bool leading() const { return leading_; }

  // After the store applied them, also on a follower.
  void applied(const std::vector<Change>& changes, WallTime now);
  std::vector<Proposal> take_proposals(WallTime now);
  void answered(const ServiceId& service, bool accepted, WallTime now);
  // It lies in the past if take_proposals() has left work for its next slice.
  std::optional<WallTime> next_deadline() const;
  // Returns the warnings about all services, as of the last take_proposals().
  std::vector<HealthWarning> warnings() const { return board_.all(); }
  // It grows whenever warnings() changes.
  uint64_t warnings_version() const { return board_.version(); }

  // Returns the plan that an existing service would get now, and carries nothing out. kComplete
  // plans all slots from the store alone, and must decide the same.
  enum class Scope { kIncremental, kComplete };
  std::unique_ptr<Decision> preview(const ServiceId& service, Scope scope, WallTime now);

 private:
  struct Tracked {
    std::shared_ptr<const Service> service;  // null: removed, but it may still have tasks
    SlotIndex slots;
    size_t filed = 0;  // the slots that were filed in slices since the last plan
  };
  // What the plans of all services read from the cluster: the task history limit and the eviction
  // hold.
  using Rules = std::pair<std::optional<uint32_t>, std::optional<Duration>>;

  void scan_slice();
  Rules current_rules() const;
  void touch_all_slots(Tracked& tracked, bool with_backlog);
  void note_service(const Service& service);
  void note_removal(const ServiceId& id);
  void note_node(const NodeId& id, const Node* after, WallTime now);
  void note_task(const Task& task, bool removed, WallTime now);
  void note_copies();
  void recount(const TaskId& id, const ServiceId& service);

  Decision::Context context_of(const Service& service, WallTime now);
  std::unique_ptr<Decision> decide_for(const Service& service, WallTime now);
  void file_slice(const ServiceId& id, Tracked& tracked, WallTime now);
  std::optional<Operation> plan(const ServiceId& id, WallTime now);
  std::optional<Operation> plan_removed(const ServiceId& id, Tracked& tracked, WallTime now);
  // Returns false while the plan must wait for current reports of the copies.
  bool knows_copies(const Service& service, const Decision& decision, bool has_moved, WallTime now);
  // These two add to `warnings`.
  std::optional<Operation> carry_out(const Service& service, Decision& decision, WallTime now,
                                     std::vector<HealthWarning>& warnings);
  void place(const Service& service, const Decision& decision, WallTime now, ChangeTasks& change,
             std::vector<HealthWarning>& warnings);

  const Store& store_;
  Rng& rng_;
  const SummarizeContainer summarize_;
  bool leading_ = false;
  TaskScan scan_;
  Scheduler scheduler_;
  TaskLoads loads_{scheduler_};
  StartPace pace_{store_, loads_};
  LeaderTime time_;
  Absences absences_{time_};
  StopClocks stops_{store_, time_};
  Rules rules_;
  std::unordered_map<ServiceId, Tracked> services_;
  std::set<ServiceId> global_services_;
  Agenda agenda_;
  WallTime last_turn_;
  WaitList waiting_{store_, agenda_};
  WarningBoard board_;
  RecoveryWaits recovery_{store_, summarize_};
  CopyFinder finder_{store_, summarize_};
  CopySurvey* survey_ = nullptr;
  size_t work_ = 0;          // of the current slice, without the scheduler's
  bool unfinished_ = false;  // The last slice ended with work left.
  size_t in_flight_ = 0;     // the tasks in proposed_
  std::map<ServiceId, std::vector<TaskId>> proposed_;  // and the tasks they place or stop
};

}  // namespace shoal::manager
