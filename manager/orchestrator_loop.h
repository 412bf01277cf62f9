// OrchestratorLoop: while this manager leads, proposes what the Orchestrator wants.
//
// Everything on the strand.
#pragma once

#include <memory>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/orchestrator/orchestrator.h"

namespace shoal::manager {

class OrchestratorLoop {
 public:
  OrchestratorLoop(Strand& strand, Clock& clock, Replica& replica, LeaderTime time);

  void leader_changed();
  void applied(const std::vector<Change>& changes);
  void store_replaced();
  // See StopClocks::pause().
  void pause_stops(const std::function<bool(const Task&)>& is_queued) {
    core_.stops().pause(is_queued, replica_.wall());
  }
  // These two connect the CopySurvey to the nodes' sessions.
  using AskForCopies = std::function<void(const NodeId&, uint64_t question)>;
  void set_copy_asker(AskForCopies ask) { ask_for_copies_ = std::move(ask); }
  void copies_reported(const NodeId& node, uint64_t question,
                       std::optional<std::vector<DataCopy>> copies);
  void stop();

 private:
  void catch_up();
  void turn_soon();
  void turn();
  void run_survey();
  void publish_warnings();

  Strand& strand_;
  Clock& clock_;
  Replica& replica_;
  CopySurvey survey_;
  AskForCopies ask_for_copies_ = [](const NodeId&, uint64_t) {};
  Orchestrator core_;
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<Timer> catch_up_timer_;
  Instant reports_due_;
  health::Source health_;
  std::vector<HealthWarning> warnings_;  // that health_ has
  uint64_t warnings_version_ = 0;
  bool turning_ = false;
  bool stopped_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
