// ReadyProbes derives the paths that can be checked now from those that should be. A path is ready
// when its overlay has a probe socket. An update costs what has changed. Pure.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "worker/overlay/paths/probe_target.h"

namespace shoal::worker {

class ReadyProbes {
 public:
  struct Carrier {
    ProbeTarget sample;  // It describes the overlay.
    size_t targets = 0;
  };
  // Adds what only the host knows about a target, such as the path's MTU.
  using Complete = std::function<void(ProbeTarget&)>;

  // `wanted` is sorted by path.
  void set_wanted(const ProbeTargets& wanted);
  // The overlays that the wanted paths use.
  const std::map<NetworkId, Carrier>& carriers() const { return carriers_; }
  // The next update() completes all targets again.
  void outdate_all() { all_outdated_ = true; }
  // The overlays in `open` have a socket. Returns whether ready() has changed.
  bool update(const std::set<NetworkId>& open, const Complete& complete);
  const ProbeTargets& ready() const { return ready_; }

 private:
  bool update_target(ProbeTarget target, const Complete& complete);

  ProbeTargets wanted_;
  ProbeTargets ready_;
  std::map<NetworkId, Carrier> carriers_;
  std::set<NetworkId> open_;
  std::set<PathKey> outdated_;
  bool all_outdated_ = false;
};

}  // namespace shoal::worker
