#include "cli/deploy/plan/watch.h"

#include <algorithm>

#include "api/view/service_view.h"
#include "base/types/format.h"
#include "model/project_services.h"
#include "model/restart_loop.h"
#include "model/services.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_spec.h"
#include "model/task_conditions.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::deploy {
namespace {

using control::ListedTask;
using manager::TaskState;
using services::Restart;
using services::UpdateStatus;
using namespace std::chrono_literals;

constexpr size_t kMaxFailures = 3;
// A service may fail for this long, however short its restart delay. The second time applies if a
// dependency may still be starting.
constexpr Duration kFailingTime = 10s;
constexpr Duration kExpectedFailingTime = 1min;
// A slower crash loop gets a warning, because the command cannot wait for its next crash.
constexpr Duration kMaxProvingTime = 90s;
// A task may first have to get a large image.
constexpr Duration kTaskTimeout = 10min;
constexpr Duration kJobTimeout = 1h;
// A task that waits for another one to stop also gets that task's grace period.
constexpr Duration kPendingTimeout = 30s;
// A state that passes sooner is not worth a line of progress.
constexpr Duration kDetailDelay = 2s;

TaskState state_of(const ListedTask& task) {
  return static_cast<TaskState>(task.task().status().state());
}

bool has_ended(const ListedTask& task) { return state_of(task) > TaskState::kRunning; }

manager::TaskReason reason_of(const ListedTask& task) {
  return manager::wire::reason_of(task.task().status());
}

// The task has never been healthy, and its node leaves it running.
bool is_recovering(const ListedTask& task) {
  return state_of(task) == TaskState::kStarting &&
         manager::runs_unhealthy(state_of(task), reason_of(task));
}

Duration run_time(const ListedTask& task) {
  const services::TaskStatus& status = task.task().status();
  return Duration(status.running_at() == 0 ? 0 : status.at() - status.running_at());
}

std::pair<uint32_t, std::string> slot_of(const ListedTask& each) {
  const services::Task& task = each.task();
  return {task.slot(), task.slot() == 0 ? task.node_id() : ""};
}

bool restarts_always(const services::Service& service) {
  return !settings::is_job(service.spec()) &&
         service.spec().task().restart().condition() == Restart::ANY;
}

// Returns the newest task of each slot, if it has the present revision. A spec that returns has its
// old revision again, so an older task may belong to an earlier deployment.
std::vector<const ListedTask*> newest_tasks(const Observation& seen) {
  std::map<std::pair<uint32_t, std::string>, const ListedTask*> by_slot;
  for (const ListedTask& each : seen.tasks) {
    const services::Task& task = each.task();
    if (static_cast<TaskState>(task.desired()) == TaskState::kRemove) continue;
    const ListedTask*& newest = by_slot[slot_of(each)];
    if (newest == nullptr || newest->task().created_at() <= task.created_at()) newest = &each;
  }
  std::vector<const ListedTask*> tasks;
  for (const auto& [slot, task] : by_slot) {
    if (task->task().revision() == seen.state.service().revision()) tasks.push_back(task);
  }
  return tasks;
}

uint32_t count_finished(const Observation& seen) {
  if (settings::is_job(seen.state.service().spec())) return seen.state.completed();
  if (restarts_always(seen.state.service())) return 0;
  const auto is_complete = [](const auto* task) { return state_of(*task) == TaskState::kComplete; };
  return static_cast<uint32_t>(std::ranges::count_if(newest_tasks(seen), is_complete));
}

uint32_t count_good(const Observation& seen) {
  if (settings::is_job(seen.state.service().spec())) return count_finished(seen);
  // The tasks are read after the counts, so one that has just finished must not count twice.
  const auto running = std::ranges::count(seen.tasks, TaskState::kRunning, state_of);
  return count_finished(seen) + std::min(seen.state.current(), static_cast<uint32_t>(running));
}

bool is_rollback(UpdateStatus::State state) {
  return state == UpdateStatus::ROLLING_BACK || state == UpdateStatus::ROLLED_BACK ||
         state == UpdateStatus::ROLLBACK_PAUSED;
}

Duration grace_period(const services::ServiceSpec& spec) {
  const Result<containers::ContainerSpec> container = settings::container_of(spec.task());
  return std::chrono::seconds(container && container->has_stop_timeout() ? container->stop_timeout()
                                                                         : 10);
}

// Returns how long one replica may take.
Duration derived_timeout(const services::ServiceSpec& spec) {
  if (settings::is_job(spec)) return kJobTimeout;
  Duration time =
      kTaskTimeout + grace_period(spec) + Duration(spec.update().delay() + spec.update().monitor());
  if (const auto container = settings::container_of(spec.task())) {
    constexpr int64_t kMaxCountedChecks = 1000;
    const containers::Health& health = container->health();
    const Duration check =
        std::min<Duration>(Duration(health.interval()) + Duration(health.timeout()), kJobTimeout);
    time += Duration(health.start_period()) +
            check * std::clamp<int64_t>(health.retries(), 3, kMaxCountedChecks);
  }
  return time;
}

std::string describe_success(const Observation& seen) {
  if (seen.state.wanted() == 0) return "has no replicas";
  if (count_finished(seen) >= seen.state.wanted()) return "completed";
  std::set<std::string> nodes;
  for (const ListedTask& task : seen.tasks) {
    const bool wanted = static_cast<TaskState>(task.task().desired()) <= TaskState::kRunning;
    if (wanted && state_of(task) == TaskState::kRunning) nodes.insert(task.node());
  }
  return "running on " + shortened({nodes.begin(), nodes.end()});
}

std::string describe_wait(const ListedTask& task, bool is_job) {
  switch (state_of(task)) {
    case TaskState::kPending:
      return task.task().status().message();
    case TaskState::kPreparing:
      return "getting the image on " + task.node();
    case TaskState::kStarting:
      if (reason_of(task) == manager::TaskReason::kStorageInUse) {
        return task.node() + ": " + task.task().status().message();
      }
      return is_job ? "" : "waiting for the health check on " + task.node();
    default:
      return "";
  }
}

Watch::Verdict describe_schedule(const Observation& seen) {
  const services::Service& service = seen.state.service();
  Watch::Verdict verdict{Watch::State::kDone, "next run " + next_run_text(service), {}};
  if (seen.state.given_up() != 0) {
    verdict.warning =
        "failed in its last run; see `shoal service logs " + service.spec().name() + "`";
  }
  return verdict;
}

// Returns a task that has ended without success, and that the restart policy does not replace.
const ListedTask* abandoned_task(const Observation& seen) {
  const Restart& policy = seen.state.service().spec().task().restart();
  if (count_good(seen) >= seen.state.wanted()) return nullptr;
  for (const ListedTask* task : newest_tasks(seen)) {
    const bool succeeded =
        state_of(*task) == TaskState::kComplete && !restarts_always(seen.state.service());
    const bool last_attempt =
        policy.most_attempts() != 0 && task->task().attempt() >= policy.most_attempts();
    const bool resumes = seen.state.service().spec().labels().contains(manager::kResumeLabel) &&
                         manager::was_interrupted(state_of(*task), reason_of(*task));
    if (resumes) continue;
    if (has_ended(*task) && !succeeded && (policy.condition() == Restart::NONE || last_attempt)) {
      return task;
    }
  }
  return nullptr;
}

}  // namespace

bool has_ended_replica(const Observation& seen) {
  return seen.state.running() < seen.state.wanted() &&
         (count_finished(seen) != 0 || abandoned_task(seen) != nullptr);
}

bool has_unfinished_update(const Observation& seen) {
  const UpdateStatus::State state = seen.state.service().update().state();
  return (state == UpdateStatus::PAUSED || state == UpdateStatus::ROLLBACK_PAUSED) &&
         (seen.state.service().stopped() || seen.state.current() < seen.state.wanted());
}

Watch::Watch(const Observation& before, Options options, Instant now)
    : options_(options),
      began_(now),
      was_rolled_back_(!options.sent && is_rollback(before.state.service().update().state())),
      advanced_at_(now),
      recovering_since_(now) {
  for (const ListedTask& task : before.tasks) {
    const bool stops = static_cast<TaskState>(task.task().desired()) > TaskState::kRunning;
    if (has_ended(task) || (options.started && stops)) ended_before_.insert(task.task().id());
    if (state_of(task) == TaskState::kRunning) ran_before_.insert(task.task().id());
  }
}

void Watch::note_tasks(const Observation& seen, Instant now) {
  std::map<std::string, Instant> pending;
  for (const ListedTask& task : seen.tasks) {
    const std::string& id = task.task().id();
    const TaskState state = state_of(task);
    if (state == TaskState::kPending)
      pending[id] = pending_since_.try_emplace(id, now).first->second;
    // A worker may end on purpose after each batch.
    const bool exited = state == TaskState::kComplete && restarts_always(seen.state.service()) &&
                        run_time(task) < kMinProvingRun;
    const bool failed = state == TaskState::kFailed || state == TaskState::kRejected;
    if ((!failed && !exited) || ended_before_.contains(id)) continue;
    if (failures_.insert_or_assign(id, task).second) complete_since_.reset();
  }
  pending_since_ = std::move(pending);
  if (std::ranges::none_of(seen.tasks, is_recovering)) recovering_since_ = now;
}

// After a rollback, the failure to explain is that of the revision which is gone.
const ListedTask* Watch::suspect(const Observation& seen) const {
  const services::Service& service = seen.state.service();
  const bool went_back = is_rollback(service.update().state()) && !was_rolled_back_;
  const auto found = std::ranges::max_element(failures_, {}, [&](const auto& each) {
    const services::Task& task = each.second.task();
    return std::pair((task.revision() == service.revision()) != went_back, task.created_at());
  });
  return found == failures_.end() ? nullptr : &found->second;
}

Watch::Verdict Watch::failed(const Observation& seen, std::string text) const {
  if (const ListedTask* const task = suspect(seen)) return {State::kFailed, std::move(text), *task};
  const services::Service& service = seen.state.service();
  const bool went_back = is_rollback(service.update().state()) && !was_rolled_back_;
  const auto rank = [&](const ListedTask& task) {
    return std::tuple((task.task().revision() == service.revision()) != went_back, has_ended(task),
                      task.task().created_at());
  };
  Verdict verdict{State::kFailed, std::move(text), {}};
  for (const ListedTask& task : seen.tasks) {
    const bool is_new =
        !ended_before_.contains(task.task().id()) && !ran_before_.contains(task.task().id());
    // The slot's next task may only be waiting for the restart delay.
    const bool explains = is_new || (!options_.sent && state_of(task) == TaskState::kFailed &&
                                     task.task().revision() == service.revision());
    if (explains && (!verdict.task || rank(*verdict.task) < rank(task))) verdict.task = task;
  }
  return verdict;
}

std::vector<const ListedTask*> Watch::crashes_until(const Observation& seen,
                                                    const ListedTask& task) const {
  std::map<int64_t, const ListedTask*, std::greater<>> history;
  const auto add = [&](const ListedTask& each) {
    const int64_t created = each.task().created_at();
    if (has_ended(each) && created <= task.task().created_at() && slot_of(each) == slot_of(task))
      history[created] = &each;
  };
  for (const auto& [id, each] : failures_) add(each);
  std::ranges::for_each(seen.tasks, add);
  std::vector<const ListedTask*> crashes;
  for (const auto& [created, each] : history) {
    if (state_of(*each) != TaskState::kFailed || run_time(*each) == Duration() ||
        run_time(*each) >= kStableRun ||
        each->task().revision() != seen.state.service().revision()) {
      break;
    }
    crashes.push_back(each);
  }
  return crashes;
}

bool Watch::keeps_failing(const Observation& seen, Instant now) const {
  // The managers end such an update themselves.
  const services::Service& service = seen.state.service();
  if (options_.expects_failures && service.update().state() == UpdateStatus::UPDATING) return false;
  if (now - began_ < (options_.expects_failures ? kExpectedFailingTime : kFailingTime))
    return false;
  if (failures_.size() >= std::max<size_t>(seen.state.wanted(), 1) * kMaxFailures) return true;
  // The deployment may have removed the cause since an earlier task started.
  return std::ranges::any_of(failures_, [&](const auto& each) {
    return !ran_before_.contains(each.first) &&
           crashes_until(seen, each.second).size() >= kMaxFailures;
  });
}

std::optional<Watch::Verdict> Watch::find_unproven(const Observation& seen,
                                                   Duration watched) const {
  const Duration limit = options_.timeout == Duration() ? kMaxProvingTime : options_.timeout;
  std::optional<Verdict> verdict;
  for (const ListedTask* task : newest_tasks(seen)) {
    if (state_of(*task) != TaskState::kRunning) continue;
    const std::vector<const ListedTask*> crashes = crashes_until(seen, *task);
    std::vector<Duration> runs(crashes.size());
    std::ranges::transform(crashes, runs.begin(), [](const auto* each) { return run_time(*each); });
    // During a deployment, a single crash is as suspicious as two.
    if (runs.size() == 1 && failures_.contains(crashes[0]->task().id())) runs.push_back(runs[0]);
    const Duration uptime =
        std::max(watched, seen.at - WallTime{task->task().status().running_at()});
    if (!is_restart_loop(runs, uptime)) continue;
    if (uptime < limit)
      return Verdict{
          State::kReady, describe_success(seen) + " (checking that it does not crash again)", {}};
    verdict = Verdict{State::kDone,
                      describe_success(seen),
                      {},
                      format("may be in a crash loop, because its last task on {} failed with {}",
                             crashes[0]->node(), crashes[0]->task().status().message())};
  }
  return verdict;
}

std::optional<Watch::Verdict> Watch::find_failure(const Observation& seen, bool complete,
                                                  bool failed_again, Instant now) const {
  const services::ServiceSpec& spec = seen.state.service().spec();
  const UpdateStatus::State update = seen.state.service().update().state();
  if (is_rollback(update) && !was_rolled_back_) {
    if (update == UpdateStatus::ROLLED_BACK) return failed(seen, "failed, and was rolled back");
    if (update == UpdateStatus::ROLLBACK_PAUSED)
      return failed(seen, "failed, and so did its rollback");
  } else if (complete) {
    // A quick restart may fall between two observations.
    if (failed_again && keeps_failing(seen, now)) return failed(seen, "keeps failing");
    return std::nullopt;
  } else if (update == UpdateStatus::PAUSED) {
    return failed(seen, "failed, and was not rolled back");
  } else if (failed_again && keeps_failing(seen, now)) {
    return failed(seen, "keeps failing");
  } else if (settings::is_job(spec)
                 ? seen.state.given_up() != 0
                 : update != UpdateStatus::UPDATING && abandoned_task(seen) != nullptr) {
    return failed(seen, "failed");
  }
  const bool given = options_.timeout != Duration();
  for (const ListedTask& task : seen.tasks) {
    // Such a task is never replaced, so it would not count as a failure.
    const Duration patience = options_.expects_failures ? kExpectedFailingTime : kFailingTime;
    if (is_recovering(task) && !settings::is_job(spec) && now - recovering_since_ > patience) {
      return Verdict{State::kFailed, "is unhealthy", task};
    }
    const auto since = pending_since_.find(task.task().id());
    if (given || since == pending_since_.end()) continue;
    if (now - since->second > kPendingTimeout + grace_period(spec)) {
      return Verdict{State::kFailed, "cannot be placed", task};
    }
  }
  const Duration timeout = given ? options_.timeout : derived_timeout(spec);
  if (now - advanced_at_ <= timeout) return std::nullopt;
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(timeout).count();
  return failed(seen,
                "is not done after " + std::to_string(seconds) + " seconds (see --wait-timeout)");
}

Watch::Verdict Watch::waiting(const Observation& seen, uint32_t good, Instant now) {
  const services::Service& service = seen.state.service();
  const bool is_job = settings::is_job(service.spec());
  const UpdateStatus::State update = service.update().state();
  std::string text = update == UpdateStatus::ROLLING_BACK ? "rolling back"
                     : update == UpdateStatus::UPDATING   ? "updating"
                     : is_job                             ? "running"
                                                          : "starting";
  if (seen.state.wanted() > 1) {
    text += format(" {}/{}", good, seen.state.wanted());
  }
  std::string detail;
  for (const ListedTask* task : newest_tasks(seen)) {
    if (detail.empty()) detail = describe_wait(*task, is_job);
  }
  if (!failures_.empty() && update != UpdateStatus::ROLLING_BACK) {
    detail = std::to_string(failures_.size()) +
             (failures_.size() == 1 ? " task has" : " tasks have") + " failed";
  }
  if (std::exchange(detail_, detail) != detail) detail_since_ = now;
  if (!detail.empty() && (now - detail_since_ >= kDetailDelay || !failures_.empty())) {
    text += " (" + detail + ")";
  }
  return {State::kWaiting, std::move(text), {}};
}

Watch::Verdict Watch::look(Observation seen, Instant now) {
  const services::Service& service = seen.state.service();
  const UpdateStatus::State update = service.update().state();
  if (service.has_schedule()) return describe_schedule(seen);
  std::erase_if(seen.tasks, [&](const ListedTask& task) {
    return options_.started && ended_before_.contains(task.task().id());
  });
  const size_t known_failures = failures_.size();
  note_tasks(seen, now);
  if (std::exchange(was_done_, false)) advanced_at_ = now;
  const uint32_t good = count_good(seen);
  if (good > most_good_ && options_.timeout == Duration()) advanced_at_ = now;
  most_good_ = std::max(most_good_, good);
  const bool under_way = update == UpdateStatus::UPDATING || update == UpdateStatus::ROLLING_BACK;
  const bool complete =
      !under_way && good >= seen.state.wanted() && seen.state.running() == seen.state.current();
  if (std::optional<Verdict> failure =
          find_failure(seen, complete, failures_.size() > known_failures, now))
    return *failure;
  if (!complete) {
    complete_since_.reset();
    return waiting(seen, good, now);
  }
  if (!complete_since_) complete_since_ = now;
  const auto is_new = [&](const ListedTask* task) {
    return state_of(*task) == TaskState::kRunning && !ran_before_.contains(task->task().id());
  };
  // The managers have monitored the tasks of an update, but not those that were restarted since.
  const bool monitored = options_.sent && update == UpdateStatus::COMPLETED && failures_.empty();
  const bool settled = monitored || std::ranges::none_of(newest_tasks(seen), is_new) ||
                       now - *complete_since_ >= Duration(service.spec().update().monitor());
  Verdict verdict =
      find_unproven(seen, now - *complete_since_)
          .value_or(Verdict{settled ? State::kDone : State::kReady, describe_success(seen), {}});
  was_done_ = verdict.state == State::kDone;
  return verdict;
}

}  // namespace shoal::cli::deploy
