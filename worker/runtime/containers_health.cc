// Schedules health checks, and judges their results; see containers.h.
#include <algorithm>

#include "worker/runtime/container.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"

namespace shoal::worker {
namespace {

// While it starts, what is healthy is known as soon.
constexpr Duration kStartInterval = std::chrono::seconds(5);
constexpr size_t kMaxHealthLog = 5;  // Docker's limit

}  // namespace

void Containers::check_later(const Ptr& of, uint64_t run) {
  Duration delay{};
  {
    const std::lock_guard lock(table_.mutex());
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
  {
    std::unique_lock lock(table_.mutex());
    if (of->run != run || !of->is_running()) return;
    if (of->record.status().paused()) {
      lock.unlock();
      return check_later(of, run);
    }
  }
  probes_.run(of, [this, of, run](std::optional<containers::HealthCheckResult> result) {
    if (!result) return check_later(of, run);
    checked(of, run, std::move(*result));
  });
}

void Containers::checked(const Ptr& of, uint64_t run, containers::HealthCheckResult result) {
  const bool healthy = result.exit_code() == 0;
  bool is_news = false;
  {
    std::unique_lock lock(table_.mutex());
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
    table_.notify();
  }
  if (is_news) table_.tell(of);
  check_later(of, run);
}

}  // namespace shoal::worker
