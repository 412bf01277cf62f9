#include "manager/orchestrator_loop.h"

#include "base/runtime/log.h"
#include "manager/orchestrator/recovery_wait.h"
#include "model/settings/generic_resource_codec.h"
#include "model/spec/task_spec.h"

namespace shoal::manager {
namespace {

// A new leader asks again after this whether its store is complete.
constexpr Duration kCatchUpAgain = std::chrono::milliseconds(50);
// Timers are monotonic, but deadlines follow the wall clock, which may be stepped.
constexpr Duration kWallClockCheck = std::chrono::seconds(10);

}  // namespace

OrchestratorLoop::OrchestratorLoop(Strand& strand, Clock& clock, Replica& replica, LeaderTime time)
    : strand_(strand),
      clock_(clock),
      replica_(replica),
      survey_(replica.store()),
      core_(replica.store(), replica.rng(), summarize_container, settings::unreserved_resources,
            unapplied_log_setting),
      timer_(strand.make_timer()),
      catch_up_timer_(strand.make_timer()) {
  core_.set_leader_time(std::move(time));
  core_.set_survey(survey_);
}

void OrchestratorLoop::leader_changed() {
  if (stopped_) return;
  core_.step_down();
  survey_.clear();
  publish_warnings();
  // The time of a recovery lies in the future if a former manager's clock was ahead.
  reports_due_ = clock_.now() + kMaxReportWait;
  if (replica_.is_leader()) catch_up();
}

// A new leader's store may lack what the former one decided: planned from it, tasks would be made
// twice.
void OrchestratorLoop::catch_up() {
  replica_.read([this, alive = lifetime_.watch()](const Status& status) {
    if (alive.ended() || stopped_ || !replica_.is_leader()) return;
    // After a recovery, the first plan should know the marks that the nodes have reported so far.
    if (status) run_survey();
    if (status &&
        (clock_.now() >= reports_due_ || !awaits_reports(replica_.store(), replica_.wall()))) {
      core_.become_leader();
      return turn_soon();
    }
    catch_up_timer_->wake_at(clock_.now() + kCatchUpAgain, [this, alive] {
      if (!alive.ended() && !stopped_ && replica_.is_leader() && !core_.leading()) catch_up();
    });
  });
}

void OrchestratorLoop::applied(const std::vector<Change>& changes) {
  core_.applied(changes, replica_.wall());
  if (core_.leading()) turn_soon();
}

void OrchestratorLoop::store_replaced() {
  core_.store_replaced();
  if (!core_.leading()) return;
  core_.become_leader();
  turn_soon();
}

void OrchestratorLoop::copies_reported(const NodeId& node, uint64_t question,
                                       std::optional<std::vector<DataCopy>> copies) {
  survey_.reported(node, question, std::move(copies));
  if (core_.leading()) turn_soon();
}

void OrchestratorLoop::stop() {
  stopped_ = true;
  core_.step_down();
  publish_warnings();
  timer_->cancel();
  catch_up_timer_->cancel();
}

void OrchestratorLoop::publish_warnings() {
  if (std::exchange(warnings_version_, core_.warnings_version()) == core_.warnings_version())
    return;
  std::vector<HealthWarning> warnings = core_.warnings();
  if (warnings == warnings_) return;
  warnings_ = warnings;
  health_.set(std::move(warnings));
}

// Behind what is applied now, so that many changes are one look.
void OrchestratorLoop::turn_soon() {
  if (std::exchange(turning_, true)) return;
  strand_.post([this, alive = lifetime_.watch()] {
    if (alive.ended()) return;
    turning_ = false;
    turn();
  });
}

void OrchestratorLoop::run_survey() {
  CopySurvey::Effects effects = survey_.take_effects(clock_.now());
  for (const NodeId& node : effects.ask) ask_for_copies_(node, effects.question);
  for (RecordCopies& command : effects.commands) {
    const auto answered = [this, node = command.node](const Result<Answer>& answer) {
      survey_.answered(node, answer.ok(), clock_.now());
      turn_soon();
    };
    replica_.propose({replica_.wall(), 0, std::move(command)}, lifetime_.guard(answered));
  }
  for (const ServiceId& service : effects.wake) core_.wake(service);
  if (!effects.wake.empty()) turn_soon();
}

void OrchestratorLoop::turn() {
  if (stopped_ || !core_.leading()) return timer_->cancel();
  for (auto& proposal : core_.take_proposals(replica_.wall())) {
    replica_.propose({replica_.wall(), replica_.rng().next(), std::move(proposal.operation)},
                     [this, alive = lifetime_.watch(),
                      service = proposal.service](const Result<Answer>& answer) {
                       if (alive.ended()) return;
                       if (!answer) {
                         log::debug(
                             "manager",
                             "task changes failed and will be planned again service={} error={}",
                             service.str(), answer.error().message);
                       }
                       core_.answered(service, answer.ok(), replica_.wall());
                       turn_soon();
                     });
  }
  run_survey();
  publish_warnings();
  Instant next = survey_.next_deadline();
  if (const std::optional<WallTime> due = core_.next_deadline()) {
    const Duration wait = std::clamp(*due - replica_.wall(), Duration::zero(), kWallClockCheck);
    next = std::min(next, clock_.now() + wait);
  }
  if (next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, lifetime_.guard([this] { turn(); }));
}

}  // namespace shoal::manager
