// ClusterView holds the latest information from the leader, and the lifetime of the parts that
// follow it. The strand owns it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/ports/ports.h"
#include "base/types/lifetime.h"
#include "worker/assignments/feed.h"

namespace shoal::worker {

struct ClusterView {
  const NodeId self;
  Clock& clock;
  const std::function<std::unique_ptr<Timer>()> make_timer;
  const std::function<void()> on_change;  // It may be empty.
  AssignmentFeed assignments;
  std::optional<ClusterInfo> cluster{};
  Lifetime lifetime{};

  const Catalogue& catalogue() const { return assignments.catalogue(); }
  // Returns null if the catalogue lacks the network.
  const manager::Network* network(const NetworkId& id) const {
    const auto known = catalogue().networks().find(id);
    return known == catalogue().networks().end() ? nullptr : known->second.get();
  }
  std::string network_name(const NetworkId& id) const {
    const manager::Network* const known = network(id);
    return known == nullptr ? id.str() : known->spec.name;
  }
  void notify_change() const {
    if (on_change) on_change();
  }
  // `callback` is not called after the worker has stopped.
  void wake_after(Timer& timer, Duration delay, std::function<void()> callback) const {
    timer.wake_at(clock.now() + delay, lifetime.guard(std::move(callback)));
  }
};

}  // namespace shoal::worker
