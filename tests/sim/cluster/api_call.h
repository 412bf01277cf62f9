// call_api() makes a call of control.Cluster on the leader's strand. The call arrives as if another
// manager had forwarded it. The leader then neither forwards nor repeats it, both of which would
// take real time.
#pragma once

#include <memory>
#include <utility>

#include "manager/assembly.h"
#include "manager/control/commands.h"
#include "proto/rpc/call.h"
#include "proto/rpc/table.h"

namespace shoal::cluster_sim {

// `done` gets the status and the response.
template <typename In, typename Out, typename Answered>
void call_api(manager::Assembly& leader, const rpc::Method<In, Out>& method, const In& message,
              const manager::control::Request& request, const Answered& done) {
  const auto messages = std::make_shared<std::pair<In, Out>>(message, Out());
  auto call = std::make_shared<rpc::Call>();
  call->method = method.id;
  call->request = &messages->first;
  call->response = &messages->second;
  call->request_id = request.id;
  call->retried_since = request.since;
  call->forwarded = true;
  call->done = [messages, done](const Status& status) { done(status, messages->second); };
  leader.api().handle(std::move(call));
}

}  // namespace shoal::cluster_sim
