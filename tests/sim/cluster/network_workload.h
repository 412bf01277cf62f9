// NetworkWorkload runs `network update` as the command line does, and writes each run into the
// ledger. The first call starts the update, and further calls follow it from leader to leader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::control {
class UpdateNetworkResponse;
}

namespace shoal::cluster_sim {

class NetworkWorkload {
 public:
  // The operator interrupts the command after this time. It covers all timeouts of one leader.
  static constexpr Duration kCommandLimit = 90s;

  NetworkWorkload(Run& run, ActiveFaults& faults) : run_(run), faults_(faults) {}

  // `host` gets the step's fault, if it has one.
  Operator::Outcome perform(const Step& step, HostIndex host);
  // Runs the world until all commands and their faults have ended.
  void wait();
  // Repeats each network's last command without force, which a cluster at rest must accept. It runs
  // the world.
  void wind_up();

 private:
  struct Session {
    NetworkRequest* request = nullptr;
    Operator::Outcome outcome;
    uint64_t calls = 0;  // Only the first answer to the latest call counts.
  };
  using SessionPtr = std::shared_ptr<Session>;

  SessionPtr start(const NetworkRequest& wanted);
  void call(const SessionPtr& session);
  void answered(const SessionPtr& session, const Status& status,
                const shoal::control::UpdateNetworkResponse& response);
  void await_fault(const SessionPtr& session, const Step& step, HostIndex host);

  Run& run_;
  ActiveFaults& faults_;
  size_t faults_to_end_ = 0;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
