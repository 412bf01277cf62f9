#include "containers/engine/oom_watcher.h"

#include <vector>

#include "containers/containerd/task_calls.h"
#include "containers/containerd/timestamps.h"
#include "containers/table/container_record.h"

namespace shoal::worker {

void OomWatcher::follow_events(Duration waited) {
  if (stopping_.stop_requested()) return;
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

void OomWatcher::on_oom(const containerd::Envelope& envelope) {
  containerd::TaskOom event;
  if (!event.ParseFromString(envelope.event().value())) return;
  const int64_t at = nanoseconds_of(envelope.timestamp());
  const std::lock_guard lock(table_.mutex());
  const auto found = table_.all().find(event.container_id());
  if (found == table_.all().end() || is_placeholder(found->second->record)) return;
  const ContainerPtr& of = found->second;
  if (at < of->record.status().started_at()) return;  // it is about an earlier run
  crew_.post([this, of, run = of->run] { driver_.post(of, lifecycle::OutOfMemory{run}); });
}

void OomWatcher::find_missed_ooms() {
  std::vector<std::pair<ContainerPtr, uint64_t>> limited;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      const bool may_have = of->is_running() && of->spec().resources().memory() > 0;
      if (may_have && !of->record.status().oom_killed()) limited.emplace_back(of, of->run);
    }
  }
  for (const auto& [of, run] : limited) {
    const Result<bool> killed = has_oom_kills(containerd_, of->id());
    if (!killed && killed.error().code == ErrorClass::kUnavailable) return;
    if (killed && *killed) driver_.post(of, lifecycle::OutOfMemory{run});
  }
}

}  // namespace shoal::worker
