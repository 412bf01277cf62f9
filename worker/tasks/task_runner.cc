#include "worker/tasks/task_runner.h"

#include <algorithm>
#include <future>
#include <thread>

#include "base/runtime/log.h"
#include "worker/runtime/containerd/bind_source.h"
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

Result<std::string> make_container(Containers& containers, containers::ContainerSpec spec) {
  // As in Swarm, such a task is rejected before it has a container. Only the start knows which
  // sockets stand for Docker's, and need not exist.
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != "bind" || mount.make_source()) continue;
    if (binds_docker_directory(mount)) continue;  // Creating the container checks this source.
    if (mount.source().find(".sock") == std::string::npos) {
      SHOAL_TRY(check_bind_source(mount.source()));
    }
  }
  containers::CreateRequest create;
  *create.mutable_spec() = std::move(spec);
  const auto created = SHOAL_TRY(containers.create(create));
  return created.container().id();
}

Result<std::string> start_container(Containers& containers, const std::string& id,
                                    const std::vector<GivenFile>& files) {
  containers::StartRequest start;
  start.set_container(id);
  SHOAL_TRY(containers.start(start, files));
  return std::string();
}

Result<std::string> stop_container(Containers& containers, const std::string& id) {
  containers::StopRequest stop;
  stop.set_container(id);
  SHOAL_TRY(containers.stop(stop));
  return std::string();
}

Result<std::string> remove_container(Containers& containers, const std::string& id) {
  containers::RemoveRequest remove;
  remove.set_container(id);
  remove.set_force(true);
  remove.set_volumes(true);
  SHOAL_TRY(containers.remove(remove));
  return std::string();
}

Result<std::string> abandon_container(Containers& containers, const std::string& id, bool keep) {
  SHOAL_TRY(containers.abandon_task(id, keep));
  return std::string();
}

}  // namespace

TaskRunner::TaskRunner(TaskPlace place, Containers& containers, const Catalogue& catalogue,
                       Strand& strand, Clock& clock, Tell tell)
    : place_(std::move(place)),
      containers_(containers),
      catalogue_(catalogue),
      strand_(strand),
      clock_(clock),
      tell_(std::move(tell)),
      starts_{std::clamp<size_t>(2 * std::thread::hardware_concurrency(), 4, 32), 0, {}},
      timer_(strand.make_timer()) {}

TaskRunner::~TaskRunner() { timer_->cancel(); }

void TaskRunner::on_assignments(const Assignments& news) {
  core_.assign(news, now());
  turn_soon();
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

// Much may come at once, and is told together.
void TaskRunner::turn_soon() {
  if (std::exchange(turn_pending_, true)) return;
  strand_.post(lifetime_.guard([this] { turn(); }));
}

void TaskRunner::turn() {
  turn_pending_ = false;
  core_.tick(now());
  for (const TaskStep& step : core_.take_steps()) carry_out(step);
  std::vector<manager::TaskReport> reports = core_.take_reports(now());
  for (const manager::TaskReport& report : reports) {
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
  const Instant next = core_.next_deadline();
  if (next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, [this] { turn(); });
}

template <typename Work, typename Then>
void TaskRunner::run(Lane& lane, Work work, Then then) {
  if (lane.under_way >= lane.most) {
    lane.waiting.push_back([this, &lane, work, then] { run(lane, work, then); });
    return;
  }
  ++lane.under_way;
  containers_.crew().post([this, &lane, work, then, alive = lifetime_.watch(), &strand = strand_,
                           &containers = containers_] {
    auto result = work();
    // It may have failed for that reason, which is none of the task's.
    if (containers.is_stopping()) return;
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

void TaskRunner::run_step(Lane& lane, const TaskStep& step,
                          std::function<Result<std::string>()> work) {
  run(lane, std::move(work), [this, step](const Result<std::string>& result) {
    if (!result) {
      log::info(kLog, "task operation failed id={} service={} error={}", step.task.str(),
                service_name_of(catalogue_, step.task), result.error().message);
    }
    core_.done(step, result, now());
  });
}

void TaskRunner::carry_out(const TaskStep& step) {
  Containers& containers = containers_;
  const std::string& subject = step.subject;
  switch (step.kind) {
    case TaskStep::Kind::kLook:
      return look();
    case TaskStep::Kind::kFetch:
      return run_step(fetches_, step, [&containers, image = image_to_fetch(catalogue_, subject)] {
        return fetch_task_image(containers.images(), image);
      });
    case TaskStep::Kind::kFind:
      // Not behind the fetches, which are what is late.
      return run(
          starts_,
          [&containers, image = image_to_find(catalogue_, step.task, subject)] {
            return find_task_image(containers.images(), image);
          },
          [this, step](const Result<std::string>& result) { core_.done(step, result, now()); });
    case TaskStep::Kind::kMake:
      return make(step);
    case TaskStep::Kind::kStart:
      return start(step);
    case TaskStep::Kind::kStop:
      return run_step(ends_, step,
                      [&containers, subject] { return stop_container(containers, subject); });
    case TaskStep::Kind::kRemove:
      return run_step(ends_, step,
                      [&containers, subject] { return remove_container(containers, subject); });
    case TaskStep::Kind::kKeepVolumes:
    case TaskStep::Kind::kKeepContainer:
      return run_step(ends_, step,
                      [&containers, subject, keep = step.kind == TaskStep::Kind::kKeepContainer] {
                        return abandon_container(containers, subject, keep);
                      });
  }
}

void TaskRunner::look() {
  const auto listener = [this, alive = lifetime_.watch(),
                         &strand = strand_](const ContainerNews& news) {
    auto task = task_of(news);
    if (!task) return;
    strand.post([this, alive, task = std::move(*task)] {
      if (alive.ended()) return;
      core_.changed(task.first, task.second, now());
      turn_soon();
    });
  };
  run(
      ends_, [&containers = containers_, listener] { return containers.table().follow(listener); },
      [this](const Result<std::vector<ContainerNews>>& all) {
        if (!all) return core_.looked(all.error(), now());
        TaskCore::Found found;
        for (const ContainerNews& each : *all) {
          if (auto task = task_of(each)) found.push_back(std::move(*task));
        }
        core_.looked(found, now());
      });
}

void TaskRunner::make(const TaskStep& step) {
  const auto assigned = catalogue_.tasks().find(step.task);
  auto spec = assigned == catalogue_.tasks().end()
                  ? Result<containers::ContainerSpec>(
                        not_found("the task is no longer assigned to this node"))
                  : container_of_task(assigned->second, catalogue_, place_);
  if (spec) spec->set_image(image_of_task(assigned->second));
  run_step(starts_, step,
           [&containers = containers_, spec = std::move(spec)]() -> Result<std::string> {
             if (!spec) return spec.error();
             return make_container(containers, *spec);
           });
}

void TaskRunner::start(const TaskStep& step) {
  const auto assigned = catalogue_.tasks().find(step.task);
  if (assigned == catalogue_.tasks().end()) {
    return run_step(starts_, step, []() -> Result<std::string> {
      return not_found("the task is no longer assigned to this node");
    });
  }
  run_step(starts_, step,
           [&containers = containers_, id = step.subject, task = assigned->second, place = place_,
            files = files_of_task(assigned->second, catalogue_)]() -> Result<std::string> {
             if (!files) return files.error();
             return start_container(containers, id, SHOAL_TRY(expand_files(task, place, *files)));
           });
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
