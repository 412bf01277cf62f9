#include "containers/engine/lifecycle_events.h"

#include <algorithm>

#include "containers/volumes/volume_record.h"

namespace shoal::worker {
namespace {

// Emits `action` for each network of `container` that `except` lacks.
void emit_for_networks(const containers::Container& container, const char* action,
                       const containers::ContainerStatus& except = {}) {
  for (const auto& item : container.status().networks()) {
    const containers::NetworkInfo& network = item.second;
    const auto is_same = [&](const auto& other) { return other.second.id() == network.id(); };
    if (std::any_of(except.networks().begin(), except.networks().end(), is_same)) continue;
    events::emit(
        "network", action, network.id(),
        {{"container", container.id()}, {"name", network.name()}, {"type", network.driver()}});
  }
}

}  // namespace

void emit_start_events(const containers::Container& container) {
  emit_for_networks(container, "connect");
  for (const containers::Mount& mount : container.spec().mounts()) {
    if (mount.type() != "volume") continue;
    events::emit("volume", "mount", mount.source(),
                 {{"container", container.id()},
                  {"destination", mount.target()},
                  {"driver", driver_name(mount.volume_plugin())},
                  {"propagation", mount.propagation()},
                  {"read/write", mount.read_only() ? "false" : "true"}});
  }
  emit_event(container, "start");
}

void emit_exit_events(const containers::Container& container) {
  emit_for_networks(container, "disconnect");
  for (const containers::Mount& mount : container.spec().mounts()) {
    if (mount.type() != "volume") continue;
    events::emit("volume", "unmount", mount.source(),
                 {{"container", container.id()}, {"driver", driver_name(mount.volume_plugin())}});
  }
  const containers::ContainerStatus& status = container.status();
  const int64_t seconds = (status.finished_at() - status.started_at()) / 1'000'000'000;
  emit_event(container, "die",
             {{"execDuration", std::to_string(std::max<int64_t>(seconds, 0))},
              {"exitCode", std::to_string(status.exit_code())}});
}

void emit_network_changes(const containers::Container& before, const containers::Container& after) {
  if (after.status().pid() == 0) return;
  emit_for_networks(before, "disconnect", after.status());
  emit_for_networks(after, "connect", before.status());
}

}  // namespace shoal::worker
