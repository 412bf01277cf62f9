#include "tests/sim/lifecycle/fake_host.h"

#include <utility>

namespace shoal::worker::lifecycle {

StepDone FakeHost::apply(const Step& step, const State& published, Moment at) {
  using enum Step::Kind;
  switch (step.kind) {
    case kCreate:
      has_snapshot = true;
      store(State());
      break;
    case kPrepare:
      holds_volume = true;
      break;
    case kCreateTask:
      if (!has_snapshot || !record) return {not_found("no snapshot")};
      if (task.status != Task::Status::kAbsent) return {already_exists("the task exists")};
      task = {Task::Status::kCreated, ++last_pid_};
      exit_at_ = Instant::max();
      killed_ = false;
      return {ok_status(), task};
    case kAttach:
      listed_.clear();
      attach();
      first_endpoint_ = last_endpoint_;
      holds_leases = true;
      return {.has_leases = true};
    case kStartTask:
      return start_task(at);
    case kSignal:
      return signal(step.signal, at);
    case kPause:
    case kResume:
      if (task.status != (step.kind == kPause ? Task::Status::kRunning : Task::Status::kPaused)) {
        return {conflict("the task has another state")};
      }
      task.status = step.kind == kPause ? Task::Status::kPaused : Task::Status::kRunning;
      break;
    case kInspectTask:
      return {ok_status(), task};
    case kCheckOom:
      return {.oom_killed = rng_.below(8) == 0};
    case kDeleteTask:
      return delete_task(at);
    case kDetach:
      for (const int endpoint : std::exchange(listed_, {})) endpoints_.erase(endpoint);
      break;
    case kRelease:
    case kAbortStart:
    case kForget:
      holds_volume = false;
      break;
    case kFindEndpoints:
      listed_.merge(orphans_);
      endpoints_.insert(listed_.begin(), listed_.end());
      break;
    case kChangeNetworks:
      if (published.pid != 0) attach();
      break;
    case kReviewNetworks:
      break;
    case kReleaseLeases:
      holds_leases = false;
      break;
    case kSave:
      if (!record) return {not_found("no record")};
      store(published);
      break;
    case kRemoveSnapshot:
      has_snapshot = false;
      break;
    case kDeleteRecord:
      record.reset();
      break;
  }
  return {};
}

void FakeHost::store(const State& published) {
  record = published;
  saved_ = listed_;
}

void FakeHost::attach() {
  endpoints_.insert(++last_endpoint_);
  listed_.insert(last_endpoint_);
}

StepDone FakeHost::start_task(Moment at) {
  if (task.status != Task::Status::kCreated) return {conflict("the task has another state")};
  task.status = Task::Status::kRunning;
  task.started_at = at.wall;
  ++programs_started;
  if (programs_exit && rng_.below(4) != 0) {
    const auto lifetime = rng_.below(3) == 0 ? std::chrono::seconds(30) : std::chrono::seconds(1);
    exit_within(lifetime, rng_.below(3) == 0 ? 0 : 1, at);
  }
  return {};
}

StepDone FakeHost::signal(uint32_t number, Moment at) {
  if (!task.is_live() && task.status != Task::Status::kCreated) return {not_found("no process")};
  killed_ = killed_ || number == kSigKill;
  if (number == kSigKill || rng_.below(3) != 0) {
    const auto time = number == kSigKill ? std::chrono::seconds(1) : std::chrono::seconds(4);
    exit_within(time, static_cast<int32_t>(128 + number), at);
  }
  return {};
}

// The shell waits for a process that it has killed.
StepDone FakeHost::delete_task(Moment at) {
  if (killed_) exit_at_ = at.now;
  advance(at);
  if (task.is_live()) return {conflict("the process is running")};
  task = {};
  orphans_.clear();
  return {};
}

void FakeHost::exit_within(Duration time, int32_t code, Moment at) {
  const Instant when = at.now + Duration(rng_.below(static_cast<uint64_t>(time.count())));
  if (when >= exit_at_) return;
  exit_at_ = when;
  exit_code_ = code;
}

// As with cgroup v1, not even SIGKILL ends a frozen process.
Instant FakeHost::next_exit() const {
  return task.status == Task::Status::kRunning ? exit_at_ : Instant::max();
}

void FakeHost::advance(Moment at) {
  if (next_exit() > at.now) return;
  task.status = Task::Status::kStopped;
  task.exit_code = exit_code_;
  task.exited_at = at.wall;
}

void FakeHost::lose_daemon() {
  listed_ = saved_;
  for (const int endpoint : std::exchange(endpoints_, {})) {
    (saved_.contains(endpoint) ? endpoints_ : orphans_).insert(endpoint);
  }
}

void FakeHost::reboot(WallTime at) {
  booted_at = at;
  task = {};
  holds_volume = false;
  endpoints_.clear();
  orphans_.clear();
}

bool FakeHost::record_lacks_first_endpoint() const {
  const bool exists = endpoints_.contains(first_endpoint_) || orphans_.contains(first_endpoint_);
  return exists && !saved_.contains(first_endpoint_);
}

}  // namespace shoal::worker::lifecycle
