#include "cli/client/maintenance/drain_progress.h"

#include <algorithm>

#include "model/project_services.h"
#include "model/services.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli {
namespace {

enum class DrainStage { kMoving, kDone, kUnplaced, kFailing };

struct DrainStep {
  DrainStage stage = DrainStage::kMoving;
  std::string text;
};

std::string task_state(const std::string& task, const std::string& state,
                       const std::string& detail) {
  return "task " + task + " is " + state + " (" + detail + ")";
}

Error still_runs(const std::string& task, const std::string& service, const std::string& host,
                 const DrainStep& step) {
  return conflict("task " + task + " still runs on node " + host +
                  ", because its replacement is not running (" + step.text +
                  "); to stop it anyway, run `shoal service update --detach " +
                  "--update-order stop-first " + service + "`");
}

Error lacks_task(const std::string& task, const std::string& service, const DrainStep& step) {
  const std::string problem =
      step.stage == DrainStage::kFailing
          ? "the replacement of task " + task + " keeps failing (" + step.text + ")"
          : task_state(task, "not running", step.text);
  return conflict(problem + ": check it with `shoal service ps " + service + "`");
}

// `old` is null if the task has ended. `successors` is absent if the task gets none.
DrainStep drain_step(const services::Task* old, const std::optional<Successors>& successors,
                     bool recovered) {
  const bool stopping = old != nullptr && !should_run(*old);
  if (!successors) {
    return old != nullptr ? DrainStep{DrainStage::kMoving, "stopping"}
                          : DrainStep{DrainStage::kDone, "stopped"};
  }
  if (successors->newest == nullptr) {
    if (old != nullptr) return {DrainStage::kMoving, stopping ? "stopping" : "waiting"};
    return {DrainStage::kUnplaced, "no replacement was created"};
  }
  const auto state = static_cast<manager::TaskState>(successors->newest->task().status().state());
  const bool arrived = successors->serve() || state == manager::TaskState::kComplete;
  const std::string text = successors->state_text();
  if (stopping) return {DrainStage::kMoving, "stopping, new task " + text};
  if (successors->failed != nullptr && !recovered && state != manager::TaskState::kComplete) {
    return {DrainStage::kFailing, successors->failure_text() + (arrived ? "; now " + text : "")};
  }
  if (arrived) return {old == nullptr ? DrainStage::kDone : DrainStage::kMoving, text};
  if (successors->are_pending()) return {DrainStage::kUnplaced, text};
  return {DrainStage::kMoving, text};
}

const services::Task* live_task(const std::vector<control::ListedTask>& slot,
                                const std::string& id) {
  for (const control::ListedTask& listed : slot) {
    if (listed.task().id() == id && !has_ended(listed.task())) return &listed.task();
  }
  return nullptr;
}

// Returns false for a task of a global service, and for a replica that was removed.
bool gets_successor(const SlotId& id, const std::vector<control::ListedTask>& slot) {
  const auto removed = static_cast<uint32_t>(manager::TaskState::kRemove);
  return id.second != 0 && std::ranges::any_of(slot, [&](const control::ListedTask& listed) {
           return listed.task().desired() != removed;
         });
}

}  // namespace

// An ended task counts until a later task of its slot has run, so that a second `drain --wait`
// continues where the first one was interrupted. It also counts while that task reports a problem.
void DrainProgress::note_leaving(const std::string& node_id, const SlotTasks& slots) {
  const auto shutdown = static_cast<uint32_t>(manager::TaskState::kShutdown);
  for (const auto& [id, tasks] : slots) {
    bool replaced = id.second == 0;
    for (auto listed = tasks.rbegin(); listed != tasks.rend(); ++listed) {
      const services::Task& task = listed->task();
      const bool evicted = task.status().state() == shutdown && !replaced;
      const bool here = task.node_id() == node_id;
      if (here && (!has_ended(task) || evicted)) {
        const std::string slot = id.second == 0 ? "" : "." + std::to_string(id.second);
        leaving_.try_emplace({listed->service() + slot, task.id()},
                             Leaving{id, listed->service(), task.created_at()});
      }
      const bool has_problem = should_run(task) && !task.status().message().empty();
      replaced = replaced || here || (task.status().running_at() != 0 && !has_problem);
    }
  }
}

bool DrainProgress::has_settled(size_t moving, size_t failing, size_t done, Instant now) {
  if (moving > 0) stuck_since_.reset();
  if (moving > 0 || done == leaving_.size()) return moving == 0;
  if (!stuck_since_) stuck_since_ = now;
  return now - *stuck_since_ >= (failing > 0 ? kDrainFailureTime : kDrainSettleTime);
}

bool DrainProgress::has_recovered(const Successors& successors, Instant now) {
  if (!successors.serve()) return false;
  const Instant since =
      serving_since_.try_emplace(successors.newest->task().id(), now).first->second;
  return now - since >= kDrainRecoveryTime;
}

std::set<std::string> DrainProgress::services() const {
  std::set<std::string> out;
  for (const auto& [key, leaving] : leaving_) out.insert(leaving.slot.first);
  return out;
}

HandoverReport DrainProgress::look(const common::Node& node, const SlotTasks& slots, Instant now) {
  note_leaving(node.id(), slots);
  const std::string& host = node.description().hostname();
  const bool down = node.status().state() == common::NODE_STATE_DOWN;
  const std::vector<control::ListedTask> no_tasks;
  std::map<DrainStage, size_t> counts;
  std::vector<HandoverLine> handovers;
  HandoverReport end;
  ErrorList errors;
  ErrorList outages;
  std::set<std::pair<std::string, bool>> blamed;
  bool unconfirmed = false;
  for (const auto& [key, leaving] : leaving_) {
    const auto& [name, task_id] = key;
    const auto found = slots.find(leaving.slot);
    const std::vector<control::ListedTask>& slot = found == slots.end() ? no_tasks : found->second;
    const services::Task* old = live_task(slot, task_id);
    if (down && old != nullptr) {
      unconfirmed = true;
      old = nullptr;
    }
    std::optional<Successors> successors;
    if (gets_successor(leaving.slot, slot)) successors = find_successors(slot, leaving.created_at);
    // Such a task may still get a successor for as long as it runs.
    const bool has_none = successors && successors->newest == nullptr && old == nullptr;
    if (has_none && unreplaced_.contains(leaving.slot.first)) successors.reset();
    const DrainStep step =
        drain_step(old, successors, successors && has_recovered(*successors, now));
    ++counts[step.stage];
    handovers.push_back({name + ": " + step.text, step.stage == DrainStage::kDone});
    if (step.stage == DrainStage::kDone && successors) {
      // The message of a running task says that its data stayed behind.
      const std::string& message = successors->newest->task().status().message();
      if (successors->serve() && !message.empty()) {
        end.warnings.push_back(task_state(name, step.text, message));
      }
    }
    if (step.stage == DrainStage::kMoving || step.stage == DrainStage::kDone) continue;
    // The tasks of one service share their remedy.
    if (!blamed.emplace(leaving.service, old != nullptr).second) continue;
    if (old != nullptr) {
      errors.add(still_runs(name, leaving.service, host, step));
    } else if (allows_outage_) {
      end.warnings.push_back(lacks_task(name, leaving.service, step).message);
    } else {
      outages.add(lacks_task(name, leaving.service, step));
    }
  }

  if (!outages.empty()) errors.add(outage_error(outages.join()));
  end.lines.push_back("overall progress: " + std::to_string(counts[DrainStage::kDone]) +
                      " out of " + std::to_string(leaving_.size()) + " tasks");
  add_handover_lines(handovers, end.lines);
  const size_t done = counts[DrainStage::kDone];
  if (!has_settled(counts[DrainStage::kMoving], counts[DrainStage::kFailing], done, now)) {
    settled_since_.reset();
    return {std::move(end.lines), false, {}, {}};
  }
  if (!settled_since_) settled_since_ = now;
  const Duration left = monitor_ - (now - *settled_since_);
  if (errors.empty() && done > 0 && left > Duration()) {
    end.lines.push_back(verification_line(left));
    return {std::move(end.lines), false, {}, {}};
  }
  end.done = true;
  if (unconfirmed) {
    end.warnings.push_back("node " + host + " is down, and has not confirmed that its tasks ended");
  }
  if (!errors.empty()) end.error = errors.join();
  return end;
}

bool may_stay_unreplaced(const services::Service& service) {
  const services::ServiceSpec& spec = service.spec();
  return service.stopped() || settings::is_job(spec) ||
         (spec.task().restart().condition() == services::Restart::NONE &&
          !spec.labels().contains(manager::kResumeLabel));
}

Error outage_error(const Error& cause) {
  return conflict(cause.message + "; the node stays drained, and --allow-outage accepts this");
}

std::string quorum_warning(const common::Node& node, const control::ListNodesResponse& all) {
  if (node.manager().raft_id() == 0) return "";
  size_t managers = 0;
  size_t remaining = 0;
  for (const common::Node& other : all.nodes()) {
    if (other.manager().raft_id() == 0) continue;
    ++managers;
    if (other.id() != node.id() && other.manager().reachable()) ++remaining;
  }
  const size_t needed = managers / 2 + 1;
  if (remaining >= needed) return "";
  return "without node " + node.description().hostname() + " the managers have no quorum (" +
         std::to_string(remaining) + " of " + std::to_string(managers) + " reachable, " +
         std::to_string(needed) +
         " needed): while it is off, tasks keep running, but failed tasks are not replaced and " +
         "the cluster cannot be changed";
}

}  // namespace shoal::cli
