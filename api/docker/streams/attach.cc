// Attaching to a container's first process, and resizing its terminal.
#include <chrono>

#include "api/docker/containers/lookup.h"
#include "api/docker/streams/handlers.h"
#include "api/docker/streams/relay.h"

namespace shoal::api::docker {
namespace {

// Later lines reach the client through the pipes.
Status replay_log(Exchange& exchange, const Hijacked& client, const std::string& container,
                  const Relay::Options& options, int64_t until) {
  containers::LogsRequest request;
  request.set_container(container);
  request.set_until(until);
  return exchange.stream(rpc::kLogs, request, [&](const containers::LogsResponse& response) {
    std::string out;
    for (const auto& line : response.lines()) {
      if (!(line.from_stderr() ? options.send_errors : options.send_output)) continue;
      append_output(out, options.raw,
                    line.from_stderr() ? OutputStream::kStderr : OutputStream::kStdout,
                    line.text());
    }
    return send_to_client(client, out);
  });
}

}  // namespace

AttachGuard::~AttachGuard() {
  backend_.call(rpc::kCloseAttach, std::move(request), rpc::kNoDeadline,
                [](const auto&, const std::string&) {});
}

std::function<void(std::shared_ptr<const void>)> input_closer(rpc::Handler& backend,
                                                              const std::string& container,
                                                              const std::string& exec) {
  containers::CloseInputRequest request;
  request.set_container(container);
  request.set_exec(exec);
  // The relay must not wait for the answer, and an error only means that the process has ended.
  return [&backend, request](std::shared_ptr<const void> content) {
    backend.call(rpc::kCloseInput, request, rpc::kNoDeadline,
                 [content = std::move(content)](const auto&, const std::string&) {});
  };
}

Status attach_to_container(Exchange& exchange) {
  const std::string keys = SHOAL_TRY(parse_detach_keys(exchange.query("detachKeys")));
  Relay::Options options;
  options.send_output = exchange.query_bool("stdout");
  options.send_errors = exchange.query_bool("stderr");
  const bool has_input = exchange.query_bool("stdin");
  const bool streams_output =
      exchange.query_bool("stream") && (has_input || options.send_output || options.send_errors);

  streams::OpenAttachRequest request;
  request.set_container(SHOAL_TRY(find_container(exchange)).id());
  request.set_logs_only(!streams_output);
  const auto opened = exchange.call(rpc::kOpenAttach, request);
  if (!opened) return container_error(opened.error(), exchange.id());
  const containers::AttachResponse& pipes = opened->pipes();
  AttachGuard guard(exchange.backend());
  guard.request.set_container(opened->container());
  *guard.request.mutable_pipes() = pipes;

  // The pipes must be open before the response, after which the client starts the container.
  Relay relay;
  Status connected = relay.open({has_input ? pipes.stdin() : "", pipes.stdout(), pipes.stderr()});
  if (!connected && connected.error().code != ErrorClass::kNotFound) return connected;
  const Duration now = std::chrono::system_clock::now().time_since_epoch();
  options.raw = pipes.tty();
  const Hijacked client =
      SHOAL_TRY(exchange.hijack(output_content_type(pipes.tty(), exchange.api_version())));

  if (exchange.query_bool("logs")) {
    const Status sent = replay_log(exchange, client, opened->container(), options, now.count());
    if (!sent) {
      std::string out;
      append_output(out, options.raw, OutputStream::kStdout,
                    "Error attaching: " + sent.error().message + "\n");
      return send_to_client(client, out);
    }
  }
  if (!streams_output) return ok_status();
  // Clients inspect the container as soon as its stream ends.
  options.after_output = [&exchange, closing = guard.request]() mutable {
    closing.set_await_exit(true);
    const auto deadline = std::chrono::system_clock::now() + std::chrono::minutes(1);
    (void)exchange.call(rpc::kCloseAttach, closing, deadline);  // The container may be gone.
  };
  if (!connected) {
    options.after_output();
    return ok_status();
  }
  if (pipes.tty()) {
    options.detach.emplace(keys);
  } else if (opened->stdin_once()) {
    options.end_input = input_closer(exchange.backend(), opened->container(), "");
  }
  guard.request.set_detach_keys(relay.run(client, std::move(options)) == Relay::End::kDetachKeys);
  return ok_status();
}

Result<streams::TerminalSize> terminal_size_of(const Exchange& exchange) {
  const int64_t height = SHOAL_TRY(exchange.query_int("h", -1));
  const int64_t width = SHOAL_TRY(exchange.query_int("w", -1));
  if (height < 0 || width < 0 || height > UINT16_MAX || width > UINT16_MAX) {
    return invalid_argument("invalid terminal size: h and w must be numbers from 0 to 65535");
  }
  streams::TerminalSize size;
  size.set_height(static_cast<uint32_t>(height));
  size.set_width(static_cast<uint32_t>(width));
  return size;
}

Status resize_container_terminal(Exchange& exchange) {
  const streams::TerminalSize size = SHOAL_TRY(terminal_size_of(exchange));
  containers::ResizeRequest request;
  request.set_container(SHOAL_TRY(find_container(exchange)).id());
  request.set_height(size.height());
  request.set_width(size.width());
  const auto resized = exchange.call(rpc::kResize, request);
  if (!resized) return container_error(resized.error(), exchange.id());
  return exchange.respond(200);
}

}  // namespace shoal::api::docker
