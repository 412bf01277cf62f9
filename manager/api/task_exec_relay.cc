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
// The events repeat the name that the client gave.
constexpr size_t kMaxContainerReference = 1024;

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

Result<agent::TaskExecResponse> exec_response_of(const Result<std::string>& answer,
                                                 const std::string& node) {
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
  agent::TaskExec exec;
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

Result<agent::TaskExec> TaskExecRelay::choose_node(const agent::TaskExecRequest::Start& start,
                                                   const NodeId& manager) const {
  if (!start.target().empty()) {
    return invalid_argument("a request that names a node cannot name a service");
  }
  if (start.container().size() > kMaxContainerReference) {
    return invalid_argument("the container's name exceeds " +
                            std::to_string(kMaxContainerReference) + " bytes");
  }
  const std::string node = start.node() == "self" ? manager.str() : start.node();
  agent::TaskExec exec;
  exec.set_node_id(SHOAL_TRY(replica_.store().find_node(node))->id.str());
  exec.set_container(start.container());
  exec.set_query(start.query());
  return exec;
}

void TaskExecRelay::emit(const agent::TaskExec& exec, const NodeId& manager,
                         const std::string& action, events::Attributes attributes) const {
  // As in Docker, reading causes no event.
  if (exec.query() != agent::CONTAINER_QUERY_NONE) return;
  const std::string node = replica_.store().node_name(NodeId(exec.node_id()));
  attributes.insert({{"execID", exec.id()},
                     {"node.id", exec.node_id()},
                     {"node.name", node},
                     {"manager.id", manager.str()},
                     {"manager.name", replica_.store().node_name(manager)}});
  if (exec.service_id().empty()) {
    attributes.insert({{"name", node}, {"container.name", exec.container()}});
    return ports_.emit_for_node(exec.node_id(), action, attributes);
  }
  attributes.insert({{"name", exec.service_name()},
                     {"task.id", exec.task_id()},
                     {"task.name", exec.task_name()}});
  ports_.emit_for_service(exec.service_id(), action, attributes);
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
  const bool names_node = !request.start().node().empty();
  std::string command;
  if (request.has_start()) {
    const auto line = command_line_of(request.start());
    if (!line) return done(line.error());
    const auto exec =
        names_node ? choose_node(request.start(), manager) : choose_task(request.start().target());
    if (!exec) return done(exec.error());
    command = *line;
    *request.mutable_exec() = *exec;
    std::array<uint8_t, 32> random{};
    replica_.rng().fill(random);
    request.mutable_exec()->set_id(to_hex(random));
    if (const uint32_t port = request.start().port(); port != 0) {
      request.mutable_exec()->set_port(port);
    } else {
      // This event comes first, so that no command runs without one if the node's answer is lost.
      emit(request.exec(), manager, "exec_create:" + command);
    }
  }
  shoal::control::CallNodeRequest relayed;
  relayed.set_node_id(request.exec().node_id());
  relayed.set_method(names_node ? rpc::kStartInContainer.name : rpc::kExecOnNode.name);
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
        emit(exec, manager, "port_forward", {{"port", std::to_string(exec.port())}});
      }
    } else if (request.has_start()) {
      emit(exec, manager, "exec_start:" + command);
    } else if (request.stop().detach()) {
      emit(exec, manager, "exec_detach");
    } else if (response->has_exit_code()) {
      emit(exec, manager, "exec_die", {{"exitCode", std::to_string(response->exit_code())}});
    }
    rpc::response_of<agent::TaskExecResponse>(*call) = std::move(*response);
    done(ok_status());
  };
  ports_.call_node(relayed, deadline - rpc::Deadline::clock::now(), std::move(answered));
}

}  // namespace shoal::manager
