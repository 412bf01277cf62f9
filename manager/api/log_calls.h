// LogCalls: `service logs` at the manager that is asked. It reads the leader's LogSource, here or
// by control.Cluster on the leader's cluster port, and passes the pieces on at the caller's pace.
//
// When the leader changes it goes on with the next one, from where the logs were read to: a caller
// notices a pause. Without any leader for kLeaderPatience it gives up.
//
// Thread rule: strand.
#pragma once

#include <memory>
#include <set>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/cluster_call.h"
#include "manager/api/leader_calls.h"
#include "manager/api/log_fetch.h"
#include "manager/api/log_source.h"
#include "manager/api/replica.h"

namespace shoal::manager {

class LogCalls {
 public:
  static constexpr Duration kLeaderPatience = std::chrono::seconds(20);
  static constexpr Duration kTryAgain = std::chrono::milliseconds(200);

  // `channels`: to other managers.
  LogCalls(Strand& strand, Replica& replica, LeaderCalls& channels, LogSource& source)
      : strand_(strand), replica_(replica), channels_(channels), source_(source) {}
  ~LogCalls() { stop(); }

  void start(std::shared_ptr<LogStream> stream);
  void leader_changed();
  // Ends all. Later ones are refused.
  void stop();

 private:
  struct Call;
  using CallPtr = std::shared_ptr<Call>;

  void step(const CallPtr& call);
  void read_here(const CallPtr& call);
  void read_there(const CallPtr& call, const std::string& leader);
  void take(const CallPtr& call, shoal::control::ServiceLogsResponse piece,
            std::function<void()> taken);
  void ended(const CallPtr& call, const Status& status);
  void write(const CallPtr& call);
  void let_go(const CallPtr& call);
  void drop(const CallPtr& call);

  Strand& strand_;
  Replica& replica_;
  LeaderCalls& channels_;
  LogSource& source_;
  std::set<CallPtr> calls_;
  bool stopped_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
