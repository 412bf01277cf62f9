// containerd's events, from which a container gets State.OOMKilled; see containers.h.
//
// containerd does not replay events, and a shim may publish an OOM event after the exit that it
// caused. So the cgroup's count of OOM kills is read too: when a container exits, and after each
// new subscription.
#include <vector>

#include "base/runtime/log.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";

uint64_t oom_kills_in(const google::protobuf::Any& metrics) {
  if (metrics.type_url().ends_with("cgroups.v1.Metrics")) {
    containerd::CgroupV1Metrics v1;
    return v1.ParseFromString(metrics.value()) ? v1.memory_oom_control().oom_kill() : 0;
  }
  containerd::CgroupV2Metrics v2;
  const bool parsed =
      metrics.type_url().ends_with("cgroups.v2.Metrics") && v2.ParseFromString(metrics.value());
  return parsed ? v2.memory_events().oom_kill() : 0;
}

}  // namespace

// Occupies a thread until the subscription ends, and then subscribes again.
void Containers::follow_events(Duration waited) {
  if (is_stopping()) return;
  containerd::SubscribeRequest request;
  request.add_filters("topic==\"/tasks/oom\",namespace==\"" + containerd_.space() + "\"");
  // containerd does not confirm a subscription. After this delay, it is in place or has failed.
  crew_.after(kWatchAgain, [this] { find_missed_ooms(); });
  const auto subscribed = std::chrono::steady_clock::now();
  (void)containerd_.each(kSubscribe, request, Duration::zero(),
                         [this](const containerd::Envelope& envelope) { on_oom(envelope); });
  const bool worked = std::chrono::steady_clock::now() - subscribed > kWatchAgain;
  const Duration delay = kCallBackoff.after(worked ? Duration::zero() : waited);
  crew_.after(delay, [this, delay] { follow_events(delay); });
}

void Containers::on_oom(const containerd::Envelope& envelope) {
  containerd::TaskOom event;
  if (!event.ParseFromString(envelope.event().value())) return;
  const int64_t at = envelope.timestamp().seconds() * 1'000'000'000 + envelope.timestamp().nanos();
  const std::lock_guard lock(table_.mutex());
  const auto found = table_.all().find(event.container_id());
  if (found == table_.all().end()) return;
  const Ptr& of = found->second;
  if (at < of->record.status().started_at()) return;  // it is about an earlier run
  crew_.post([this, of, run = of->run] { note_oom(of, run); });
}

void Containers::find_missed_ooms() {
  std::vector<std::pair<Ptr, uint64_t>> limited;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      const bool may_have = of->is_running() && of->spec().resources().memory() > 0;
      if (may_have && !of->record.status().oom_killed()) limited.emplace_back(of, of->run);
    }
  }
  for (const auto& [of, run] : limited) {
    const Result<bool> killed = has_oom_kills(of);
    if (!killed && killed.error().code == ErrorClass::kUnavailable) return;
    if (killed && *killed) note_oom(of, run);
  }
}

// The cgroup exists until the task is deleted.
Result<bool> Containers::has_oom_kills(const Ptr& of) {
  containerd::TaskMetricsRequest request;
  request.add_filters("id==\"" + of->id() + "\"");
  const auto response = SHOAL_TRY(containerd_.call(kTaskMetrics, request));
  return !response.metrics().empty() && oom_kills_in(response.metrics(0).data()) > 0;
}

void Containers::note_oom(const Ptr& of, uint64_t run) {
  const std::lock_guard turn(of->turn);
  {
    const std::lock_guard lock(table_.mutex());
    if (of->run != run || !of->is_running() || of->record.status().oom_killed()) return;
    of->record.mutable_status()->set_oom_killed(true);
    emit_event(of->record, "oom");
  }
  log::warn(kLog, "a container ran out of memory id={} name={}", of->id(), of->spec().name());
  (void)save(of);
}

// Call this before the signal is sent, so that "kill" precedes "die".
void Containers::emit_kill(const Ptr& of, uint64_t run, uint32_t signal) {
  const std::lock_guard lock(table_.mutex());
  if (of->run != run || !of->is_running()) return;
  emit_event(of->record, "kill", {{"signal", std::to_string(signal)}});
}

}  // namespace shoal::worker
