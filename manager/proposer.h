// Proposer hands a manager's commands to its Raft driver. It refuses what other managers could not
// apply, and sends the commands of one turn of the strand together.
//
// Thread rule: the strand owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "raft/driver/driver.h"

namespace shoal::manager {

// Returns the configuration that a Proposer needs its driver to have.
raft::DriverConfig driver_config(raft::RaftId id, std::vector<raft::Member> peers);

class Proposer {
 public:
  // Returns the answer of the command that was applied last.
  using LastAnswer = std::function<Result<Answer>()>;

  // The driver must be stopped before this object is destroyed.
  Proposer(Strand& strand, const Replica& replica, raft::Driver& driver, LastAnswer last_answer)
      : strand_(strand), replica_(replica), driver_(driver), last_answer_(std::move(last_answer)) {}

  // See Replica::propose().
  void propose(Command command, AnswerDone done);

 private:
  Strand& strand_;
  const Replica& replica_;
  raft::Driver& driver_;
  const LastAnswer last_answer_;
  bool flush_due_ = false;
  uint64_t pending_addresses_ = 0;  // The unanswered proposals may allocate this many.
  Lifetime lifetime_;
};

}  // namespace shoal::manager
