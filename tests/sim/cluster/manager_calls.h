// The calls on a manager's cluster port that do not belong to a session: those of the CA, and those
// that change or compare Raft groups. They cross the simulated network, but are not encoded.
#pragma once

#include <any>
#include <functional>
#include <stop_token>
#include <vector>

#include "tests/sim/cluster/daemon_context.h"

namespace shoal::cluster_sim {

using CallAnswer = Result<std::any>;
using CallDone = std::function<void(CallAnswer)>;
// It runs on the strand of the manager that was called.
using Serve = std::function<void(ManagerDaemon&, const manager::Caller&, const CallDone&)>;

// Calls `done` once on the client's strand.
void call_manager(Network& network, Process& client, const HostPort& address, Duration timeout,
                  const Serve& serve, const CallDone& done);

struct LeaderCall {
  std::vector<HostPort> managers;  // They are tried in turn, and a follower forwards the call.
  Duration timeout{};
  std::stop_token stop{};
  bool repeats_refusals = false;  // Otherwise only a transient error is tried again.
};

// These two block the lifecycle thread.
CallAnswer call_once(DaemonContext& context, const HostPort& address, const Serve& serve);
CallAnswer call_leader(DaemonContext& context, const LeaderCall& call, const Serve& serve);

inline bool is_transient(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded;
}

}  // namespace shoal::cluster_sim
