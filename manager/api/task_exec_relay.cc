#include "manager/api/task_exec_relay.h"

#include <array>

#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "manager/control/exec_target.h"
#include "model/relay_limits.h"
#include "model/task_exec_limits.h"
#include "proto/containers.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

// Every manager keeps its recent events in memory.
constexpr size_t kMaxEventCommand = 4096;
// The rest of a relayed request holds the names of the service and the task.
constexpr size_t kMaxProcessBytes = kMaxRelayedRequest - 4096;

// As in Docker, an event shows the command with its arguments, and never the environment.
Result<std::string> command_line_of(const agent::TaskExecRequest::Start& start) {
  if (start.process().size() > kMaxProcessBytes) {
    return invalid_argument("the command and its environment variables exceed " +
                            std::to_string(kMaxProcessBytes >> 10U) +
                            " KiB: pass large data on standard input, with -i");
  }
  containers::ExecRequest process;
  if (!process.ParseFromString(start.process())) {
    return invalid_argument("the command, its variables and its flags must be valid UTF-8");
  }
  std::string line;
  for (const std::string& word : process.command()) line += " " + word;
  if (line.size() <= kMaxEventCommand) return line;
  return std::string(utf8_prefix(line, kMaxEventCommand)) + "...";
}

Status check_forwarding(const Store& store, const NodeId& id) {
  const Node* const node = store.node(id);
  if (node == nullptr || node->description.state_version >= kPortForwardVersion) return ok_status();
  return unimplemented(
      "node " + store.node_name(id) +
      " runs an older shoald, which does not support `shoal port-forward`: upgrade it");
}

Result<agent::TaskExecResponse> exec_response_of(const Result<std::string>& answer,
                                                 const std::string& node) {
  if (!answer && answer.error().code == ErrorClass::kUnimplemented) {
    return unimplemented("node " + node + " runs an older shoald, which does not support " +
                         "`shoal service exec`: upgrade it, or run `shoal exec` on that node");
  }
  if (!answer) return answer.error();
  agent::TaskExecResponse response;
  if (response.ParseFromString(*answer)) return response;
  return data_loss("the answer of node " + node + " is malformed");
}

}  // namespace

Result<agent::TaskExec> TaskExecRelay::choose_task(const std::string& target) {
  const auto found =
      SHOAL_TRY(control::find_exec_target(replica_.store(), target, ports_.has_session));
  const Task& task = *found.task;
  std::array<uint8_t, 32> random{};
  replica_.rng().fill(random);
  agent::TaskExec exec;
  exec.set_id(to_hex(random));
  exec.set_service_id(found.service->id.str());
  exec.set_service_name(found.service->spec.name);
  exec.set_task_id(task.id.str());
  exec.set_task_name(found.service->spec.name + "." +
                     (task.slot != 0 ? std::to_string(task.slot) : task.node_id.str()) + "." +
                     task.id.str());
  exec.set_node_id(task.node_id.str());
  exec.set_container(task.status.container);
  return exec;
}

events::Attributes TaskExecRelay::attributes_of(const agent::TaskExec& exec,
                                                const NodeId& manager) const {
  return {{"name", exec.service_name()},
          {"execID", exec.id()},
          {"task.id", exec.task_id()},
          {"task.name", exec.task_name()},
          {"node.id", exec.node_id()},
          {"node.name", replica_.store().node_name(NodeId(exec.node_id()))},
          {"manager.id", manager.str()},
          {"manager.name", replica_.store().node_name(manager)}};
}

void TaskExecRelay::serve(const std::shared_ptr<rpc::Call>& call, rpc::Deadline deadline,
                          StatusDone done) {
  if (!rpc::request_of<agent::TaskExecRequest>(*call).has_start()) {
    return relay(call, deadline, std::move(done));
  }
  // A leader that was cut off may not know that the caller has been demoted, or the task replaced.
  replica_.read([this, call, deadline, done = std::move(done)](const Status& current) {
    if (!current) return done(current);
    if (const Status allowed = admit_forwarder(replica_.store(), call->caller); !allowed) {
      return done(allowed);
    }
    if (rpc::Deadline::clock::now() >= deadline) {
      return done(deadline_exceeded("the managers did not answer in time: try again"));
    }
    relay(call, deadline, done);
  });
}

void TaskExecRelay::relay(const std::shared_ptr<rpc::Call>& call, rpc::Deadline deadline,
                          StatusDone done) {
  agent::TaskExecRequest request = rpc::request_of<agent::TaskExecRequest>(*call);
  const NodeId manager = call->self_or(replica_.self());
  std::string command;
  if (request.has_start()) {
    const auto line = command_line_of(request.start());
    if (!line) return done(line.error());
    const auto exec = choose_task(request.start().target());
    if (!exec) return done(exec.error());
    command = *line;
    *request.mutable_exec() = *exec;
    if (const uint32_t port = request.start().port(); port != 0) {
      const Status supported = check_forwarding(replica_.store(), NodeId(exec->node_id()));
      if (!supported) return done(supported);
      request.mutable_exec()->set_port(port);
    } else {
      // This event comes first, so that no command runs without one if the node's answer is lost.
      ports_.emit(exec->service_id(), "exec_create:" + command, attributes_of(*exec, manager));
    }
  }
  shoal::control::CallNodeRequest relayed;
  relayed.set_node_id(request.exec().node_id());
  relayed.set_method(rpc::kExecOnNode.name);
  relayed.set_request(request.SerializeAsString());
  request.clear_write();  // Only the events need the request from here on.
  auto answered = [this, call, request = std::move(request), manager, command,
                   done = std::move(done)](const Result<std::string>& answer) {
    const agent::TaskExec& exec = request.exec();
    auto response = exec_response_of(answer, replica_.store().node_name(NodeId(exec.node_id())));
    if (!response) return done(response.error());
    response->clear_exec();
    if (request.has_start()) *response->mutable_exec() = exec;
    if (exec.port() != 0) {
      if (request.has_start() && !request.start().only_check()) {
        events::Attributes attributes = attributes_of(exec, manager);
        attributes["port"] = std::to_string(exec.port());
        ports_.emit(exec.service_id(), "port_forward", attributes);
      }
    } else if (request.has_start()) {
      ports_.emit(exec.service_id(), "exec_start:" + command, attributes_of(exec, manager));
    } else if (request.stop().detach()) {
      ports_.emit(exec.service_id(), "exec_detach", attributes_of(exec, manager));
    } else if (response->has_exit_code()) {
      events::Attributes attributes = attributes_of(exec, manager);
      attributes["exitCode"] = std::to_string(response->exit_code());
      ports_.emit(exec.service_id(), "exec_die", attributes);
    }
    rpc::response_of<agent::TaskExecResponse>(*call) = std::move(*response);
    done(ok_status());
  };
  ports_.call_node(relayed, deadline - rpc::Deadline::clock::now(), std::move(answered));
}

}  // namespace shoal::manager
