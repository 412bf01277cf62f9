// OverlayGuards keeps a Guard (worker/kernel/guard.h) in each overlay's namespace.
// Single-threaded; the Engine owns it.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "worker/kernel/guard.h"
#include "worker/overlay/reconcile/overlay_model.h"

namespace shoal::worker {

class OverlayGuards {
 public:
  // Takes all members of the model. Call it first, and again after release().
  void set_members(const OverlayModel& model);
  void change_members(const NetworkId& network,
                      const TrackedSet<vxlan::GuardMember>::Changes& changes);
  // Call this before creating the overlay's ports. `look` checks for changes by other processes.
  // Returns true if it repaired one.
  bool extend(const OverlayModel& model, const vxlan::NamespaceFd& space, bool look);
  // Call this after deleting ports, and only once the state is complete. Until then, the addresses
  // that an earlier process knew stay protected.
  void prune();
  // Whether the kernel has refused the overlay's table.
  bool is_failing(const NetworkId& network) const;
  // Closes the sockets that would keep the overlay's namespace alive.
  void release(const NetworkId& network);

 private:
  struct Guarded {
    std::unique_ptr<Guard> guard;
    std::set<vxlan::GuardMember> members;  // The guard has these.
  };

  std::map<NetworkId, Guarded> guards_;
};

}  // namespace shoal::worker
