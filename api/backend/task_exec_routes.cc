#include "api/backend/task_exec_routes.h"

#include <atomic>
#include <utility>

#include "api/backend/exec_streams.h"
#include "api/backend/node_calls.h"
#include "api/backend/query_output.h"
#include "api/backend/runtime_calls.h"
#include "model/task_exec_limits.h"
#include "proto/containers.pb.h"
#include "proto/resources.pb.h"
#include "worker/tasks/task_execs.h"

namespace shoal::api {
namespace {

// Passes on the output of a command on a node of 0.6.0, which opens no stream. It asks for the next
// chunk only when the client has taken the last one. It also renews the command's lease, and stops
// the command when the client hangs up or a chunk may have been lost.
class TaskOutputSender : public std::enable_shared_from_this<TaskOutputSender> {
 public:
  TaskOutputSender(rpc::Handler& cluster, RunLater later, agent::TaskExec exec, StreamPtr stream)
      : cluster_(cluster),
        later_(std::move(later)),
        exec_(std::move(exec)),
        stream_(std::move(stream)) {}

  void start() {
    stream_->on_gone([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->stop();
    });
    renew_later();
    read();
  }

 private:
  template <typename Done>
  void send(agent::TaskExecRequest request, Done done) {
    *request.mutable_exec() = exec_;
    cluster_.call(rpc::kExecInTask, std::move(request),
                  rpc::Deadline::clock::now() + manager::kTaskExecStepTimeout,
                  [done](const auto& response, const std::string&) { done(response); });
  }

  void read() {
    if (ended_) return;
    agent::TaskExecRequest request;
    request.mutable_read();
    send(std::move(request), [self = shared_from_this()](const auto& got) { self->pass(got); });
  }

  void pass(const Result<agent::TaskExecResponse>& response) {
    if (!response) {
      stop();
      // With that reason, the client would blame this daemon and its own timeout.
      if (response.error().reason != ErrorReason::kCallTimedOut)
        return stream_->finish(response.error());
      return stream_->finish(deadline_exceeded("the node or the leader did not answer in time"));
    }
    if (!response->has_exit_code()) {
      return stream_->write(*response, [self = shared_from_this()] { self->read(); });
    }
    ended_ = true;
    stream_->write(*response, [stream = stream_] { stream->finish(ok_status()); });
  }

  // A client that does not read, such as a pager, causes no other steps. The next read reports it
  // if the lease has expired nevertheless. This loop also keeps the object alive.
  void renew_later() {
    later_(manager::kTaskExecWait, [self = shared_from_this()] {
      if (self->ended_) return;
      agent::TaskExecRequest request;
      request.mutable_write();
      self->send(std::move(request), [self](const auto&) { self->renew_later(); });
    });
  }

  void stop() {
    if (ended_.exchange(true)) return;
    agent::TaskExecRequest request;
    request.mutable_stop();
    send(std::move(request), [](const auto&) {});  // If it fails, the lease expires.
  }

  rpc::Handler& cluster_;
  const RunLater later_;
  const agent::TaskExec exec_;
  const StreamPtr stream_;
  std::atomic<bool> ended_ = false;
};

// Answers the Start of a query. Only an answer of several chunks takes one of the node's places.
struct QueryStart {
  std::shared_ptr<worker::TaskExecs> execs;
  const agent::TaskExecRequest& request;
  Reply<agent::TaskExecResponse> reply;

  void answer(const std::shared_ptr<QueryOutput>& output) const {
    agent::TaskExecResponse first;
    if (!output->has_input()) first = output->read();
    // The managers must not take the error of a call for one of their relay.
    const bool is_call = request.start().query() == agent::CONTAINER_QUERY_CALL;
    Status status = is_call ? ok_status() : output->status();
    if (status && !first.has_exit_code()) {
      status = execs->add_query(request, output);
      first.set_streamed(!request.start().stream_to().empty());
    }
    // The leader would take this class for a sign of an older node.
    const bool unsupported =
        first.has_exit_code() && !status && status.error().code == ErrorClass::kUnimplemented;
    if (status || unsupported) return reply(std::move(first));
    output->hang_up();
    reply(status.error());
  }

  template <typename Method, typename Request>
  void call(rpc::Handler& backend, const Method& method, const Request& query) const {
    backend.call(method, query, reply.deadline(), [*this](const auto& got, const std::string&) {
      answer(std::make_shared<QueryOutput>(got ? Result<std::string>(got->SerializeAsString())
                                               : Result<std::string>(got.error())));
    });
  }

  // This blocks until a log is open.
  void run(rpc::Handler& backend) const {
    const agent::TaskExecRequest::Start& start = request.start();
    if (start.query() == agent::CONTAINER_QUERY_CALL) {
      const auto output = begin_node_call(backend, start);
      return output ? answer(*output) : reply(output.error());
    }
    const auto is = [&](agent::ContainerQuery kind, auto& query) {
      return start.query() == kind && query.ParseFromString(start.request());
    };
    if (resources::FindContainersRequest list; is(agent::CONTAINER_QUERY_PS, list)) {
      return call(backend, rpc::kFindContainers, list);
    }
    if (containers::InspectRequest inspect; is(agent::CONTAINER_QUERY_INSPECT, inspect)) {
      inspect.set_container(start.container());
      return call(backend, rpc::kInspectContainer, inspect);
    }
    containers::LogsRequest logs;
    if (!is(agent::CONTAINER_QUERY_LOGS, logs)) {
      return reply(invalid_argument("the query is malformed, or unknown to this node"));
    }
    logs.set_container(start.container());
    logs.set_announce(true);
    const auto output = std::make_shared<QueryOutput>(
        rpc::kLogs.id, std::make_shared<containers::LogsRequest>(std::move(logs)));
    backend.open(output);
    answer(output);
  }
};

}  // namespace

void add_task_output_route(Routes& routes, rpc::Handler& cluster, RunLater later) {
  routes.add_stream(rpc::kFollowTaskExec, [&cluster, later = std::move(later)](
                                              const auto& exec, const StreamPtr& stream) {
    std::make_shared<TaskOutputSender>(cluster, later, exec, stream)->start();
  });
}

void add_task_exec_routes(Routes& routes, rpc::Handler& backend, rpc::Handler& cluster,
                          worker::Containers& runtime, const worker::ExecStreamPorts& streams) {
  add_task_output_route(routes, cluster, std::bind_front(&worker::Crew::after, &runtime.crew()));
  add_exec_stream_routes(routes, cluster, streams);
  const auto execs = std::make_shared<worker::TaskExecs>(runtime, streams);
  worker::Crew& waits = streams.threads;
  routes.add(rpc::kExecOnNode, [execs, &runtime, &waits](const auto& request, const auto& reply) {
    // An idle client always has a step waiting, which must not take a thread from the containers.
    const bool only_waits =
        request.exec().port() != 0 || request.has_read() || !request.write().input().empty();
    const auto step = [execs, &request, reply] { reply(execs->serve(request)); };
    if (!(only_waits ? waits : runtime.crew()).post(step)) reply(stopping_error());
  });
  routes.add(rpc::kStartInContainer, [execs, &backend, &waits](const auto& request,
                                                               const auto& reply) {
    if (request.start().query() == agent::CONTAINER_QUERY_NONE ||
        request.start().query() == agent::CONTAINER_QUERY_ATTACH) {
      const auto pass = [reply](auto response, const std::string&) { reply(std::move(response)); };
      return backend.call(rpc::kExecOnNode, request, reply.deadline(), pass);
    }
    const auto start = [query = QueryStart{execs, request, reply}, &backend] {
      query.run(backend);
    };
    if (!waits.post(start)) reply(stopping_error());
  });
}

}  // namespace shoal::api
