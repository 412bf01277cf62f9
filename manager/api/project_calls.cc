#include "manager/api/project_calls.h"

#include <algorithm>

#include "base/types/error_reason.h"
#include "manager/control/data_moves.h"
#include "model/spec/task_spec.h"
#include "model/wire/release_wire.h"
#include "proto/control_projects.pb.h"

namespace shoal::manager {
namespace {

using shoal::control::MoveServiceRequest;
using shoal::control::MoveServiceResponse;

// The leader itself may change a service between a plan and its command.
constexpr int kMoveAttempts = 5;

shoal::control::MovePlan describe_move(const Store& store, const control::MovePlan& plan) {
  shoal::control::MovePlan out;
  out.mutable_from()->set_id(plan.from->id.str());
  out.mutable_from()->set_hostname(store.node_name(plan.from->id));
  out.mutable_to()->set_id(plan.to->id.str());
  out.mutable_to()->set_hostname(store.node_name(plan.to->id));
  for (const Service* service : plan.services) {
    out.add_services(service->spec.name);
    if (control::starts_after_move(*service)) out.add_to_start(service->spec.name);
  }
  for (const control::MovedStorage& storage : plan.storage) {
    shoal::control::MovePlan::Storage& added = *out.add_storage();
    added.set_source(storage.source);
    added.set_target(storage.target);
    added.set_read_only(storage.read_only);
    added.set_of_project(storage.of_project);
    added.set_in_directory(storage.in_directory);
  }
  out.mutable_notes()->Assign(plan.notes.begin(), plan.notes.end());
  return out;
}

// Fills in the response, and returns the command of the phase, if it has one.
Result<std::optional<Command>> plan_move_phase(const Store& store, const ClusterCall& call,
                                               control::Draw draw) {
  const auto& request = request_of<MoveServiceRequest>(call);
  if (!MoveServiceRequest::Phase_IsValid(request.phase())) {
    return invalid_argument("unknown phase of a move");
  }
  const bool starts = request.phase() == MoveServiceRequest::START;
  const control::MovePlan plan = SHOAL_TRY(
      starts ? control::find_companions(store, request.service(), summarize_container)
             : control::plan_move(store, request.service(), request.node(), summarize_container));
  const auto& described = *response_of<MoveServiceResponse>(call).mutable_plan() =
      describe_move(store, plan);
  if (starts) return std::optional(SHOAL_TRY(control::start_services(store, plan, draw)));
  if (request.phase() == MoveServiceRequest::PLAN || plan.from == plan.to) {
    return std::optional<Command>();
  }
  if (request.phase() == MoveServiceRequest::STOP) {
    return std::optional(SHOAL_TRY(control::stop_services(store, plan, draw)));
  }
  if (described.SerializeAsString() != request.copied().SerializeAsString()) {
    return conflict("another command has changed the services during the copy");
  }
  return std::optional(SHOAL_TRY(control::switch_services(store, plan, summarize_container, draw)));
}

void attempt_move_phase(Replica& replica, const std::shared_ptr<ClusterCall>& call, int attempts,
                        StatusDone done) {
  replica.read([&replica, call, attempts, done = std::move(done)](const Status& status) {
    if (!status) return done(status);
    auto planned = plan_move_phase(replica.store(), *call, {replica.wall(), replica.rng()});
    if (!planned) return done(planned.error());
    std::optional<Command>& command = *planned;
    if (!command) return done(ok_status());
    replica.propose(*std::move(command),
                    [&replica, call, attempts, done](const Result<Answer>& answer) {
                      if (answer) return done(ok_status());
                      if (attempts == 1 || answer.error().reason != ErrorReason::kOutOfSequence) {
                        return done(answer.error());
                      }
                      attempt_move_phase(replica, call, attempts - 1, done);
                    });
  });
}

}  // namespace

Status answer_releases(const Store& store, const ClusterCall& call) {
  const auto& request = request_of<shoal::control::GetReleasesRequest>(call);
  const auto found = store.histories().find(request.project());
  if (found == store.histories().end()) return ok_status();
  services::ProjectHistory& history =
      *response_of<shoal::control::GetReleasesResponse>(call).mutable_history() =
          wire::to_wire(found->second);
  for (services::Release& release : *history.mutable_releases()) {
    if (release.number() != request.with_document()) release.clear_document();
  }
  return ok_status();
}

void serve_release_step(Replica& replica, const std::shared_ptr<ClusterCall>& call,
                        StatusDone done) {
  const auto build = [&replica, call]() -> Result<Command> {
    const auto& step = request_of<shoal::control::RecordReleaseRequest>(*call).step();
    return control::propose(replica.store(), SHOAL_TRY(wire::from_wire(step)),
                            {replica.wall(), replica.rng()});
  };
  change(replica, build, [done = std::move(done)](const Result<Answer>& answer) {
    done(answer ? ok_status() : Status(answer.error()));
  });
}

void serve_move_phase(Replica& replica, const std::shared_ptr<ClusterCall>& call, StatusDone done) {
  attempt_move_phase(replica, call, kMoveAttempts, std::move(done));
}

}  // namespace shoal::manager
