// LoneSpaces: the namespaces on network "none", which may be on no other: overlays' data plane asks
// too. From any thread.
#pragma once

#include <mutex>
#include <set>
#include <string>

#include "base/types/result.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

class LoneSpaces {
 public:
  void note(const NamespaceRef& space, bool alone) {
    const std::lock_guard lock(mutex_);
    if (alone) {
      spaces_.insert(space_key(space));
    } else {
      spaces_.erase(space_key(space));
    }
  }
  // kConflict while it is on "none".
  Status may_join(const NamespaceRef& space) const {
    const std::lock_guard lock(mutex_);
    if (!spaces_.contains(space_key(space))) return ok_status();
    return conflict(
        "that namespace is on network \"none\", and so can be on no other: detach it from there "
        "first");
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::string> spaces_;  // space_key()
};

}  // namespace shoal::worker
