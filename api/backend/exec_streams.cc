#include "api/backend/exec_streams.h"

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>

#include "api/backend/parts.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "model/task_exec_limits.h"

namespace shoal::api {
namespace {

using ExecReply = Reply<agent::TaskExecResponse>;

constexpr Duration kExecRenewalPause = std::chrono::milliseconds(250);

Error exec_has_ended() { return not_found("the command has ended"); }

void send_exec_step(rpc::Handler& cluster, const agent::TaskExec& exec,
                    agent::TaskExecRequest request, rpc::Answered<agent::TaskExecResponse> done) {
  *request.mutable_exec() = exec;
  cluster.call(rpc::kExecInTask, std::move(request),
               rpc::Deadline::clock::now() + manager::kTaskExecStepTimeout, std::move(done));
}

// If the step fails, the node's lease expires.
void stop_exec(
    rpc::Handler& cluster, const agent::TaskExec& exec, std::function<void()> then = [] {}) {
  agent::TaskExecRequest request;
  request.mutable_stop();
  send_exec_step(cluster, exec, std::move(request),
                 [then = std::move(then)](const auto&, const std::string&) { then(); });
}

// One command. It lives as long as its client follows it. Any thread may use it.
class StreamedExec : public std::enable_shared_from_this<StreamedExec> {
 public:
  StreamedExec(rpc::Handler& cluster, worker::Crew& threads, agent::TaskExec exec,
               NodeStreamPtr stream, std::function<void()> forget)
      : cluster_(cluster),
        threads_(threads),
        exec_(std::move(exec)),
        stream_(std::move(stream)),
        forget_(std::move(forget)) {}

  uint64_t input_bytes() const { return input_bytes_; }

  void follow(const StreamPtr& client) {
    if (followed_.exchange(true)) return client->finish(exec_has_ended());
    client_ = client;
    client->on_gone([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->fail(exec_has_ended());
    });
    renew();
    pass_output();
  }

  void end_unless_followed() {
    if (!followed_.exchange(true) && end()) stop_exec(cluster_, exec_);
  }

  // This blocks while the task does not read. The reply comes first, because its deadline is short.
  // A chunk whose turn does not come in time is refused, and the client repeats it.
  void write(const agent::TaskExecRequest::Write& input, const ExecReply& reply) {
    const std::string bytes = input.SerializeAsString();
    agent::TaskExecResponse response;
    if (input.close_input()) {
      reply(response);
      std::unique_lock lock(input_mutex_);
      turn_.wait(lock, [this] { return !is_sending_; });
      is_sending_ = true;
    } else {
      const bool has_turn = take_turn(input);
      if (has_turn) response.set_written(static_cast<uint32_t>(input.input().size()));
      reply(response);
      if (!has_turn) return;
    }
    (void)stream_->send(bytes, std::nullopt);  // pass_output() reports a failure.
    const std::lock_guard lock(input_mutex_);
    is_sending_ = false;
    turn_.notify_all();
  }

 private:
  bool take_turn(const agent::TaskExecRequest::Write& input) {
    std::unique_lock lock(input_mutex_);
    const auto is_next = [&] {
      return !is_sending_ && (!input.has_offset() || input.offset() == input_bytes_);
    };
    if (!turn_.wait_for(lock, manager::kTaskExecWait, is_next)) return false;
    is_sending_ = true;
    input_bytes_ += input.input().size();
    return true;
  }

  // Returns true the first time.
  bool end() {
    if (ended_.exchange(true)) return false;
    stream_->close();
    forget_();
    return true;
  }

  void fail(const Error& error) {
    if (!end()) return;
    stop_exec(cluster_, exec_);
    client_->finish(error);
  }

  // The node holds each Read for a few seconds. A manager that may no longer run commands, or has
  // lost the leader, learns of it here. A forwarded connection waits out an election, for as long
  // as its lease lasts.
  void renew(rpc::Deadline renewed = rpc::Deadline::clock::now()) {
    if (ended_) return;
    agent::TaskExecRequest request;
    request.mutable_read();
    const auto answered = [self = shared_from_this(), renewed](
                              const Result<agent::TaskExecResponse>& got, const std::string&) {
      if (got) return self->renew();
      const ErrorClass code = got.error().code;
      const bool may_pass =
          code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded;
      if (may_pass && self->exec_.port() != 0 &&
          rpc::Deadline::clock::now() < renewed + manager::kTaskExecLease &&
          self->threads_.after(kExecRenewalPause, [self, renewed] { self->renew(renewed); })) {
        return;
      }
      // With that reason, the client would blame this daemon and its own timeout.
      if (got.error().reason != ErrorReason::kCallTimedOut) return self->fail(got.error());
      self->fail(deadline_exceeded("the node or the leader did not answer in time"));
    };
    send_exec_step(cluster_, exec_, std::move(request), answered);
  }

  void pass_output() {
    if (!threads_.post([self = shared_from_this()] { self->pass_chunk(); })) fail(stopping_error());
  }

  void pass_chunk() {
    const Result<std::string> bytes = stream_->receive(manager::kTaskExecSilence);
    if (!bytes) return fail(bytes.error());
    agent::TaskExecResponse chunk;
    if (!chunk.ParseFromString(*bytes)) return fail(data_loss("the node's output is malformed"));
    if (!chunk.has_exit_code()) {
      return client_->write(chunk, [self = shared_from_this()] { self->pass_output(); });
    }
    // Stop frees the node's place and causes the last event, before the client can ask for either.
    if (!end()) return;
    stop_exec(cluster_, exec_, [client = client_, chunk] {
      client->write(chunk, [client] { client->finish(ok_status()); });
    });
  }

  rpc::Handler& cluster_;
  worker::Crew& threads_;
  const agent::TaskExec exec_;
  const NodeStreamPtr stream_;
  const std::function<void()> forget_;
  StreamPtr client_;  // follow() sets it.
  std::atomic<bool> followed_ = false;
  std::atomic<bool> ended_ = false;
  std::atomic<uint64_t> input_bytes_ = 0;
  std::mutex input_mutex_;  // guards is_sending_
  std::condition_variable turn_;
  bool is_sending_ = false;
};

class StreamedExecs : public std::enable_shared_from_this<StreamedExecs> {
 public:
  StreamedExecs(rpc::Handler& cluster, worker::ExecStreamPorts ports)
      : cluster_(cluster), ports_(std::move(ports)) {}

  void serve(const agent::TaskExecRequest& request, const ExecReply& reply) {
    if (request.has_start()) {
      return post(reply,
                  [self = shared_from_this(), &request, reply] { self->start(request, reply); });
    }
    const std::shared_ptr<StreamedExec> exec = find(request.exec().id());
    const agent::TaskExecRequest::Write& input = request.write();
    if (request.exec().streamed() && (input.close_input() || !input.input().empty())) {
      if (exec == nullptr) return reply(exec_has_ended());
      if (input.input().size() > manager::kTaskExecChunk) {
        return reply(invalid_argument("the chunk of input is too large"));
      }
      return post(reply, [exec, &input, reply] { exec->write(input, reply); });
    }
    agent::TaskExecRequest step = request;
    if (exec != nullptr && step.has_stop()) {
      step.mutable_stop()->set_input_bytes(exec->input_bytes());
    }
    cluster_.call(rpc::kExecInTask, std::move(step), reply.deadline(), reply);
  }

  std::shared_ptr<StreamedExec> find(const std::string& id) {
    const std::lock_guard lock(mutex_);
    const auto found = execs_.find(id);
    return found == execs_.end() ? nullptr : found->second;
  }

 private:
  void post(const ExecReply& reply, std::function<void()> job) const {
    if (!ports_.threads.post(std::move(job))) reply(stopping_error());
  }

  bool is_full() {
    const std::lock_guard lock(mutex_);
    return execs_.size() >= manager::kMaxTaskExecsPerManager;
  }

  void start(agent::TaskExecRequest request, const ExecReply& reply) {
    if (is_full()) {
      return reply(resource_exhausted(
          format("this manager already serves {} commands and forwarded connections: close some",
                 manager::kMaxTaskExecsPerManager)));
    }
    request.mutable_start()->set_stream_to(ports_.streams.self().str());
    const auto started = [self = shared_from_this(), reply](Result<agent::TaskExecResponse> got,
                                                            const std::string& notice) {
      if (!got || !got->streamed()) return reply(std::move(got), notice);
      self->post(reply,
                 [self, reply, response = std::move(*got)] { reply(self->accept(response)); });
    };
    cluster_.call(rpc::kExecInTask, std::move(request), reply.deadline(), started);
  }

  Result<agent::TaskExecResponse> accept(agent::TaskExecResponse response) {
    agent::TaskExec& exec = *response.mutable_exec();
    exec.set_streamed(true);
    const Result<NodeStreamPtr> stream = ports_.streams.accept(
        NodeId(exec.node_id()), exec.id(), manager::kTaskExecStreamTimeout, ports_.stopping);
    if (!stream) {
      stop_exec(cluster_, exec);
      const bool is_command = exec.port() == 0 && exec.query() == agent::CONTAINER_QUERY_NONE;
      return is_command ? stream.error().wrap("the command was started and then stopped")
                        : stream.error();
    }
    const auto forget = [weak = weak_from_this(), id = exec.id()] {
      const auto self = weak.lock();
      if (self == nullptr) return;
      const std::lock_guard lock(self->mutex_);
      self->execs_.erase(id);
    };
    const auto added =
        std::make_shared<StreamedExec>(cluster_, ports_.threads, exec, *stream, forget);
    {
      const std::lock_guard lock(mutex_);
      execs_[exec.id()] = added;
    }
    ports_.threads.after(manager::kTaskExecLease, [weak = std::weak_ptr(added)] {
      if (const auto waiting = weak.lock()) waiting->end_unless_followed();
    });
    return response;
  }

  rpc::Handler& cluster_;
  const worker::ExecStreamPorts ports_;
  std::mutex mutex_;  // guards execs_
  std::map<std::string, std::shared_ptr<StreamedExec>> execs_;
};

}  // namespace

void add_exec_stream_routes(Routes& routes, rpc::Handler& cluster,
                            const worker::ExecStreamPorts& ports) {
  const auto execs = std::make_shared<StreamedExecs>(cluster, ports);
  routes.add(rpc::kExecInTask, std::bind_front(&StreamedExecs::serve, execs));
  routes.add_stream(rpc::kFollowTaskExec,
                    [execs, by_steps = routes[rpc::kFollowTaskExec.id].stream](
                        const agent::TaskExec& exec, const StreamPtr& client) {
                      if (!exec.streamed()) return by_steps(client);
                      const std::shared_ptr<StreamedExec> found = execs->find(exec.id());
                      if (found == nullptr) return client->finish(exec_has_ended());
                      found->follow(client);
                    });
}

}  // namespace shoal::api
