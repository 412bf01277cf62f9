// Serves ReportLeave; see server.h.
#include "manager/dispatcher/server.h"
#include "model/node_conditions.h"

namespace shoal::manager {

void DispatcherServer::handle(const Unary& call, const dispatch::ReportLeaveRequest& /*request*/,
                              dispatch::ReportLeaveResponse* /*response*/) {
  if (const Status allowed = admit_unary(call); !allowed) return finish(call, allowed);
  const auto build = [this, node = call.caller.node]() -> Result<Command> {
    if (!core_.stream_of(node)) return unavailable("the node has no session with the leader");
    core_.left(node);
    UpdateNode update{.id = node};
    update.status = node_status(NodeState::kDown, NodeConditions());
    return Command{replica_.wall(), replica_.rng().next(), update};
  };
  change(replica_, build, [this, call](const Result<Answer>& answer) {
    --unary_calls_;
    finish(call, answer ? ok_status() : Status(answer.error()));
  });
}

}  // namespace shoal::manager
