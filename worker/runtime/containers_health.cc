// Health checks: a command in the container, again and again; see containers.h.
#include <algorithm>

#include "worker/runtime/container.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/host_files.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kKill = 9;
// While it starts, what is healthy is known as soon.
constexpr Duration kStartInterval = std::chrono::seconds(5);

}  // namespace

void Containers::check_later(const Ptr& of, uint64_t run) {
  Duration delay{};
  {
    const std::lock_guard lock(mutex_);
    const containers::Health& health = of->spec().health();
    if (health.test().empty() || of->run != run || !of->is_running()) return;
    delay = Duration(health.interval());
    const bool starts = of->record.status().health() == "starting";
    if (starts && health.start_period() > 0) delay = std::min(delay, kStartInterval);
  }
  crew_.after(delay, [this, of, run] { check_health(of, run); });
}

void Containers::check_health(const Ptr& of, uint64_t run) {
  containers::ExecRequest request;
  Duration timeout{};
  {
    const std::lock_guard lock(mutex_);
    if (of->run != run || !of->is_running()) return;
    const containers::Health& health = of->spec().health();
    if (health.shell()) {
      for (const char* word : {"/bin/sh", "-c"}) request.add_command(word);
    }
    request.mutable_command()->MergeFrom(health.test());
    timeout = Duration(health.timeout());
  }
  request.set_container(of->id());
  request.set_detach(true);
  // That containerd is away says nothing of the container.
  const auto not_run = [this, of, run](const Error& error) {
    if (error.code == ErrorClass::kUnavailable) return check_later(of, run);
    checked(of, run, false);
  };
  containers::ExecResponse response;
  const auto exec = prepare_exec(of, request, response);
  if (!exec) return not_run(exec.error());
  {
    const std::lock_guard lock(mutex_);
    of->execs[*exec].waiters.emplace_back(
        [this, of, run](const Result<int32_t>& code) { checked(of, run, code && *code == 0); });
  }
  containers::StartExecRequest start;
  start.set_container(of->id());
  start.set_exec(*exec);
  if (const auto started = start_exec(start); !started) return not_run(started.error());
  // Whose time is over fails by its end.
  crew_.after(timeout, [this, of, exec = *exec] {
    {
      const std::lock_guard lock(mutex_);
      if (!of->execs.contains(exec)) return;
    }
    (void)signal(of, exec, kKill, false);
  });
}

void Containers::checked(const Ptr& of, uint64_t run, bool healthy) {
  bool is_news = false;
  {
    const std::lock_guard lock(mutex_);
    if (of->run != run || !of->is_running()) return;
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
    // Who waits for it to become healthy hears why it does not.
    is_news =
        status.health() != before || (before == "starting" && status.failing_streak() != failures);
    changed_.notify_all();
  }
  if (is_news) tell(of);
  check_later(of, run);
}

}  // namespace shoal::worker
