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
      core_(replica.store(), replica.rng(), summarize_container, settings::unreserved_resources,
            unapplied_log_setting),
      timer_(strand.make_timer()),
      catch_up_timer_(strand.make_timer()) {
  core_.set_leader_time(std::move(time));
}

void OrchestratorLoop::leader_changed() {
  if (stopped_) return;
  core_.step_down();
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
  publish_warnings();
  const auto next = core_.next_deadline();
  if (!next) return timer_->cancel();
  timer_->wake_at(
      clock_.now() + std::clamp(*next - replica_.wall(), Duration::zero(), kWallClockCheck),
      lifetime_.guard([this] { turn(); }));
}

}  // namespace shoal::manager
