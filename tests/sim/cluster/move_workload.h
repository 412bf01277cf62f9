// MoveWorkload runs `service move` as the command line does. The first call starts the move, and
// further calls follow it from leader to leader. A step's fault begins after a chosen step of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::control {
class MoveServiceResponse;
}

namespace shoal::cluster_sim {

class MoveWorkload {
 public:
  // Begins a fault, or carries out a single event.
  using Strike = std::function<void(const Step&, HostIndex host, HostIndex peer)>;

  MoveWorkload(Run& run, Strike strike);
  ~MoveWorkload() {
    run_.ledger.on_move_step = [] {};
  }
  MoveWorkload(const MoveWorkload&) = delete;
  MoveWorkload& operator=(const MoveWorkload&) = delete;

  // If the rows are on `target` already, they move to the next host.
  Operator::Outcome perform(const Step& step, HostIndex target);
  // These two run the world. The first one waits until all commands and their faults have ended.
  void wait();
  // Once all faults have ended, waits for the moves, and undoes a scaling to zero. If the
  // managers cannot know which copy is the latest, the operator names it.
  void wind_up();

 private:
  struct Command {
    Step step;
    HostIndex source = 0;
    HostIndex target = 0;
    Instant asked{};
    Operator::Outcome outcome{};
    std::string move{};  // its ID, once a leader has answered
    uint64_t calls = 0;  // Only the first answer to the latest call counts.
    uint32_t steps = 0;
  };
  using CommandPtr = std::shared_ptr<Command>;

  void call(const CommandPtr& command);
  void answered(const CommandPtr& command, const Status& status,
                const shoal::control::MoveServiceResponse& response);
  void count_step();
  void strike(const Command& command);
  void forbid_starts();
  bool may_be_unknown(HostIndex holder) const;

  Run& run_;
  const Strike strike_;
  std::vector<CommandPtr> open_;
  size_t faults_to_end_ = 0;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
