// WorkerContext holds what all parts of a Worker share: the ports, the latest information from the
// leader, and the lifetime that Worker::stop() ends. The strand owns it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/types/lifetime.h"
#include "worker/assignments/feed.h"
#include "worker/overlay/ports.h"

namespace shoal::worker {

struct WorkerContext {
  const NodeId self;
  Ports ports;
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
  // Returns the overlay endpoints of this node.
  const EndpointTable::Endpoints& locals() const {
    return ports.sandboxes.table().all(Scope::kOverlay);
  }
  void notify_change() const {
    if (ports.on_change) ports.on_change();
  }
  // `callback` is not called after the worker has stopped.
  void wake_after(Timer& timer, Duration delay, std::function<void()> callback) const {
    timer.wake_at(ports.clock.now() + delay, lifetime.guard(std::move(callback)));
  }
};

}  // namespace shoal::worker
