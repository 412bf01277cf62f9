#include "cli/client/services/service_progress.h"

#include <algorithm>
#include <map>

#include "api/view/service_view.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli {
namespace {

using services::UpdateStatus;

constexpr uint32_t kRunning = 512;
constexpr size_t kStateWidth = 10;

// Paused and rolled back updates do not go on by themselves.
std::optional<Error> failure_of(const services::Service& service, bool rollback) {
  const std::string& why = service.update().message();
  const std::string look =
      ": check the tasks with `shoal service ps " + service.spec().name() + "`";
  switch (service.update().state()) {
    case UpdateStatus::PAUSED:
      return conflict("service update paused: " + why + look);
    case UpdateStatus::ROLLBACK_PAUSED:
      return conflict("service rollback paused: " + why + look);
    case UpdateStatus::ROLLED_BACK:
      if (rollback) return std::nullopt;
      return conflict("service rolled back: " + why + look);
    default:
      return std::nullopt;
  }
}

Error failure_of_job(const control::ServiceState& state) {
  return conflict("job failed: " + std::to_string(state.given_up()) + " out of " +
                  std::to_string(state.wanted()) +
                  " tasks did not complete, and the restart policy allows no further attempt: "
                  "check the tasks with `shoal service ps " +
                  state.service().spec().name() + "`");
}

// A service that shrank keeps any of its slots: those beyond `wanted` get the lines of the others.
std::map<uint32_t, uint32_t> lines_of_slots(const std::vector<control::ListedTask>& tasks,
                                            uint32_t wanted) {
  std::map<uint32_t, uint32_t> out;
  for (const control::ListedTask& task : tasks) {
    if (task.task().desired() <= kRunning) out.emplace(task.task().slot(), task.task().slot());
  }
  uint32_t vacant = 1;
  for (auto beyond = out.upper_bound(wanted); beyond != out.end(); ++beyond) {
    while (out.contains(vacant)) ++vacant;
    beyond->second = vacant++;
  }
  return out;
}

// "2/3: running", with why it does not run.
void add_tasks(const control::ServiceState& state, const std::vector<control::ListedTask>& tasks,
               std::vector<std::string>& lines) {
  std::map<std::string, const control::ListedTask*> newest;  // by what stands before the colon
  const bool global = state.service().spec().mode() == services::GLOBAL ||
                      state.service().spec().mode() == services::GLOBAL_JOB;
  const bool job = settings::is_job(state.service().spec());
  std::vector<std::string> places;
  for (uint32_t slot = 1; !global && slot <= state.wanted(); ++slot) {
    places.push_back(std::to_string(slot) + "/" + std::to_string(state.wanted()));
  }
  const std::map<uint32_t, uint32_t> line_of = lines_of_slots(tasks, state.wanted());
  for (const control::ListedTask& task : tasks) {
    if (task.task().desired() > kRunning) continue;
    if (job && task.task().revision() != state.service().revision()) continue;
    const std::string place = global ? task.node()
                                     : std::to_string(line_of.at(task.task().slot())) + "/" +
                                           std::to_string(state.wanted());
    const control::ListedTask*& shown = newest[place];
    if (global && shown == nullptr) places.push_back(place);
    if (shown == nullptr || shown->task().created_at() <= task.task().created_at()) shown = &task;
  }
  if (global) std::sort(places.begin(), places.end());
  for (const std::string& place : places) {
    std::string line = place + ": ";
    if (const auto found = newest.find(place); found != newest.end()) {
      const services::TaskStatus& status = found->second->task().status();
      std::string name = state_name(status.state());
      if (status.state() != kRunning && !status.message().empty()) {
        name.resize(std::max(name.size() + 1, kStateWidth), ' ');
        name += status.message();
      }
      line += name;
    }
    lines.push_back(std::move(line));
  }
}

}  // namespace

std::optional<ServiceProgress::Picture> ServiceProgress::look_at_schedule(
    const control::ServiceState& state) {
  const services::Service& service = state.service();
  Picture out;
  if (!forced_) {
    out.lines.push_back(
        (service.schedule().running() ? "job running: next run " : "job scheduled: next run ") +
        next_run_text(service));
    out.done = true;
    return out;
  }
  if (!run_ && service.schedule().requested() && !service.stopped()) {
    out.lines.emplace_back(service.schedule().running()
                               ? "job waiting: its previous run has not ended"
                               : "job starting");
    return out;
  }
  if (!run_) run_ = service.revision();
  if (run_ == service.revision() && !service.stopped()) return std::nullopt;
  out.lines.push_back(
      "job result unknown: the job was changed or runs again; see `shoal service ps " +
      service.spec().name() + "`");
  out.done = true;
  return out;
}

ServiceProgress::Picture ServiceProgress::look(const control::ServiceState& state,
                                               const std::vector<control::ListedTask>& tasks,
                                               Instant now) {
  const services::Service& service = state.service();
  const bool job = settings::is_job(service.spec());
  if (service.has_schedule()) {
    if (std::optional<Picture> picture = look_at_schedule(state)) return *picture;
  }
  Picture out;
  out.failed = failure_of(service, rollback_);
  const UpdateStatus::State update = service.update().state();
  const bool back = update == UpdateStatus::ROLLING_BACK || update == UpdateStatus::ROLLED_BACK;
  const bool under_way = update == UpdateStatus::UPDATING || update == UpdateStatus::ROLLING_BACK;
  saw_update_ = saw_update_ || under_way;
  // The message says what the update waits for, and whether it fell back to stop-first.
  if (back) {
    out.lines.push_back("rollback: " + service.update().message());
  } else if (saw_update_ && update != UpdateStatus::NONE) {
    out.lines.push_back("update: " + service.update().message());
  }
  const uint32_t there = job ? state.completed() : state.current();
  out.lines.push_back((job ? "job progress: " : "overall progress: ") + std::to_string(there) +
                      " out of " + std::to_string(state.wanted()) + (job ? " complete" : " tasks"));
  if (state.wanted() <= kMostShownTasks) add_tasks(state, tasks, out.lines);
  if (out.failed) return out;

  if (job) {
    out.done = there >= state.wanted();
    if (out.done) out.lines.emplace_back("job complete");
    if (!out.done && state.given_up() != 0) out.failed = failure_of_job(state);
    return out;
  }
  if (under_way || there != state.wanted() || state.running() != there) {
    stable_since_.reset();
    // An update completes in spite of the failures that its settings tolerate, and leaves out
    // paused nodes. Docker's client returns then, too.
    out.done = saw_update_ && update == UpdateStatus::COMPLETED;
    return out;
  }
  // What ends an update has watched its tasks already.
  const bool watched = update == UpdateStatus::COMPLETED || update == UpdateStatus::ROLLED_BACK;
  if (!stable_since_) stable_since_ = now;
  const Duration left =
      watched ? Duration() : Duration(service.spec().update().monitor()) - (now - *stable_since_);
  out.done = left <= Duration();
  if (out.done) {
    out.lines.push_back("verify: Service " + service.spec().name() + " converged");
  } else {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(left).count();
    out.lines.push_back("verify: Waiting " + std::to_string(seconds) +
                        " seconds to verify that tasks are stable...");
  }
  return out;
}

}  // namespace shoal::cli
