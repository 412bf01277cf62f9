// Serves RenameEndpoint; see server.h.
#include "manager/control/commands.h"
#include "manager/dispatcher/server.h"

namespace shoal::manager {

void DispatcherServer::handle(const Unary& call, const dispatch::RenameEndpointRequest& request,
                              dispatch::RenameEndpointResponse* /*response*/) {
  if (const Status allowed = admit_unary(call); !allowed) return finish(call, allowed);
  const auto build = [this, node = call.caller.node, &request]() -> Result<Command> {
    const EndpointId id = SHOAL_TRY(EndpointId::parse(request.endpoint_id()));
    return control::propose(replica_.store(), manager::RenameEndpoint{id, node, request.name()},
                            {replica_.wall(), replica_.rng()});
  };
  change(replica_, build, [this, call, &request](const Result<Answer>& answer) {
    --unary_calls_;
    const Endpoint* const renamed =
        answer ? replica_.store().endpoint(EndpointId(request.endpoint_id())) : nullptr;
    if (renamed != nullptr) return finish_when_known(call, *renamed);
    finish(call, answer ? ok_status() : Status(answer.error()));
  });
}

}  // namespace shoal::manager
