#include "cli/move/command.h"

#include <thread>

#include "base/types/byte_size.h"
#include "cli/client/terminal/interruption.h"
#include "cli/compose/goal_wait.h"
#include "cli/deploy/report.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::moves {
namespace {

using control::MoveServiceRequest;
using control::MoveServiceResponse;

constexpr Duration kMovePollInterval = std::chrono::milliseconds(50);
constexpr Duration kCopyReportInterval = std::chrono::seconds(10);
// A failure is often an election, or the restart of a manager.
constexpr Duration kMoveOutageLimit = std::chrono::minutes(1);

void say_of_move(const std::string& line) { deploy::print_text(line + "\n"); }

// Prints the move's log as it grows, and returns the last report.
Result<MoveServiceResponse> follow_move(const Client& client, deploy::Cluster& cluster,
                                        MoveServiceRequest request, MoveServiceResponse state) {
  request.set_follow(state.id());
  Instant answered = cluster.now();
  Instant printed_at = answered;
  for (int printed = 0;; std::this_thread::sleep_for(kMovePollInterval)) {
    for (; printed < state.log_size(); ++printed) {
      say_of_move(state.log(printed));
      printed_at = cluster.now();
    }
    if (state.done()) return state;
    if (state.copied_bytes() != 0 && answered - printed_at >= kCopyReportInterval) {
      say_of_move("  " + rough_size(state.copied_bytes()) + " so far");
      printed_at = answered;
    }
    Client fresh(client.socket(), client.timeout_seconds());
    Result<MoveServiceResponse> next = fresh.call(kMoveService, request);
    if (next) {
      state = *std::move(next);
      answered = cluster.now();
      continue;
    }
    const ErrorClass code = next.error().code;
    if (code != ErrorClass::kUnavailable && code != ErrorClass::kDeadlineExceeded) return next;
    if (cluster.now() - answered > kMoveOutageLimit) {
      return next.error().wrap("the move continues, but its progress is unknown");
    }
  }
}

}  // namespace

Status execute(Client& client, const ServiceMoveCommand& command) {
  MoveServiceRequest request;
  request.set_service(command.service);
  request.set_node(command.node);
  request.set_phase(MoveServiceRequest::LEADER);
  request.set_dry_run(command.dry_run);
  request.set_replace(command.replace);
  const Result<MoveServiceResponse> begun = client.call(kMoveService, request);
  // A leader of 0.6.0 does not know the phase.
  if (!begun && begun.error().code == ErrorClass::kInvalidArgument) {
    return invalid_argument(begun.error().message +
                            "; if the managers run different releases, upgrade them first");
  }
  if (!begun) return begun.error();

  const Interruption interruption("Run the command again to follow the move.");
  const std::unique_ptr<migrate::Fleet> fleet = migrate::live_fleet(client);
  const std::unique_ptr<deploy::Cluster> cluster = deploy::live_cluster(client, fleet->shoal());
  const MoveServiceResponse end = SHOAL_TRY(follow_move(client, *cluster, request, *begun));
  if (!end.failure().empty()) return conflict(end.failure());
  const Instant began = cluster->now();
  for (const std::string& name : end.started()) {
    const Status healthy =
        compose::await_goal(client, *cluster, name, compose::Goal::kHealthy, began, {});
    if (!healthy) return healthy.error().wrap(name + " has not started");
  }
  if (!end.summary().empty()) say_of_move(end.summary());
  return ok_status();
}

}  // namespace shoal::cli::moves
