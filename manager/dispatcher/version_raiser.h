// VersionRaiser decides when the leader proposes a higher cluster version
// (model/cluster_version.h). Pure, and part of the Dispatcher.
#pragma once

#include <optional>

#include "manager/store/cluster_version.h"

namespace shoal::manager {

class VersionRaiser {
 public:
  // A proposal that has had no effect is repeated after `retry`.
  VersionRaiser(const Store& store, Duration retry) : store_(store), retry_(retry) {}

  // Call it when a node has changed or was removed, and when the store was loaded.
  void review() {
    if (due_ == Instant::max() && cluster_version(store_) < state_version()) due_ = Instant();
  }
  void clear() { due_ = Instant::max(); }

  std::optional<RaiseClusterVersion> take_command(Instant now) {
    if (now < due_) return std::nullopt;
    clear();
    if (!can_raise_version(store_)) return std::nullopt;
    due_ = now + retry_;
    return RaiseClusterVersion{state_version()};
  }
  Instant next_deadline() const { return due_; }

 private:
  const Store& store_;
  const Duration retry_;
  Instant due_ = Instant::max();
};

}  // namespace shoal::manager
