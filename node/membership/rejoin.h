// Rejoin serves `join` on a node that is in a cluster already. Without a session, the node takes
// the address of its own cluster's manager from the request, and changes nothing else.
//
// The answer waits for the session without blocking the lifecycle thread, which may first have to
// install a renewed certificate or point a former manager at its successor.
//
// Thread rule: lifecycle thread.
#pragma once

#include <deque>

#include "base/ports/ports.h"
#include "node/membership/steps.h"

namespace shoal::node::membership {

class Rejoin {
 public:
  // It outlasts a try of an unreachable manager, and the patience of the generation fence.
  static constexpr Duration kTimeout = std::chrono::seconds(20);

  using Done = std::function<void(const Status&)>;

  Rejoin(const Steps& steps, const Clock& clock) : steps_(steps), clock_(clock) {}

  // `find_manager` must fail unless the token and the manager belong to this node's cluster.
  void begin(const std::function<Result<HostPort>()>& find_manager, Done done);
  // Answers the requests whose wait is over. Call it every second, and when the worker or the
  // daemon stops.
  void review();

 private:
  struct Waiting {
    HostPort manager;
    Instant deadline;
    Done done;
  };

  std::optional<Status> outcome(const Waiting& waiting) const;

  const Steps steps_;
  const Clock& clock_;
  std::deque<Waiting> waiting_;
};

Error already_in_cluster();

}  // namespace shoal::node::membership
