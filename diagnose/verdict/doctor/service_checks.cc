#include "diagnose/verdict/doctor/service_checks.h"

#include "diagnose/verdict/doctor/wording.h"
#include "diagnose/verdict/workloads/projects.h"
#include "model/project_services.h"
#include "model/released_sentences.h"
#include "model/restart_loop.h"
#include "model/services.h"
#include "model/task_conditions.h"
#include "model/wire/service_wire.h"

namespace shoal::diagnose::doctor {
namespace {

using control::ListedTask;
using manager::TaskState;

// A task normally leaves each state on its way to running within this time.
constexpr Duration kTaskStepTime = std::chrono::seconds(30);
// An update also pulls new images and waits for old tasks to stop.
constexpr Duration kUpdateStepTime = std::chrono::minutes(5);
// A stopped task's successor gets its port or its memory within this time.
constexpr Duration kHandoverTime = std::chrono::seconds(10);
// A restart delay this long is a schedule, which is the usual way to run periodic work in Swarm.
constexpr Duration kScheduleDelay = std::chrono::minutes(1);
constexpr Duration kRecentCrash = std::chrono::minutes(5);
constexpr size_t kMaxReasons = 3;

using SlotTasks = std::vector<const ListedTask*>;  // the newest first

TaskState state_of(const ListedTask& task) {
  return static_cast<TaskState>(task.task().status().state());
}
TaskState desired_of(const ListedTask& task) {
  return static_cast<TaskState>(task.task().desired());
}
bool is_wanted(const ListedTask& task) { return desired_of(task) <= TaskState::kComplete; }
bool has_failed(const ListedTask& task) {
  return state_of(task) == TaskState::kFailed || state_of(task) == TaskState::kRejected;
}
bool is_live(const ListedTask* task) {
  return is_wanted(*task) && state_of(*task) <= TaskState::kRunning;
}
bool is_up(const ListedTask* task) {
  return is_wanted(*task) && state_of(*task) == TaskState::kRunning &&
         task->task().status().exit_code() != manager::kStoppingExitCode;
}

Duration run_time(const ListedTask& task) {
  const services::TaskStatus& status = task.task().status();
  return Duration(status.running_at() == 0 ? 0 : status.at() - status.running_at());
}

std::string duration_text(Duration time) {
  return seconds_text(std::chrono::duration_cast<std::chrono::seconds>(time).count());
}

std::string on_node(const ListedTask& task) {
  return task.node().empty() ? "" : " on " + task.node();
}

// The slots that share one finding.
struct SlotGroup {
  size_t count = 0;
  FindingText text;
  const ListedTask* ended = nullptr;  // Its log explains the finding.

  void add(const std::string& node, const std::string& reason) {
    ++count;
    if (!node.empty()) add_once(text.nodes, node);
    if (text.evidence.size() < kMaxReasons) add_once(text.evidence, reason);
  }
  void refer_to_log(Finding& finding) const {
    if (ended == nullptr) return;
    finding.set_log_node_id(ended->task().node_id());
    finding.set_log_container(ended->task().status().container());
  }
  FindingText worded(std::string summary, std::string remedy) const {
    return as_sentences({std::move(summary), std::move(remedy), text.evidence, text.nodes});
  }
};

class ServiceJudge {
 public:
  ServiceJudge(const control::ServiceState& state, SlotTasks tasks, WallTime now)
      : state_(state), service_(state.service()), tasks_(std::move(tasks)), now_(now) {
    std::ranges::sort(tasks_, std::greater(),
                      [](const ListedTask* task) { return task->task().created_at(); });
    changing_ = std::ranges::any_of(tasks_, [this](const ListedTask* task) {
      if (state_of(*task) == TaskState::kShutdown) {
        return now_ - WallTime{task->task().status().at()} < kHandoverTime;
      }
      return !is_wanted(*task) && state_of(*task) > TaskState::kPending &&
             state_of(*task) <= TaskState::kRunning;
    });
  }

  ServiceVerdict judge() && {
    std::map<std::pair<uint32_t, std::string>, SlotTasks> slots;
    for (const ListedTask* task : tasks_) {
      const uint32_t slot = task->task().slot();
      slots[{slot, slot == 0 ? task->task().node_id() : ""}].push_back(task);
    }
    for (const auto& [key, slot] : slots) examine(slot);
    const services::UpdateStatus& update = service_.update();
    const bool paused = update.state() == services::UpdateStatus::PAUSED ||
                        update.state() == services::UpdateStatus::ROLLBACK_PAUSED;
    if (paused && state_.current() < state_.wanted()) {
      failing_.text.evidence.push_back("Its update is paused: " + update.message());
    }
    report_failures();
    report_exits();
    report_waits();
    report_unhealthy();
    for (Finding& finding : out_.findings) {
      finding.add_services(service_.spec().name());
      workloads::advise_project(service_, finding);
    }
    return std::move(out_);
  }

 private:
  const services::Restart& policy() const { return service_.spec().task().restart(); }
  bool is_job() const { return service_.spec().mode() >= services::REPLICATED_JOB; }
  bool is_short() const {
    return (is_job() ? state_.completed() : state_.running()) < state_.wanted();
  }
  // The service is set up to run to completion, once or periodically.
  bool is_meant_to_exit() const {
    return service_.spec().ports().empty() && (policy().condition() == services::Restart::NONE ||
                                               Duration(policy().delay()) >= kScheduleDelay);
  }
  std::string reference() const { return reference_to(service_.spec().name(), service_.id()); }
  std::string subject() const { return "service \"" + service_.spec().name() + "\""; }
  std::string list_tasks() const { return "`shoal service ps --no-trunc " + reference() + "`"; }
  std::string progress() const {
    return " (" + std::to_string(state_.running()) + " of " + std::to_string(state_.wanted()) +
           " running)";
  }

  // Returns the slot's latest tasks that ended by themselves, without one that was stopped between.
  SlotTasks latest_exits(const SlotTasks& slot) const {
    SlotTasks exits;
    for (const ListedTask* task : slot) {
      if (state_of(*task) <= TaskState::kRunning) continue;
      const bool exited =
          has_failed(*task) || (state_of(*task) == TaskState::kComplete && !is_job());
      if (!exited || task->task().revision() != service_.revision() ||
          desired_of(*task) == TaskState::kRemove) {
        break;
      }
      exits.push_back(task);
    }
    return exits;
  }

  bool is_between_exits(const ListedTask& running, const SlotTasks& exits, size_t history) const {
    const services::Task& task = running.task();
    const Duration uptime = now_ - WallTime{task.status().running_at()};
    if (task.revision() != service_.revision()) return false;
    if (history < 2) {  // The cluster's task history limit may be that low.
      return is_restart_loop(task.attempt(), Duration(task.created_at() - service_.updated_at()),
                             uptime);
    }
    // A task that runs has overcome whatever kept the one before it from starting.
    if (exits.empty() || exits.front()->task().status().running_at() == 0) return false;
    std::vector<Duration> runs;
    for (const ListedTask* exit : exits) runs.push_back(run_time(*exit));
    return is_restart_loop(runs, uptime);
  }

  void examine(const SlotTasks& slot) {
    const SlotTasks exits = latest_exits(slot);
    const auto running = std::ranges::find_if(slot, is_up);
    const auto live = std::ranges::find_if(slot, is_live);
    if (live != slot.end() && is_unschedulable(**live)) {
      note_unschedulable((*live)->task().status());
    } else if (running == slot.end() && is_short()) {
      // After an exit, the next task is expected to wait for a while.
      if (live != slot.end() && (exits.empty() || is_stuck(**live))) note_wait(**live);
      if (live == slot.end() && exits.empty()) note_empty(*slot.front());
    }
    if (running == slot.end()) {
      if (is_short() && !exits.empty()) note_exits(exits, live != slot.end());
      return;
    }
    if (manager::wire::reason_of((*running)->task().status()) == manager::TaskReason::kUnhealthy) {
      unhealthy_.add((*running)->node(), "A task" + on_node(**running) + " keeps running");
    }
    if (!is_between_exits(**running, exits, slot.size() - 1)) {
      if (exits.size() == 1) note_first_crash(*exits.front());
      return;
    }
    if (exits.empty()) {
      failing_.add((*running)->node(), "A task" + on_node(**running) + " has been restarted " +
                                           counted((*running)->task().attempt(), "time"));
    } else if (has_failed(*exits.front()) || !is_meant_to_exit()) {
      note_exits(exits, true);
    } else {
      return;
    }
    out_.looping_tasks.push_back((*running)->task().id());
  }

  // An update watches a task only for its monitor period, and one crash is no restart loop yet.
  void note_first_crash(const ListedTask& listed) {
    const services::Task& task = listed.task();
    const WallTime ended{task.status().at()};
    if (!has_failed(listed) || task.status().running_at() == 0 || task.attempt() != 0 ||
        task.created_at() < service_.updated_at() || run_time(listed) >= kStableRun ||
        now_ - ended >= kRecentCrash) {
      return;
    }
    crashed_.add(listed.node(), "A task" + on_node(listed) + " failed after " +
                                    duration_text(run_time(listed)) + ": " +
                                    task.status().message());
    if (crashed_.count == 1) crashed_.ended = &listed;
  }

  void note_exits(const SlotTasks& exits, bool replaced) {
    const ListedTask& last = *exits.front();
    std::string reason = "A task" + on_node(last);
    if (has_failed(last)) {
      reason += (state_of(last) == TaskState::kRejected ? " was rejected: " : " failed: ") +
                last.task().status().message();
    } else {
      reason += " exited with code 0";
    }
    SlotGroup& group = has_failed(last) ? failing_ : exiting_;
    group.add(last.node(), reason);
    if (group.count > 1) return;
    group.ended = &last;
    if (exits.size() > 1 && last.task().status().running_at() != 0) {
      group.text.evidence.push_back("The last " + std::to_string(exits.size()) +
                                    " tasks of its slot have ended, the latest after " +
                                    duration_text(run_time(last)));
    }
    if (!replaced && has_given_up(last)) {
      group.text.evidence.emplace_back("The restart policy does not replace it");
    } else if (Duration(policy().delay()) >= kScheduleDelay) {
      group.text.evidence.push_back("Each restart waits for the restart delay of " +
                                    duration_text(Duration(policy().delay())));
    }
  }

  bool has_given_up(const ListedTask& last) const {
    const manager::TaskReason reason = manager::wire::reason_of(last.task().status());
    if (reason == manager::TaskReason::kGivenUp) return false;  // It used no restart attempt.
    const bool resumes = service_.spec().labels().contains(manager::kResumeLabel);
    if (resumes && manager::was_interrupted(state_of(last), reason)) return false;
    if (policy().condition() == services::Restart::NONE) {
      return !resumes || !manager::is_resumed(state_of(last), reason, last.task().attempt());
    }
    if (policy().condition() == services::Restart::ON_FAILURE &&
        state_of(last) == TaskState::kComplete) {
      return true;
    }
    return policy().most_attempts() != 0 && policy().window() == 0 &&
           last.task().attempt() >= policy().most_attempts();
  }

  bool is_unschedulable(const ListedTask& task) const {
    // A ready task is not due to start yet.
    if (state_of(task) != TaskState::kPending || task.task().status().message().empty() ||
        desired_of(task) == TaskState::kReady) {
      return false;
    }
    // The task may wait for the port or the memory of one that is still stopping.
    return !changing_ || now_ - WallTime{task.task().created_at()} >= kTaskStepTime;
  }

  // Only the leader knows how a slot gets back to its data, so its remedy becomes the finding's.
  void note_unschedulable(const services::TaskStatus& status) {
    const manager::TaskReason reason = manager::wire::reason_of(status);
    const bool awaits_data =
        reason == manager::TaskReason::kSlotWaits || reason == manager::TaskReason::kHomeHung;
    const auto [cause, remedy] = manager::split_remedy(status.message());
    const bool takes_remedy = awaits_data && !remedy.empty() && data_remedy_.empty();
    if (takes_remedy) data_remedy_ = "The task needs the node that has its data: " + remedy;
    unschedulable_.add("", "The scheduler says: " + (takes_remedy ? cause : status.message()));
  }

  // Returns the ID or the hostname of the only node that the constraints allow, or "".
  std::string required_node() const {
    for (std::string constraint : service_.spec().task().placement().constraints()) {
      std::erase(constraint, ' ');
      for (const std::string_view prefix : {"node.id==", "node.hostname=="}) {
        if (constraint.starts_with(prefix)) return constraint.substr(prefix.size());
      }
    }
    return "";
  }

  std::string unschedulable_remedy() const {
    if (!data_remedy_.empty()) return data_remedy_;
    const std::string node = required_node();
    if (node.empty()) {
      return "Add a node that meets the requirement, or change the service's constraints, "
             "reservations or replicas";
    }
    return "A constraint allows only one node. If that node is down, bring it back. If it is "
           "drained or paused, run `shoal node activate " +
           reference_to(node, "NODE") +
           "`. Otherwise change the service's reservations, replicas or constraints. On another "
           "node, a task starts without its local data";
  }

  Duration waited(const ListedTask& task) const {
    return now_ - WallTime{std::max(task.task().status().at(), task.task().created_at())};
  }
  bool is_overdue(const ListedTask& task) const {
    const services::UpdateStatus::State update = service_.update().state();
    const bool updating = update == services::UpdateStatus::UPDATING ||
                          update == services::UpdateStatus::ROLLING_BACK;
    return waited(task) >= (updating ? kUpdateStepTime : kTaskStepTime);
  }
  bool is_stuck(const ListedTask& task) const {
    return desired_of(task) != TaskState::kReady && is_overdue(task);
  }

  std::string awaited_by(const ListedTask& task) const {
    if (desired_of(task) == TaskState::kReady) {
      return "the previous task to stop, or for the restart delay of " +
             duration_text(Duration(policy().delay()));
    }
    if (state_of(task) <= TaskState::kPending) return "a node";
    if (state_of(task) <= TaskState::kAssigned) return "its node to accept it";
    if (state_of(task) <= TaskState::kPreparing) return "its image, volumes or networks";
    if (state_of(task) == TaskState::kReady) return "its node to start it";
    if (state_of(task) == TaskState::kRunning) return "its container to stop";
    return "its container to start and to pass its health check, if it has one";
  }

  void note_wait(const ListedTask& task) {
    const std::string& message = task.task().status().message();
    std::string reason = "A task" + on_node(task) + " waits for " + awaited_by(task);
    if (!message.empty()) reason += " (" + message + ")";
    (is_overdue(task) ? overdue_ : waiting_).add(task.node(), reason);
  }

  // The slot's last task was stopped or lost with its node.
  void note_empty(const ListedTask& last) {
    if (service_.spec().mode() != services::REPLICATED || desired_of(last) == TaskState::kRemove ||
        last.task().revision() != service_.revision() || !has_given_up(last) || changing_) {
      return;
    }
    abandoned_ = true;
    overdue_.add("", "A task" + on_node(last) +
                         " was shut down, and the restart policy does not replace it");
  }

  // Gives the latest finding its remedy for a deployed project.
  void in_compose_file(std::string preface, std::string change) {
    out_.findings.back().set_compose_preface(std::move(preface));
    out_.findings.back().set_compose_change(std::move(change));
  }

  void report_failures() {
    const auto make =
        state_.running() == 0 && !service_.has_schedule() ? error_finding : warning_finding;
    if (!failing_.text.evidence.empty()) {
      out_.findings.push_back(
          make(Code::kTaskFailing,
               failing_.worded("Tasks of " + subject() + " fail" + progress(),
                               "See " + list_tasks() + " and `shoal service logs " + reference() +
                                   "`, and then correct the service with `shoal service update`")));
      in_compose_file("See " + list_tasks() + " and `shoal service logs " + reference() +
                          "`. If a setting is the cause, ",
                      "correct that setting");
      failing_.refer_to_log(out_.findings.back());
    }
    if (failing_.text.evidence.empty() && crashed_.count != 0) {
      out_.findings.push_back(note_finding(
          Code::kTaskFailing,
          crashed_.worded("A task of " + subject() + " has crashed since the service's last change",
                          "Its replacement runs. See `shoal service logs " + reference() + "`")));
      crashed_.refer_to_log(out_.findings.back());
    }
    if (unschedulable_.count == 0) return;
    out_.findings.push_back(make(
        Code::kTaskUnschedulable,
        unschedulable_.worded("No node can run " + counted(unschedulable_.count, "task") + " of " +
                                  subject() + progress(),
                              unschedulable_remedy() + "; " + list_tasks() + " lists the tasks")));
    if (!data_remedy_.empty() || !required_node().empty()) return;
    in_compose_file("Add a node that meets the requirement, or ",
                    "change `placement`, `resources.reservations` or `replicas` under `deploy`");
  }

  void report_exits() {
    if (exiting_.count == 0) return;
    const auto serious = state_.running() == 0 ? error_finding : warning_finding;
    const auto make = is_meant_to_exit() ? note_finding : serious;
    out_.findings.push_back(make(
        Code::kTaskExiting,
        exiting_.worded("Tasks of " + subject() + " exit with code 0" + progress(),
                        "If the command is a server, keep it in the foreground; `shoal service "
                        "logs " +
                            reference() +
                            "` shows its output. Work that ends belongs in a service with "
                            "--mode replicated-job")));
    if (policy().condition() != services::Restart::NONE) {
      in_compose_file("Read `shoal service logs " + reference() + "`, and ",
                      "keep a server in the foreground with `command`, or set `restart: \"no\"` "
                      "for work that ends");
    } else {
      in_compose_file("Read `shoal service logs " + reference() + "`. If it is a server, ",
                      "keep it in the foreground with `command`");
    }
    if (!is_meant_to_exit()) exiting_.refer_to_log(out_.findings.back());
  }

  void report_waits() {
    const bool overdue = overdue_.count > 0;
    // A job that runs its tasks one after another is not waiting.
    if (!overdue && waiting_.count == 0) {
      if (!is_short() || is_job() || !out_.findings.empty()) return;
      waiting_.add("", "The managers have not created its next task yet");
    }
    const SlotGroup& group = overdue ? overdue_ : waiting_;
    std::string remedy = "See " + list_tasks();
    if (abandoned_) {
      remedy += ". `shoal service update --force " + reference() + "` replaces all tasks";
    } else if (overdue) {
      remedy += " and `shoal service logs " + reference() + "`, and `shoal status` on the node";
    }
    const auto make = overdue ? warning_finding : note_finding;
    out_.findings.push_back(
        make(Code::kTaskWaiting,
             group.worded("Tasks of " + subject() +
                              (overdue ? " do not start" : " have yet to start") + progress(),
                          std::move(remedy))));
  }

  void report_unhealthy() {
    if (unhealthy_.count == 0) return;
    out_.findings.push_back(
        warning_finding(Code::kContainerUnhealthy,
                        unhealthy_.worded("Tasks of " + subject() + " fail their health check",
                                          "Read `shoal service logs " + reference() + "`")));
  }

  const control::ServiceState& state_;
  const services::Service& service_;
  SlotTasks tasks_;
  WallTime now_;
  bool changing_ = false;    // A task is stopping, or has just stopped.
  bool abandoned_ = false;   // The restart policy leaves a slot empty.
  std::string data_remedy_;  // for the first task that waits for the node with its data
  SlotGroup failing_;
  SlotGroup crashed_;
  SlotGroup exiting_;
  SlotGroup unschedulable_;
  SlotGroup waiting_;
  SlotGroup overdue_;
  SlotGroup unhealthy_;
  ServiceVerdict out_;
};

}  // namespace

std::map<std::string, ServiceVerdict> judge_each_service(
    const control::ListServicesResponse& services, const control::ListTasksResponse& tasks,
    WallTime now) {
  std::map<std::string, SlotTasks> by_service;
  for (const ListedTask& task : tasks.tasks()) {
    by_service[task.task().service_id()].push_back(&task);
  }
  std::map<std::string, ServiceVerdict> verdicts;
  for (const control::ServiceState& state : services.services()) {
    const std::string& id = state.service().id();
    verdicts[id] = ServiceJudge(state, std::move(by_service[id]), now).judge();
  }
  return verdicts;
}

Findings judge_services(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks, WallTime now) {
  std::map<std::string, ServiceVerdict> verdicts = judge_each_service(services, tasks, now);
  Findings findings;
  for (const control::ServiceState& state : services.services()) {
    const Findings& own = verdicts[state.service().id()].findings;
    findings.insert(findings.end(), own.begin(), own.end());
  }
  return findings;
}

}  // namespace shoal::diagnose::doctor
