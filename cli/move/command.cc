#include "cli/move/command.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/client/terminal/interruption.h"
#include "cli/compose/goal_wait.h"
#include "cli/deploy/report.h"
#include "cli/migrate/fleet.h"
#include "cli/move/data_copy.h"

namespace shoal::cli::moves {
namespace {

using control::MoveServiceRequest;
using migrate::listed;

// A failure is often an election, or the restart of a manager.
constexpr Duration kRestartLimit = std::chrono::minutes(1);
constexpr char kMoveInterrupted[] =
    "The services may stay stopped: run the command again, or name their old node to start them "
    "there.";

class ServiceMove {
 public:
  ServiceMove(Client& client, const ServiceMoveCommand& command)
      : client_(client), command_(command) {}

  Status run() {
    plan_ = SHOAL_TRY(request(MoveServiceRequest::PLAN));
    if (plan_.from().id() == plan_.to().id()) return stay();
    DataCopy preview(client_, plan_, say);
    SHOAL_TRY(preview.check());
    say(format("Moving {} from {} to {}", listed(plan_.services()), plan_.from().hostname(),
               plan_.to().hostname()));
    for (const std::string& note : plan_.notes()) say("Warning: " + note);
    if (command_.dry_run) {
      for (const auto& storage : plan_.storage()) say("  with " + storage_text(storage.source()));
      return ok_status();
    }
    const Interruption interruption(kMoveInterrupted);
    plan_ = SHOAL_TRY(request(MoveServiceRequest::STOP));
    DataCopy copy(client_, plan_, say);
    if (const Status moved = copy_and_switch(copy); !moved) return give_up(moved.error(), copy);
    SHOAL_TRY(await(SHOAL_TRY(start()).to_start(), compose::Goal::kHealthy));
    say(format(
        "Moved {} to {}.{}", listed(plan_.services()), plan_.to().hostname(),
        plan_.storage().empty() ? "" : " The old data stays on " + plan_.from().hostname() + "."));
    return ok_status();
  }

 private:
  static void say(const std::string& line) { deploy::print_text(line + "\n"); }

  Result<control::MovePlan> request(MoveServiceRequest::Phase phase) {
    MoveServiceRequest request;
    request.set_service(command_.service);
    request.set_node(command_.node);
    request.set_phase(phase);
    if (phase == MoveServiceRequest::SWITCH) *request.mutable_copied() = plan_;
    return SHOAL_TRY(client_.call(kMoveService, request)).plan();
  }

  // This ends a move that was interrupted after its switch, and undoes one from before.
  Status stay() {
    if (!command_.dry_run) SHOAL_TRY(await(SHOAL_TRY(start()).to_start(), compose::Goal::kHealthy));
    say(format("The data of {} is on {}.", listed(plan_.services()), plan_.to().hostname()));
    return ok_status();
  }

  Status copy_and_switch(DataCopy& copy) {
    say("Stopping " + listed(plan_.services()));
    SHOAL_TRY(await(plan_.services(), compose::Goal::kStopped));
    SHOAL_TRY(copy.run());
    SHOAL_TRY(request(MoveServiceRequest::SWITCH));
    return ok_status();
  }

  Result<control::MovePlan> start() {
    const Instant end = cluster_->now() + kRestartLimit;
    for (;; cluster_->pause()) {
      Result<control::MovePlan> started = request(MoveServiceRequest::START);
      const ErrorClass code = started ? ErrorClass::kInternal : started.error().code;
      const bool passes = code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded;
      if (passes && cluster_->now() < end) continue;
      if (!started)
        return started.error().wrap("the services stay stopped, so run the command again");
      if (!started->to_start().empty()) {
        say(format("Starting {} on {}", listed(started->to_start()), started->from().hostname()));
      }
      return started;
    }
  }

  Status give_up(const Error& cause, DataCopy& copy) {
    const Result<control::MovePlan> started = start();
    copy.discard();
    if (!started) return Error{cause.code, cause.message + "; " + started.error().message};
    return Error{cause.code, format("{}; the data of {} is on {}", cause.message,
                                    listed(plan_.services()), started->from().hostname())};
  }

  Status await(const google::protobuf::RepeatedPtrField<std::string>& names, compose::Goal goal) {
    const Instant began = cluster_->now();
    for (const std::string& name : names) {
      const Status reached = compose::await_goal(client_, *cluster_, name, goal, began, {});
      if (reached) continue;
      const bool stops = goal == compose::Goal::kStopped;
      return reached.error().wrap(name + (stops ? " has not stopped" : " has not started"));
    }
    return ok_status();
  }

  Client& client_;
  const ServiceMoveCommand& command_;
  const std::unique_ptr<migrate::Fleet> fleet_ = migrate::live_fleet(client_);
  const std::unique_ptr<deploy::Cluster> cluster_ = deploy::live_cluster(client_, fleet_->shoal());
  control::MovePlan plan_;
};

}  // namespace

Status execute(Client& client, const ServiceMoveCommand& command) {
  return ServiceMove(client, command).run();
}

}  // namespace shoal::cli::moves
