// Orchestrator: the leader's work on services, as a function of (store, what was applied, now). It
// notices which services may need something, asks plan_tasks() what and the scheduler where, and
// gives commands to propose: one for each service at a time, since the next follows from what the
// last one did.
//
// Contract with the shell: propose each of take_proposals(), and tell answered() of it, also when
// it was refused; call again after applied(), and at next_deadline(). One owner; no thread rule
// inside. Memory and time follow the tasks that change; a node that comes or goes has all services
// looked at.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/ports/ports.h"
#include "base/types/health_warning.h"
#include "manager/orchestrator/absences.h"
#include "manager/orchestrator/network_labels.h"
#include "manager/orchestrator/plan_tasks.h"
#include "manager/orchestrator/rooms.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/start_pace.h"
#include "manager/orchestrator/task_loads.h"
#include "manager/scheduler/scheduler.h"
#include "manager/store/store.h"
#include "model/command.h"

namespace shoal::manager {

// The limit of each list in a command, which keeps a log entry far below Raft's limit. No plan
// begins while the commands that await their answers have this many tasks.
inline constexpr size_t kMaxTasksAtOnce = 2000;
// When tasks that found no place or address are tried again without any news.
inline constexpr Duration kPendingAgain = std::chrono::seconds(1);
// After a proposal that was refused or lost.
inline constexpr Duration kRefusedAgain = std::chrono::milliseconds(100);
// After replacements had to wait for the nodes to start earlier ones.
inline constexpr Duration kPacedAgain = std::chrono::milliseconds(250);
// Without any news, about this many pending tasks of all services are tried in a second at most.
inline constexpr size_t kRetriesPerSecond = 20'000;
// One call of take_proposals() begins no further plan once it has looked at this many tasks and
// nodes. Each plan also counts as kWorkPerPlan of them.
inline constexpr size_t kWorkPerSlice = 5000;
inline constexpr size_t kWorkPerPlan = 10;
// Removed services whose nodes the leader remembers, in case they are deployed again.
inline constexpr size_t kMaxRememberedServices = 1024;

class Orchestrator {
 public:
  struct Proposal {
    ServiceId service;
    Operation operation;
  };

  // Returns the generic resources in a ServiceSpec::docker_form that release 0.2.0 stored.
  using FindUnreserved = std::function<GenericResources(const std::string&)>;
  // Returns a phrase for a log setting that only the docker_form has, or an empty string.
  using FindUnappliedLog = std::function<std::string(const ServiceSpec&)>;

  // `rng` draws ids of tasks.
  Orchestrator(
      const Store& store, Rng& rng, SummarizeContainer summarize,
      FindUnreserved unreserved = [](const std::string&) { return GenericResources(); },
      FindUnappliedLog unapplied_log = [](const ServiceSpec&) { return std::string(); })
      : store_(store),
        rng_(rng),
        summarize_(std::move(summarize)),
        unreserved_(std::move(unreserved)),
        unapplied_log_(std::move(unapplied_log)) {}

  // The store holds all that was acknowledged. Also after it was replaced.
  void become_leader();
  void step_down();
  bool leading() const { return leading_; }

  // After the store applied them.
  void applied(const std::vector<Change>& changes, WallTime now);
  std::vector<Proposal> take_proposals(WallTime now);
  void answered(const ServiceId& service, bool accepted, WallTime now);
  // It lies in the past if take_proposals() has left work for its next slice.
  std::optional<WallTime> next_deadline() const;
  // Returns the warnings about all services, as of the last take_proposals().
  std::vector<HealthWarning> warnings() const;

 private:
  // What the steps of one plan share.
  struct Planning {
    const Service& service;
    std::span<const Task* const> tasks;  // without the parked ones
    const SlotHomes& homes;
    const Surroundings& around;
    WallTime now;
  };

  void look_at_all();
  void look_later(const ServiceId& service, WallTime time);
  void note_service(const Service& service);
  void note_node(const Node& node, bool removed, WallTime now);
  void note_task(const Task& task, bool removed, WallTime now);
  void recount(const TaskId& id);
  std::optional<Operation> plan(const ServiceId& id, std::vector<const Task*> tasks, WallTime now);
  std::optional<Operation> carry_out(const Planning& planning, ServicePlan plan);
  // Of one node; no reports when no task of the service is due.
  ReportTasks orphans(const ServiceId& id, std::span<const Task* const> tasks, WallTime now);
  ChangeTasks forget_left_over(const ServiceId& id) const;
  void place(const Planning& planning, const ServicePlan& plan, ChangeTasks& change);
  void retry_pending(const ServiceId& id, size_t tasks, WallTime now);
  void remember_homes(const Service& service, const SlotHomes& homes);

  const Store& store_;
  Rng& rng_;
  const SummarizeContainer summarize_;
  const FindUnreserved unreserved_;
  const FindUnappliedLog unapplied_log_;
  bool leading_ = false;
  Scheduler scheduler_;
  TaskLoads loads_{scheduler_};
  StartPace pace_{store_, loads_};
  Absences absences_;
  std::unordered_map<ServiceId, std::shared_ptr<const Service>> services_;
  std::set<ServiceId> dirty_;
  ServiceId last_planned_;
  bool unfinished_ = false;      // The last slice ended before all services had their turn.
  std::set<ServiceId> waiting_;  // These have pending tasks.
  size_t in_flight_ = 0;         // the tasks in proposed_
  std::map<ServiceId, std::vector<TaskId>> proposed_;  // and the tasks they place or stop
  std::set<std::pair<WallTime, ServiceId>> later_;
  std::unordered_map<ServiceId, WallTime> later_by_service_;
  std::map<ServiceId, std::vector<HealthWarning>> warnings_;
  UnknownPolicyNames unknown_names_;
  // The newest home of each slot, by the service's name. It stands in for the slot records while a
  // manager is too old for them.
  std::map<std::string, std::map<uint32_t, NodeId>> last_homes_;
};

}  // namespace shoal::manager
