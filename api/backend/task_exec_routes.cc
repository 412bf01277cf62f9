#include "api/backend/task_exec_routes.h"

#include <atomic>
#include <utility>

#include "api/backend/runtime_calls.h"
#include "model/task_exec_limits.h"
#include "worker/tasks/task_execs.h"

namespace shoal::api {
namespace {

// Streams a command's output to its client, and asks the node for the next chunk only when the
// client has taken the last one. The command lives as long as the stream: this class renews its
// lease, and stops it when the client hangs up or a chunk may have been lost.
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
      return stream_->finish(response.error());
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

}  // namespace

void add_task_output_route(Routes& routes, rpc::Handler& cluster, RunLater later) {
  routes.add_stream(rpc::kFollowTaskExec, [&cluster, later = std::move(later)](
                                              const auto& exec, const StreamPtr& stream) {
    std::make_shared<TaskOutputSender>(cluster, later, exec, stream)->start();
  });
}

void add_task_exec_routes(Routes& routes, rpc::Handler& cluster, worker::Containers& runtime,
                          worker::Crew& waits) {
  add_task_output_route(routes, cluster, std::bind_front(&worker::Crew::after, &runtime.crew()));
  const auto execs = std::make_shared<worker::TaskExecs>(runtime);
  routes.add(rpc::kExecOnNode, [execs, &runtime, &waits](const auto& request, const auto& reply) {
    // An idle client always has a step waiting, which must not take a thread from the containers.
    const bool only_waits =
        request.exec().port() != 0 || request.has_read() || !request.write().input().empty();
    const auto step = [execs, &request, reply] { reply(execs->serve(request)); };
    if (!(only_waits ? waits : runtime.crew()).post(step)) reply(stopping_error());
  });
  routes.add(rpc::kStartInContainer, [](const auto&, const auto& reply) {
    reply(unimplemented("this node does not support --node"));
  });
}

}  // namespace shoal::api
