#include "cli/client/containers/node_answer.h"

#include <atomic>
#include <future>
#include <utility>

#include "base/codec/reason_codec.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "cli/client/services/exec_input.h"

namespace shoal::cli {
namespace {

// A compromised node must not fill the client's memory.
constexpr size_t kMaxNodeAnswer = 64U << 20;

Error malformed_answer() { return data_loss("the node's answer is malformed"); }

}  // namespace

Error error_on_node(const Error& error, const std::string& node) {
  switch (error.reason) {
    case ErrorReason::kNoSuchContainer:
      return not_found(
                 format("No such container: {}: see `shoal ps -a --node {}`", error.subject, node))
          .because(error.reason, error.subject);
    case ErrorReason::kContainerNotRunning:
      return {error.code, error.message + " on node " + node};
    default:
      return error;
  }
}

Result<NodeAnswer> NodeAnswer::start(Client client, agent::TaskExecRequest::Start start,
                                     uint32_t seconds) {
  client.set_node("");
  const std::string node = start.node();
  agent::TaskExecRequest request;
  *request.mutable_start() = std::move(start);
  auto first = client.call(kExecInTask, request);
  if (!first) return error_on_node(first.error(), node);
  NodeAnswer out(client, node, std::move(*first));
  if (out.chunk_.has_exit_code()) return out;
  Call rest = SHOAL_TRY(Call::open(client.socket(), kFollowTaskExec.name, seconds));
  rest.send(out.exec_);
  rest.end();
  out.rest_ = std::move(rest);
  return out;
}

Result<NodeAnswer> NodeAnswer::call(const Client& client, const char* method,
                                    const google::protobuf::MessageLite& request,
                                    const std::string& container, uint32_t seconds) {
  agent::TaskExecRequest::Start wanted;
  wanted.set_node(client.node());
  wanted.set_container(container);
  wanted.set_query(agent::CONTAINER_QUERY_CALL);
  wanted.set_method(method);
  wanted.set_request(request.SerializeAsString());
  wanted.set_timeout_seconds(seconds);
  return start(client, std::move(wanted), seconds);
}

Error NodeAnswer::interrupted(const Error& cause) const {
  Error error = cause.wrap(format("the answer of node {} was interrupted", node_));
  if (exec_.query() != agent::CONTAINER_QUERY_CALL) return error;
  // A command must not take the loss of the exec for that of its container.
  return {error.code == ErrorClass::kNotFound ? ErrorClass::kUnavailable : error.code,
          error.message + "; the request may or may not have taken effect"};
}

Error NodeAnswer::failure() const {
  if (exec_.query() != agent::CONTAINER_QUERY_CALL) {
    // The only refusal that comes with the start is that of a log that is off.
    return rest_ ? interrupted(unavailable(chunk_.stderr())) : unimplemented(chunk_.stderr());
  }
  if (chunk_.error_class() > static_cast<uint32_t>(ErrorClass::kInternal)) {
    return malformed_answer();
  }
  const Error error(static_cast<ErrorClass>(chunk_.error_class()), chunk_.stderr());
  return error_on_node(with_encoded_reason(error, chunk_.error_reason()), node_);
}

Result<std::string> NodeAnswer::next_chunk() {
  while (chunk_.stdout().empty() && !chunk_.has_exit_code() && rest_) {
    const Result<bool> more = rest_->receive(chunk_);
    if (!more) return interrupted(more.error());
    if (!*more) return interrupted(data_loss("its end is missing"));
  }
  if (chunk_.stdout().empty() && chunk_.exit_code() != 0) return failure();
  return std::exchange(*chunk_.mutable_stdout(), {});
}

Result<bool> NodeAnswer::receive(google::protobuf::MessageLite& message) {
  const std::string bytes = SHOAL_TRY(next_chunk());
  if (bytes.empty()) return false;
  if (!message.ParseFromString(bytes)) return malformed_answer();
  return true;
}

Status NodeAnswer::finish(google::protobuf::MessageLite& response) {
  std::string bytes;
  while (bytes.size() <= kMaxNodeAnswer) {
    const std::string chunk = SHOAL_TRY(next_chunk());
    if (chunk.empty()) return response.ParseFromString(bytes) ? ok_status() : malformed_answer();
    bytes += chunk;
  }
  return resource_exhausted(
      format("the node's answer exceeds {} MiB: select fewer containers with --filter",
             kMaxNodeAnswer >> 20U));
}

Status NodeAnswer::finish_upload(UniqueFd input, google::protobuf::MessageLite& response) {
  std::atomic<bool> ended = false;
  auto sent = std::async(std::launch::async, [&]() -> Status {
    const UniqueFd closed_at_the_end = std::move(input);
    const Result<bool> whole =
        copy_exec_input(closed_at_the_end, exec_input_steps(client_, exec_), ended);
    if (ended || (!whole && whole.error().code == ErrorClass::kNotFound)) return ok_status();
    agent::TaskExecRequest request;
    *request.mutable_exec() = exec_;
    if (whole && *whole) {
      request.mutable_write()->set_close_input(true);
      const auto closed = Client(client_).call(kExecInTask, request);
      if (closed || closed.error().code == ErrorClass::kNotFound) return ok_status();
    }
    // The node would otherwise wait for the rest.
    request.mutable_stop();
    std::ignore = Client(client_).call(kExecInTask, request);
    return interrupted(whole ? unavailable("cannot send the input") : whole.error());
  });
  const Status answered = finish(response);
  ended = true;
  const Status sending = sent.get();
  return answered || sending ? answered : sending;
}

}  // namespace shoal::cli
