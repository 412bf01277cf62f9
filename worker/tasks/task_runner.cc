#include "worker/tasks/task_runner.h"

#include <algorithm>
#include <future>

#include "base/runtime/health.h"
#include "base/runtime/log.h"
#include "base/runtime/shortage_log.h"
#include "containers/lifecycle/check_fault.h"
#include "model/registry.h"
#include "model/task_conditions.h"
#include "worker/tasks/task_files.h"
#include "worker/tasks/task_image.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "tasks";

// Returns a name for log lines. A task that is no longer assigned to this node has none.
std::string service_name_of(const Catalogue& catalogue, const TaskId& id) {
  const auto found = catalogue.tasks().find(id);
  return found == catalogue.tasks().end() ? "-" : found->second.service_name;
}

// A thread that was just refused becomes a warning only some seconds later.
std::set<Shortage> current_shortages(Instant now) {
  std::vector<HealthWarning> recent;
  ShortageLog::of_process().add_warnings(recent, now);
  std::set<Shortage> all = lifecycle::shortages_in(recent);
  all.merge(lifecycle::shortages_in(health::current()));
  return all;
}

// The assignment cache has no tasks, but it has their backends and endpoints.
std::set<TaskId> listed_tasks(const Catalogue& catalogue, const NodeId& self) {
  std::set<TaskId> out;
  for (const auto& [service, task] : catalogue.backends_on(self)) out.insert(task);
  for (const auto& [id, endpoint] : catalogue.endpoints()) {
    if (!endpoint.task_id.empty()) out.insert(endpoint.task_id);
  }
  return out;
}

manager::CopyOrders copy_orders_of(const AssignedTask& task, const TaskPlace& place) {
  return {task.copy_orders, task.service_name, task.of_job ? 0 : task.task.slot, place.hostname};
}

}  // namespace

TaskRunner::TaskRunner(TaskPlace place, std::unique_ptr<TaskRuntime> runtime,
                       std::unique_ptr<HostProbes> probes, const Catalogue& catalogue,
                       Strand& strand, Clock& clock, std::function<void()> reconnect, Tell tell)
    : place_(std::move(place)),
      runtime_(std::move(runtime)),
      catalogue_(catalogue),
      strand_(strand),
      clock_(clock),
      tell_(std::move(tell)),
      host_(std::move(probes), strand, clock, [this](const Hang& hang) { set_hang(hang); }),
      pauses_(strand, clock, std::move(reconnect)),
      starts_{std::clamp<size_t>(2 * runtime_->cpus(), 4, 32), 0, {}},
      timer_(strand.make_timer()) {}

TaskRunner::~TaskRunner() { timer_->cancel(); }

void TaskRunner::watch(bool rebooted,
                       std::function<void(const OwnWithdrawals::Changes&)> withdraw) {
  withdraw_ = std::move(withdraw);
  if (rebooted) core_.set_rebooted(clock_.now());
  withdrawals_.start(listed_tasks(catalogue_, place_.node), rebooted, clock_.now());
  watch_again_at_ = clock_.now();
  turn_soon();
}

void TaskRunner::on_namespace_gone(const TaskId& task) {
  withdrawals_.namespace_gone(task, clock_.now());
  turn_soon();
}

void TaskRunner::on_ended_earlier(const TaskId& task) {
  withdrawals_.reported_ended(task, clock_.now());
  turn_soon();
}

void TaskRunner::publish_withdrawals() {
  if (clock_.now() >= watch_again_at_) look();
  withdrawals_.tick(clock_.now(), [this] { return listed_tasks(catalogue_, place_.node); });
  const OwnWithdrawals::Changes changes = withdrawals_.take_changes();
  for (const auto& [task, each] : changes) {
    if (each) core_.set_lost(task, each->kind == Withdrawal::Kind::kLost, now());
  }
  if (withdraw_ && !changes.empty()) withdraw_(changes);
}

void TaskRunner::on_assignments(const Assignments& news, Duration distance) {
  const Duration delay = TaskCore::stop_delay(distance);
  drained_at_ = std::max(drained_at_, clock_.now() + delay);
  core_.assign(news, now(), delay);
  for (const AssignedTask& each : news.tasks) {
    // A rejected task was never a backend.
    const bool ran = each.task.is_over() && each.task.status.state != manager::TaskState::kRejected;
    if (news.complete && ran) withdrawals_.reported_ended(each.task.id, clock_.now());
  }
  turn_soon();
}

void TaskRunner::watch_unknown_tasks(std::function<void(const std::set<std::string>&)> tell) {
  tell_unknown_ = std::move(tell);
  told_unknown_.reset();
  if (tell_unknown_) turn_soon();
}

void TaskRunner::evict() {
  core_.evict(now());
  turn_soon();
}

void TaskRunner::set_host_stopping(bool stopping) {
  if (core_.is_host_stopping() == stopping) return;
  core_.set_host_stopping(stopping, now());
  turn_soon();
}

void TaskRunner::set_hang(const Hang& hang) {
  core_.set_hang(hang, now());
  turn_soon();
}

// The core's steps must have been carried out, so that each start has its permit.
void TaskRunner::give_up_stuck_tasks() {
  for (const TaskId& id : core_.take_stuck(now())) {
    const auto permit = permits_.find(id);
    if (permit == permits_.end() || permit->second->revoke()) core_.give_up(id, now());
  }
}

// Much may come at once, and is told together.
void TaskRunner::turn_soon() {
  if (std::exchange(turn_pending_, true)) return;
  strand_.post(lifetime_.guard([this] { turn(); }));
}

void TaskRunner::turn() {
  turn_pending_ = false;
  publish_withdrawals();
  core_.tick(now());
  for (const TaskStep& step : core_.take_steps()) carry_out(step);
  give_up_stuck_tasks();
  host_.set_has_tasks(std::ranges::any_of(
      catalogue_.tasks(), [](const auto& each) { return !each.second.task.is_over(); }));
  host_.set_busy(fetches_.under_way + starts_.under_way + ends_.under_way > 0);
  std::vector<manager::TaskReport> reports = core_.take_reports(now());
  for (const manager::TaskReport& report : reports) {
    if (report.status.state == manager::TaskState::kRejected ||
        report.status.state == manager::TaskState::kFailed) {
      host_.task_failed();
    }
    const std::string service(service_name_of(catalogue_, report.id));
    const auto state = manager::name_of(report.status.state);
    if (report.status.message.empty()) {
      log::info(kLog, "task status changed id={} service={} state={}", report.id.str(), service,
                state);
    } else {
      log::info(kLog, "task status changed id={} service={} state={} message={}", report.id.str(),
                service, state, report.status.message);
    }
  }
  for (size_t i = 0; i < reports.size(); i += kMostReports) {
    const auto end =
        reports.begin() + static_cast<ptrdiff_t>(std::min(i + kMostReports, reports.size()));
    tell_({reports.begin() + static_cast<ptrdiff_t>(i), end});
  }
  if (const auto unknown = core_.unknown_tasks(); tell_unknown_ && unknown) {
    if (std::exchange(told_unknown_, unknown) != unknown) tell_unknown_(*unknown);
  }
  const Instant next =
      std::min({core_.next_deadline(), withdrawals_.next_deadline(), watch_again_at_});
  if (next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, [this] { turn(); });
}

template <typename Begin, typename Then>
void TaskRunner::run(Lane& lane, Begin begin, Then then) {
  if (lane.under_way >= lane.most) {
    lane.waiting.push_back([this, &lane, begin, then] { run(lane, begin, then); });
    return;
  }
  ++lane.under_way;
  begin([this, &lane, then, alive = lifetime_.watch(), &strand = strand_](auto result) {
    strand.post([this, &lane, then, alive, result = std::move(result)]() mutable {
      if (alive.ended()) return;
      end_run(lane);
      then(std::move(result));
      turn_soon();
    });
  });
}

void TaskRunner::end_run(Lane& lane) {
  --lane.under_way;
  if (lane.waiting.empty()) return;
  const std::function<void()> next = std::move(lane.waiting.front());
  lane.waiting.pop_front();
  next();
}

void TaskRunner::run_step(Lane& lane, const TaskStep& step, std::function<void(Done)> begin) {
  run(lane, std::move(begin), [this, step](const Result<std::string>& result) {
    if (!result) {
      log::info(kLog, "task operation failed id={} service={} error={}", step.task.str(),
                service_name_of(catalogue_, step.task), result.error().message);
      core_.set_shortages(current_shortages(clock_.now()));
      if (const auto shortage = lifecycle::start_shortage(result.error(), {})) {
        ShortageLog::of_process().note(
            *shortage, "the host lacks the resources to start or stop a task", clock_.now());
      }
    }
    const bool starts = step.kind == TaskStep::Kind::kStart;
    if (starts) permits_.erase(step.task);
    if (result && (starts || step.kind == TaskStep::Kind::kMake)) host_.runtime_progressed();
    core_.done(step, result, now());
  });
}

void TaskRunner::carry_out(const TaskStep& step) {
  TaskRuntime* const runtime = runtime_.get();
  const std::string& subject = step.subject;
  switch (step.kind) {
    case TaskStep::Kind::kLook:
      core_looks_ = true;
      return look();
    case TaskStep::Kind::kFetch:
      return run_step(
          fetches_, step,
          std::bind_front(&TaskRuntime::fetch, runtime, image_to_fetch(catalogue_, subject)));
    case TaskStep::Kind::kFind:
      // Not behind the fetches, which are what is late.
      return run(
          starts_,
          std::bind_front(&TaskRuntime::find, runtime,
                          image_to_find(catalogue_, step.task, subject)),
          [this, step](const Result<std::string>& result) { core_.done(step, result, now()); });
    case TaskStep::Kind::kMake:
      return make(step);
    case TaskStep::Kind::kStart:
      return start(step);
    case TaskStep::Kind::kStop:
      return run_step(ends_, step, std::bind_front(&TaskRuntime::stop, runtime, subject));
    case TaskStep::Kind::kRemove:
      return run_step(ends_, step, std::bind_front(&TaskRuntime::remove, runtime, subject));
    case TaskStep::Kind::kKeepVolumes:
    case TaskStep::Kind::kKeepContainer:
      return run_step(ends_, step,
                      std::bind_front(&TaskRuntime::abandon, runtime, subject,
                                      step.kind == TaskStep::Kind::kKeepContainer));
  }
}

void TaskRunner::look() {
  watch_again_at_ = Instant::max();
  const auto listener = [this, alive = lifetime_.watch(),
                         &strand = strand_](const ContainerNews& news) {
    auto task = task_of(news);
    if (!task) return;
    strand.post([this, alive, task = std::move(*task)] {
      if (alive.ended()) return;
      withdrawals_.changed(task.first, task.second, clock_.now());
      if (core_looks_) core_.changed(task.first, task.second, now());
      turn_soon();
    });
  };
  run(ends_, std::bind_front(&TaskRuntime::follow, runtime_.get(), listener),
      [this, for_core = core_looks_](const Result<std::vector<ContainerNews>>& all) {
        if (!all) {
          // The warning keeps the replacements of these tasks away from this node.
          if (!listed_tasks(catalogue_, place_.node).empty()) host_.task_failed();
          if (for_core) core_.looked(all.error(), now());
          if (!core_looks_) watch_again_at_ = clock_.now() + TaskCore::kMaxTryAgain;
          return;
        }
        TaskCore::Found found;
        for (const ContainerNews& each : *all) {
          if (auto task = task_of(each)) found.push_back(std::move(*task));
        }
        for (const auto& [task, each] : found) withdrawals_.changed(task, each, clock_.now());
        if (for_core) core_.looked(found, now());
      });
}

void TaskRunner::make(const TaskStep& step) {
  const auto assigned = catalogue_.tasks().find(step.task);
  auto spec = assigned == catalogue_.tasks().end()
                  ? Result<containers::ContainerSpec>(
                        not_found("the task is no longer assigned to this node"))
                  : container_of_task(assigned->second, catalogue_, place_);
  if (spec) {
    spec->set_image(manager::pinned_image(spec->image(), assigned->second.spec.image_digest));
  }
  const auto orders = spec ? copy_orders_of(assigned->second, place_) : manager::CopyOrders();
  run_step(starts_, step, [this, spec = std::move(spec), orders](const Done& done) {
    if (!spec) return done(spec.error());
    runtime_->create(*spec, orders, done);
  });
}

void TaskRunner::start(const TaskStep& step) {
  const auto assigned = catalogue_.tasks().find(step.task);
  if (assigned == catalogue_.tasks().end()) {
    return run_step(starts_, step, [](const Done& done) {
      done(not_found("the task is no longer assigned to this node"));
    });
  }
  // The core may have decided on this step just before the latest assignments came.
  const Result<PauseWatch::Check> unpaused = pauses_.begin_start();
  if (!unpaused || !manager::is_wanted(assigned->second.task)) {
    return run_step(starts_, step, [](const Done& done) { done(start_postponed()); });
  }
  const TaskRuntime::ExpandFiles expand =
      [task = assigned->second, place = place_,
       files = files_of_task(assigned->second, catalogue_)]() -> Result<std::vector<GivenFile>> {
    if (!files) return files.error();
    return expand_files(task, place, *files);
  };
  const auto permit = permits_[step.task] = std::make_shared<StartPermit>();
  const TaskRuntime::MayRun may_run = [permit, check = *unpaused]() -> Status {
    SHOAL_TRY(check());
    if (permit->use()) return ok_status();
    return conflict("the node gave up the task while its disk or containerd did not answer");
  };
  run_step(starts_, step,
           std::bind_front(&TaskRuntime::start, runtime_.get(), step.subject,
                           assigned->second.earlier_containers,
                           copy_orders_of(assigned->second, place_), expand, may_run));
}

void remove_tasks(Containers& containers) {
  containers::ListRequest all;
  all.set_all(true);
  const auto list = containers.reports().list(all);
  if (!list) return;  // without containerd there are none
  std::vector<std::future<void>> removals;
  for (const containers::Container& each : list->containers()) {
    if (!each.spec().labels().contains(kTaskLabel)) continue;
    const auto removed = std::make_shared<std::promise<void>>();
    removals.push_back(removed->get_future());
    const bool taken = containers.crew().post([&containers, id = each.id(), removed] {
      const Status done = containers.abandon_task(id, false);
      if (!done) {
        log::warn(kLog, "cannot remove a task's container id={} error={}", id,
                  done.error().message);
      }
      removed->set_value();
    });
    if (!taken) removals.pop_back();
  }
  for (std::future<void>& removal : removals) removal.wait();
}

}  // namespace shoal::worker
