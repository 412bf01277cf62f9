// Health checks: a command in the container, again and again; see containers.h.
#include <algorithm>
#include <atomic>

#include "worker/runtime/container.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/exec/health_output.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kKill = 9;
// While it starts, what is healthy is known as soon.
constexpr Duration kStartInterval = std::chrono::seconds(5);
constexpr size_t kMaxHealthLog = 5;  // Docker's limit
constexpr int32_t kNoExitCode = -1;  // Docker's value for a check that timed out or did not run
constexpr std::chrono::milliseconds kDrainInterval{50};

// One run of a health check command.
struct HealthCheck {
  const int64_t started_at = wall_now();
  HealthOutput output;
  std::atomic<bool> timed_out{false};
  std::atomic<bool> finished{false};

  // `problem` says why there is no exit code, and is empty when there is one.
  containers::HealthCheckResult finish(int32_t exit_code, const std::string& problem) {
    finished = true;
    output.drain();
    const std::string text = output.text();
    containers::HealthCheckResult result;
    result.set_started_at(started_at);
    result.set_finished_at(wall_now());
    result.set_exit_code(problem.empty() ? exit_code : kNoExitCode);
    result.set_output(problem + (problem.empty() || text.empty() ? "" : ": ") + text);
    return result;
  }
};

// In Docker's words.
std::string timeout_message(Duration timeout) {
  const int64_t ms = timeout / std::chrono::milliseconds(1);
  return "Health check exceeded timeout (" +
         (ms % 1000 == 0 ? std::to_string(ms / 1000) + "s)" : std::to_string(ms) + "ms)");
}

// A check that writes more than a pipe holds would block. The pipes are polled, so that slow checks
// do not each occupy a thread.
void keep_draining(Crew& crew, const std::weak_ptr<HealthCheck>& weak) {
  crew.after(kDrainInterval, [&crew, weak] {
    const auto check = weak.lock();
    if (!check || check->finished) return;
    check->output.drain();
    keep_draining(crew, weak);
  });
}

}  // namespace

void Containers::check_later(const Ptr& of, uint64_t run) {
  Duration delay{};
  {
    const std::lock_guard lock(mutex_);
    const containers::Health& health = of->spec().health();
    if (health.test().empty() || of->run != run || !of->is_running()) return;
    delay = Duration(health.interval());
    const bool starts = of->record.status().health() == "starting";
    if (starts && health.start_period() > 0) {
      const Duration configured(health.start_interval());
      const Duration running(wall_now() - of->record.status().started_at());
      if (configured <= Duration::zero()) {
        delay = std::min(delay, kStartInterval);
      } else if (running < Duration(health.start_period())) {
        delay = configured;
      }
    }
  }
  crew_.after(delay, [this, of, run] { check_health(of, run); });
}

void Containers::check_health(const Ptr& of, uint64_t run) {
  containers::ExecRequest request;
  Duration timeout{};
  {
    std::unique_lock lock(mutex_);
    if (of->run != run || !of->is_running()) return;
    if (of->record.status().paused()) {
      lock.unlock();
      return check_later(of, run);
    }
    const containers::Health& health = of->spec().health();
    if (health.shell()) {
      for (const char* word : {"/bin/sh", "-c"}) request.add_command(word);
    }
    request.mutable_command()->MergeFrom(health.test());
    timeout = Duration(health.timeout());
  }
  request.set_container(of->id());
  const auto check = std::make_shared<HealthCheck>();
  // That containerd is away says nothing of the container.
  const auto not_run = [this, of, run, check](const Error& error) {
    if (error.code == ErrorClass::kUnavailable) return check_later(of, run);
    checked(of, run, check->finish(kNoExitCode, error.message));
  };
  containers::ExecResponse response;
  const auto exec = prepare_exec(of, request, response, kHealthExec);
  if (!exec) return not_run(exec.error());
  if (const Status opened = check->output.open(response.stdout(), response.stderr()); !opened) {
    forget_exec(of, *exec);
    return not_run(opened.error());
  }
  keep_draining(crew_, check);
  {
    const std::lock_guard lock(mutex_);
    Exec& process = of->execs[*exec];
    process.detached = true;  // no client will ask for its exit code
    process.waiters.emplace_back([this, of, run, check, timeout](const Result<int32_t>& code) {
      if (!code) return checked(of, run, check->finish(kNoExitCode, code.error().message));
      checked(of, run, check->finish(*code, check->timed_out ? timeout_message(timeout) : ""));
    });
  }
  containers::StartExecRequest start;
  start.set_container(of->id());
  start.set_exec(*exec);
  if (const auto started = start_exec(start); !started) return not_run(started.error());
  // Whose time is over fails by its end.
  crew_.after(timeout, [this, of, exec = *exec, weak = std::weak_ptr(check)] {
    {
      const std::lock_guard lock(mutex_);
      const auto process = of->execs.find(exec);
      if (process == of->execs.end() || process->second.exit_code) return;
    }
    if (const auto late = weak.lock()) late->timed_out = true;
    (void)signal(of, exec, kKill, false);
  });
}

void Containers::checked(const Ptr& of, uint64_t run, containers::HealthCheckResult result) {
  const bool healthy = result.exit_code() == 0;
  bool is_news = false;
  {
    std::unique_lock lock(mutex_);
    if (of->run != run || !of->is_running()) return;
    // A check that a pause interrupted says nothing about the container.
    const bool interrupted = result.started_at() < of->resumed_at && of->resumed_at <= wall_now();
    if (of->record.status().paused() || interrupted) {
      lock.unlock();
      return check_later(of, run);
    }
    const bool first = of->health_log.empty();
    of->health_log.push_back(std::move(result));
    if (of->health_log.size() > kMaxHealthLog) of->health_log.pop_front();
    containers::ContainerStatus& status = *of->record.mutable_status();
    const containers::Health& health = of->spec().health();
    const bool starts =
        status.health() == "starting" && wall_now() - status.started_at() < health.start_period();
    const std::string before = status.health();
    const uint32_t failures = status.failing_streak();
    if (healthy) {
      status.set_failing_streak(0);
      status.set_health("healthy");
    } else if (!starts) {
      status.set_failing_streak(status.failing_streak() + 1);
      if (status.failing_streak() >= health.retries()) status.set_health("unhealthy");
    }
    if (status.health() != before) emit_event(of->record, "health_status: " + status.health());
    // Who waits for it to become healthy hears why it does not.
    is_news = status.health() != before ||
              (before == "starting" && (first || status.failing_streak() != failures));
    changed_.notify_all();
  }
  if (is_news) tell(of);
  check_later(of, run);
}

}  // namespace shoal::worker
