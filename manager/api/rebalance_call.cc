#include "manager/api/rebalance_call.h"

#include <algorithm>
#include <utility>

#include "manager/control/commands.h"
#include "manager/control/rebalance.h"
#include "manager/orchestrator/orchestrator.h"
#include "model/spec/task_spec.h"
#include "proto/control_rebalance.pb.h"

namespace shoal::manager {
namespace {

using shoal::control::RebalanceServicesRequest;
using shoal::control::RebalanceServicesResponse;

RebalanceServicesResponse describe_plan(const Store& store, const control::RebalancePlan& plan) {
  RebalanceServicesResponse out;
  for (const control::PlannedMove& move : plan.moves) {
    RebalanceServicesResponse::Move& added = *out.add_moves();
    added.set_task_id(move.task->id.str());
    added.set_service_id(move.task->service_id.str());
    added.set_service(store.service(move.task->service_id)->spec.name);
    added.set_slot(move.task->slot);
    added.set_from(store.node_name(move.task->node_id));
    added.set_to(store.node_name(move.to));
    added.set_in_progress(move.in_progress);
  }
  for (const control::PlannedStay& stay : plan.stays) {
    RebalanceServicesResponse::Stay& added = *out.add_stays();
    added.set_service(stay.service->spec.name);
    added.set_reason(stay.reason);
    if (stay.task == nullptr) continue;
    added.set_slot(stay.task->slot);
    added.set_node(store.node_name(stay.task->node_id));
  }
  return out;
}

void store_moves(Replica& replica, std::vector<TaskMove> moves, StatusDone done) {
  if (moves.empty()) return done(ok_status());
  const auto rest = moves.begin() + static_cast<ptrdiff_t>(std::min(moves.size(), kMaxTasksAtOnce));
  MoveTasks first{{moves.begin(), rest}};
  moves.erase(moves.begin(), rest);
  auto command =
      control::propose(replica.store(), std::move(first), {replica.wall(), replica.rng()});
  if (!command) return done(command.error());
  replica.propose(*std::move(command), [&replica, moves = std::move(moves),
                                        done = std::move(done)](const Result<Answer>& answer) {
    if (!answer) return done(answer.error());
    store_moves(replica, moves, done);
  });
}

// Fills in the response, and returns the moves to store.
Result<std::vector<TaskMove>> answer_rebalance(const Store& store, const ClusterCall& call) {
  const auto& request = request_of<RebalanceServicesRequest>(call);
  const std::vector<std::string> names(request.services().begin(), request.services().end());
  const auto plan = SHOAL_TRY(control::plan_rebalance(store, names, summarize_container));
  response_of<RebalanceServicesResponse>(call) = describe_plan(store, plan);
  std::vector<TaskMove> moves;
  for (const control::PlannedMove& move : plan.moves) {
    if (!request.dry_run() && !move.in_progress) moves.push_back({move.task->id, move.to});
  }
  return moves;
}

}  // namespace

void rebalance_services(Replica& replica, const std::shared_ptr<ClusterCall>& call,
                        StatusDone done) {
  replica.read([&replica, call, done = std::move(done)](const Status& status) {
    if (!status) return done(status);
    auto moves = answer_rebalance(replica.store(), *call);
    if (!moves) return done(moves.error());
    store_moves(replica, *std::move(moves), done);
  });
}

}  // namespace shoal::manager
