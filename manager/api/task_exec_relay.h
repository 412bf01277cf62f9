// TaskExecRelay is the leader's part of `shoal service exec` (agent_exec.proto). It chooses the
// task, relays each step over the session of the task's node, and emits the events. It keeps no
// state, so a change of leader leaves nothing behind here. With `--node`, the client names the
// node and the container, and the events belong to that node.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/runtime/events.h"
#include "manager/api/replica.h"
#include "proto/agent_exec.pb.h"
#include "proto/control_cluster.pb.h"
#include "proto/rpc/call.h"

namespace shoal::manager {

class TaskExecRelay {
 public:
  struct Ports {
    std::function<bool(const NodeId&)> has_session;
    std::function<void(const shoal::control::CallNodeRequest&, Duration timeout,
                       std::function<void(Result<std::string>)>)>
        call_node;
    // These emit an event on all managers.
    using Emit = std::function<void(const std::string& id, const std::string& action,
                                    const events::Attributes&)>;
    Emit emit_for_service;
    Emit emit_for_node;
  };

  TaskExecRelay(Replica& replica, Ports ports) : replica_(replica), ports_(std::move(ports)) {}

  // Serves ExecInTask. The caller has checked that the call comes from a manager.
  void serve(const std::shared_ptr<rpc::Call>& call, rpc::Deadline deadline, StatusDone done);

 private:
  void relay(const std::shared_ptr<rpc::Call>& call, rpc::Deadline deadline, StatusDone done);
  Result<agent::TaskExec> choose_task(const std::string& target);
  Result<agent::TaskExec> choose_node(const agent::TaskExecRequest::Start& start,
                                      const NodeId& manager) const;
  void emit(const agent::TaskExec& exec, const NodeId& manager, const std::string& action,
            events::Attributes attributes = {}) const;

  Replica& replica_;
  const Ports ports_;
};

}  // namespace shoal::manager
