// CopyMarker is the shell of control/left_copies.h on the leader. It asks the nodes for the marks,
// and drops each entry that is settled.
//
// Thread rule: strand.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/control/left_copies.h"
#include "manager/dispatcher/server.h"

namespace shoal::manager {

class CopyMarker {
 public:
  CopyMarker(Strand& strand, Clock& clock, Replica& replica, DispatcherServer& dispatcher)
      : clock_(clock), replica_(replica), dispatcher_(dispatcher), timer_(strand.make_timer()) {}

  void applied(const std::vector<Change>& changes);
  void leader_changed();
  void stop();

 private:
  void wake_in(Duration delay);
  void tick();
  void mark(const control::LeftCopy& copy);
  void forget(const control::LeftCopy& copy);

  Clock& clock_;
  Replica& replica_;
  DispatcherServer& dispatcher_;
  std::unique_ptr<Timer> timer_;
  Instant due_ = Instant::max();  // of the timer
  bool stopped_ = false;
  bool waits_ = false;      // A record has an entry, so any change may make it due.
  std::set<NodeId> asked_;  // Each node gets one call at a time.
  Lifetime lifetime_;
};

}  // namespace shoal::manager
