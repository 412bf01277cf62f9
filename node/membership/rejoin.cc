#include "node/membership/rejoin.h"

#include <utility>

namespace shoal::node::membership {

Error already_in_cluster() {
  return conflict("this node is already part of a cluster: use `shoal leave` first");
}

void Rejoin::begin(const std::function<Result<HostPort>()>& find_manager, Done done) {
  if (const Status running = steps_.daemon.require_running(); !running) return done(running);
  if (!steps_.worker.running() || steps_.worker.session().reachable) {
    return done(already_in_cluster());
  }
  const Result<HostPort> manager = find_manager();
  if (!manager) return done(manager.error());
  steps_.info("trying the manager that join has named address={}", {manager->str()});
  steps_.worker.try_manager(*manager);
  waiting_.push_back({*manager, clock_.now() + kTimeout, std::move(done)});
}

void Rejoin::review() {
  while (!waiting_.empty()) {
    const std::optional<Status> status = outcome(waiting_.front());
    if (!status) return;
    const Done done = std::move(waiting_.front().done);
    waiting_.pop_front();
    done(*status);
  }
}

std::optional<Status> Rejoin::outcome(const Waiting& waiting) const {
  if (Status running = steps_.daemon.require_running(); !running) return running;
  if (!steps_.worker.running()) return Status(conflict("the join was canceled by a leave"));
  const SessionView session = steps_.worker.session();
  if (session.reachable) return ok_status();
  if (clock_.now() < waiting.deadline) return std::nullopt;
  return Status(deadline_exceeded(
      "this node is a member of the cluster, and keeps trying the manager at " +
      waiting.manager.str() + ", but has no session yet: " + session.error.message));
}

}  // namespace shoal::node::membership
