// The routes of execs: further processes in a running container.
#include <sys/eventfd.h>

#include <future>

#include "api/docker/containers/lookup.h"
#include "api/docker/streams/handlers.h"
#include "api/docker/streams/relay.h"
#include "base/codec/text.h"

namespace shoal::api::docker {
namespace {

// Reads [HEIGHT, WIDTH], and returns false if the client sent no size.
bool read_console_size(const JsonInput& in, streams::TerminalSize& size) {
  const std::vector<JsonInput> items = in.items();
  if (items.empty()) return false;
  if (items.size() == 2) {
    size.set_height(items[0].uint32());
    size.set_width(items[1].uint32());
  }
  if (items.size() != 2 || size.height() > UINT16_MAX || size.width() > UINT16_MAX) {
    in.reject("expected [HEIGHT, WIDTH] with numbers from 0 to 65535");
  }
  return true;
}

// Signals `exited` when the exit code is known, because clients inspect the exec as soon as its
// stream ends.
void signal_exec_exit(rpc::Handler& backend, const containers::StartExecRequest& started,
                      const std::shared_ptr<UniqueFd>& exited) {
  containers::WaitRequest request;
  request.set_container(started.container());
  request.set_exec(started.exec());
  backend.call(rpc::kWaitContainer, std::move(request), rpc::kNoDeadline,
               [weak = std::weak_ptr(exited)](const auto&, const std::string&) {
                 if (const auto event = weak.lock()) eventfd_write(event->get(), 1);
               });
}

// As in Docker, the client has to find the reason in the output, and 126 as the exit code.
Status report_failed_exec(Exchange& exchange, bool raw, const std::string& reason) {
  const Hijacked client =
      SHOAL_TRY(exchange.hijack(output_content_type(raw, exchange.api_version())));
  std::string out;
  append_output(out, raw, OutputStream::kStdout, reason + "\r\n");
  return send_to_client(client, out);
}

// Unlike Exchange::call(), this also waits if the client leaves. The input of a process can be
// closed only after its start.
Status start_exec_process(rpc::Handler& backend, const containers::StartExecRequest& start) {
  const auto answer = std::make_shared<std::promise<Status>>();
  std::future<Status> started = answer->get_future();
  const rpc::Deadline deadline = std::chrono::system_clock::now() + rpc::kDefaultCallDeadline;
  backend.call(rpc::kStartExec, start, deadline, [answer](const auto& result, const std::string&) {
    answer->set_value(result ? ok_status() : Status(result.error()));
  });
  if (started.wait_until(deadline) == std::future_status::ready) return started.get();
  return deadline_exceeded("the process did not start in time");
}

Status run_attached_exec(Exchange& exchange, const streams::PrepareExecResponse& prepared,
                         const containers::StartExecRequest& start, bool raw) {
  const streams::Exec& exec = prepared.exec();
  const containers::ExecResponse& pipes = prepared.pipes();
  AttachGuard guard(exchange.backend());
  guard.request.set_container(start.container());
  guard.request.set_exec(start.exec());
  Relay relay;
  SHOAL_TRY(relay.open({pipes.stdin(), pipes.stdout(), pipes.stderr()}));
  const auto exited = std::make_shared<UniqueFd>(eventfd(0, EFD_CLOEXEC));
  if (!exited->valid()) return unavailable("the daemon has too many open files: try again later");

  // The process starts before the response, so the client's first resize finds its terminal.
  if (const Status started = start_exec_process(exchange.backend(), start); !started) {
    return report_failed_exec(exchange, raw, started.error().message);
  }
  const auto end_input = input_closer(exchange.backend(), start.container(), start.exec());
  Result<Hijacked> hijacked = exchange.hijack(output_content_type(raw, exchange.api_version()));
  if (!hijacked && exec.process().open_stdin() && !exec.process().tty()) end_input(nullptr);
  const Hijacked client = SHOAL_TRY(std::move(hijacked));
  if (!exec.process().open_stdin() && !exec.attach_stdout() && !exec.attach_stderr()) {
    return ok_status();
  }
  signal_exec_exit(exchange.backend(), start, exited);
  Relay::Options options;
  options.raw = raw;
  options.send_output = exec.attach_stdout();
  options.send_errors = exec.attach_stderr();
  options.exited = exited->get();
  if (exec.process().tty()) {
    options.detach.emplace(exec.detach_keys());
  } else {
    options.end_input = end_input;
  }
  guard.request.set_detach_keys(relay.run(client, std::move(options)) == Relay::End::kDetachKeys);
  return ok_status();
}

}  // namespace

Status create_container_exec(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  streams::CreateExecRequest request;
  streams::Exec& exec = *request.mutable_exec();
  containers::ExecRequest& process = *exec.mutable_process();
  for (std::string& word : body["Cmd"].strings()) process.add_command(std::move(word));
  for (std::string& variable : body["Env"].strings()) process.add_env(std::move(variable));
  process.set_working_dir(body["WorkingDir"].string());
  process.set_user(body["User"].string());
  process.set_privileged(body["Privileged"].boolean());
  process.set_tty(body["Tty"].boolean());
  process.set_open_stdin(body["AttachStdin"].boolean());
  exec.set_attach_stdout(body["AttachStdout"].boolean());
  exec.set_attach_stderr(body["AttachStderr"].boolean());
  exec.set_detach_keys(SHOAL_TRY(parse_detach_keys(body["DetachKeys"].string())));
  read_console_size(body["ConsoleSize"], *exec.mutable_size());
  SHOAL_TRY(body.status());
  if (process.command().empty()) return invalid_argument("No exec command specified");
  process.set_container(SHOAL_TRY(find_container(exchange)).id());
  const auto created = exchange.call(rpc::kCreateExec, std::move(request));
  if (!created) return container_error(created.error(), exchange.id());
  return exchange.respond(201, Value::object({{"Id", created->id()}}));
}

Status start_container_exec(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  streams::PrepareExecRequest request;
  request.set_id(exchange.id());
  request.set_detach(body["Detach"].boolean());
  // As in Docker, this field selects the format, whether or not the process has a terminal.
  const bool raw = body["Tty"].boolean();
  if (!read_console_size(body["ConsoleSize"], *request.mutable_size())) request.clear_size();
  SHOAL_TRY(body.status());

  const auto prepared = SHOAL_TRY(exchange.call(rpc::kPrepareExec, request));
  if (!prepared.error().empty()) {
    if (request.detach()) return invalid_argument(prepared.error());
    return report_failed_exec(exchange, raw, prepared.error());
  }
  containers::StartExecRequest start;
  start.set_container(prepared.exec().process().container());
  start.set_exec(prepared.pipes().exec());
  if (!request.detach()) return run_attached_exec(exchange, prepared, start, raw);
  SHOAL_TRY(exchange.call(rpc::kStartExec, start));
  return exchange.respond(200);
}

Status resize_container_exec(Exchange& exchange) {
  streams::ResizeExecRequest request;
  request.set_id(exchange.id());
  *request.mutable_size() = SHOAL_TRY(terminal_size_of(exchange));
  SHOAL_TRY(exchange.call(rpc::kResizeExec, request));
  return exchange.respond(200);
}

Status inspect_container_exec(Exchange& exchange) {
  streams::InspectExecRequest request;
  request.set_id(exchange.id());
  const auto response = SHOAL_TRY(exchange.call(rpc::kInspectExec, request));
  const streams::Exec& exec = response.exec();
  const containers::ExecRequest& process = exec.process();
  Value::Array arguments;
  for (int i = 1; i < process.command_size(); ++i) arguments.emplace_back(process.command(i));
  Value config = Value::object({{"tty", process.tty()},
                                {"entrypoint", process.command(0)},
                                {"arguments", std::move(arguments)},
                                {"privileged", process.privileged()}});
  if (!process.user().empty()) config.set("user", process.user());
  return exchange.respond(
      200, Value::object({{"ID", exec.id()},
                          {"Running", exec.running()},
                          {"ExitCode", exec.has_exit_code() ? Value(exec.exit_code()) : Value()},
                          {"ProcessConfig", std::move(config)},
                          {"OpenStdin", process.open_stdin()},
                          {"OpenStderr", exec.attach_stderr()},
                          {"OpenStdout", exec.attach_stdout()},
                          {"CanRemove", false},
                          {"ContainerID", process.container()},
                          {"DetachKeys", to_base64(as_bytes(exec.detach_keys()))},
                          {"Pid", exec.pid()}}));
}

}  // namespace shoal::api::docker
