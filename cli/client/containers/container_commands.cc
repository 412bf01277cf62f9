#include "cli/client/containers/container_commands.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <iostream>

#include "api/view/container_view.h"
#include "api/view/image_view.h"
#include "api/view/released_container.h"
#include "base/runtime/standard_streams.h"
#include "base/runtime/until.h"
#include "base/types/error_reason.h"
#include "cli/client/containers/container_spec.h"
#include "cli/client/containers/id_file.h"
#include "cli/client/containers/other_nodes.h"
#include "cli/client/containers/remove_command.h"
#include "cli/client/filters.h"
#include "cli/client/registries/image_pull.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/client/remote/ssh_relay.h"
#include "cli/client/services/service_exec.h"
#include "cli/client/terminal/session.h"
#include "cli/client/terminal/terminal.h"
#include "cli/render/render.h"
#include "model/settings/container_values.h"
#include "model/spec/log_config.h"
#include "proto/streams.pb.h"

namespace shoal::cli {
namespace {

constexpr int kNotStarted = 125;
constexpr int kCannotRun = 126;
constexpr int kNoSuchCommand = 127;
constexpr uint32_t kStopSeconds = 10;        // from the signal to the kill
constexpr uint32_t kTransferSeconds = 3600;  // of an image

const std::vector<Column> kContainerColumns = {
    {"CONTAINER ID", "{{.ID}}"},    {"IMAGE", "{{.Image}}"},   {"COMMAND", "{{.Command}}"},
    {"CREATED", "{{.RunningFor}}"}, {"STATUS", "{{.Status}}"}, {"PORTS", "{{.Ports}}"},
    {"NAMES", "{{.Names}}"}};
const std::vector<Column> kImageColumns = {{"REPOSITORY", "{{.Repository}}"},
                                           {"TAG", "{{.Tag}}"},
                                           {"IMAGE ID", "{{.ID}}"},
                                           {"CREATED", "{{.CreatedSince}}"},
                                           {"SIZE", "{{.Size}}"}};

// The exit codes are those of Docker's command line.
int code_of(const Error& error) {
  if (error.reason == ErrorReason::kCommandNotFound) return kNoSuchCommand;
  return error.reason == ErrorReason::kCommandNotExecutable ? kCannotRun : kNotStarted;
}

// `spec` is that of a created container, so it includes the host's default driver and options.
bool has_no_readable_log(const containers::ContainerSpec& spec) {
  Result<LogOptions> options = decode_log_options(spec.log_driver(), log_options_of(spec));
  return spec.log_driver() == "none" || (options && (*options)["cache-disabled"] == "1");
}

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out, int& exit_code)
      : client_(client), output_(output), out_(out), exit_code_(exit_code) {}

  Status operator()(const RunCommand& command) {
    const Status ran = run(command);
    if (!ran) exit_code_ = code_of(ran.error());
    return ran;
  }

  Status operator()(const CreateCommand& command) {
    const auto created = SHOAL_TRY(create(SHOAL_TRY(spec_of(command.flags)), command.flags.pull));
    out_ += created.container().id() + "\n";
    return ok_status();
  }

  Status operator()(const StartCommand& command) {
    return each(command.containers, [&](const std::string& name) -> Status {
      containers::StartRequest request;
      request.set_container(name);
      SHOAL_TRY(client_.call(kStartContainer, request));
      return ok_status();
    });
  }

  Status operator()(const StopCommand& command) {
    return each(command.containers, [&](const std::string& name) -> Status {
      containers::StopRequest request;
      request.set_container(name);
      request.set_signal(command.signal);
      request.set_restarting(command.restart);
      if (command.timeout) request.set_timeout(*command.timeout);
      const uint32_t time = command.timeout.value_or(kForEver / 2) + kStopSeconds;
      SHOAL_TRY(client_.call(kStopContainer, request, time));
      if (!command.restart) return ok_status();
      containers::StartRequest start;
      start.set_container(name);
      SHOAL_TRY(client_.call(kStartContainer, start));
      return ok_status();
    });
  }

  Status operator()(const KillCommand& command) {
    return each(command.containers, [&](const std::string& name) -> Status {
      containers::KillRequest request;
      request.set_container(name);
      request.set_signal(command.signal);
      SHOAL_TRY(client_.call(kKillContainer, request));
      return ok_status();
    });
  }

  Status operator()(const RemoveCommand& command) {
    return execute_remove_command(client_, command, out_);
  }

  Status operator()(const WaitCommand& command) {
    for (const std::string& name : command.containers) {
      out_ += std::to_string(SHOAL_TRY(wait(name, ""))) + "\n";
    }
    return ok_status();
  }

  Status operator()(const ListCommand& command) {
    resources::FindContainersRequest request;
    const int last = command.latest ? 1 : command.last;
    request.mutable_list()->set_all(command.all || last > 0);
    *request.mutable_filters() = SHOAL_TRY(parse_filters(command.filters));
    if (command.all_nodes) return list_cluster(request, last);
    const auto response =
        SHOAL_TRY(command.node.empty() ? list_filtered(client_, kListContainers, kFindContainers,
                                                       request.list(), command.filters)
                                       : list_on_node(client_, command.node, request));
    Value::Array rows;
    for (const containers::Container& container : response.containers()) {
      rows.push_back(container_row(container, wall_now(), output_.no_trunc));
      if (std::ssize(rows) == last) break;  // the daemon lists the newest first
    }
    return print_list(kContainerColumns, rows);
  }

  Status operator()(const ExecCommand& command) {
    const Status ran = exec(command);
    if (!ran) exit_code_ = code_of(ran.error());
    return ran;
  }

  // Its input goes on when this one ends: others may come.
  Status operator()(const ContainerAttachCommand& command) {
    // After an automatic removal, only the ID still finds the exit code.
    containers::InspectRequest lookup;
    lookup.set_container(command.container);
    const auto inspected = SHOAL_TRY(client_.call(kInspectContainer, lookup));
    const std::string& id = inspected.container().id();
    if (!client_.node().empty()) {
      containers::ExecRequest process;
      process.set_container(command.container);
      process.set_tty(inspected.container().spec().tty());
      process.set_open_stdin(inspected.container().spec().open_stdin() && !command.no_stdin);
      Client manager(client_.socket(), client_.timeout_seconds());
      exit_code_ = SHOAL_TRY(exec_through_leader(manager, process, client_.node(), true));
      return ok_status();
    }
    containers::AttachRequest request;
    request.set_container(command.container);
    auto pipes = SHOAL_TRY(client_.call(kAttachContainer, request));
    if (command.no_stdin) pipes.clear_stdin();
    Session session =
        SHOAL_TRY(Session::open({pipes.stdin(), pipes.stdout(), pipes.stderr(), pipes.tty()}));
    Session::Calls told = calls(id, "");
    told.close_input = [] {};
    if (session.run(told)) exit_code_ = SHOAL_TRY(wait(id, ""));
    return ok_status();
  }

  Status operator()(const LogsCommand& command) {
    containers::LogsRequest request;
    request.set_container(command.container);
    request.set_follow(command.follow);
    if (const auto tail = SHOAL_TRY(parse_tail(command.tail))) request.set_tail(*tail);
    if (!command.since.empty()) {
      request.set_since(SHOAL_TRY(parse_until(command.since, wall_now())).nanoseconds);
    }
    if (!command.until.empty()) {
      request.set_until(SHOAL_TRY(parse_until(command.until, wall_now())).nanoseconds);
    }
    return logs(request, command.timestamps, command.details, command.node);
  }

  Status operator()(const ContainerInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.containers) {
      containers::InspectRequest request;
      request.set_container(name);
      const auto response =
          SHOAL_TRY(command.node.empty() ? client_.call(kInspectContainer, request)
                                         : inspect_on_node(client_, command.node, request));
      items.push_back(container_document(response));
    }
    out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  Status operator()(const ImageListCommand& command) {
    std::vector<std::string> filters = command.filters;
    if (!command.reference.empty()) filters.push_back("reference=" + command.reference);
    Value::Array rows;
    for (const containers::Image& image : SHOAL_TRY(find_images(client_, filters))) {
      rows.push_back(image_row(image, wall_now(), output_.no_trunc));
    }
    std::vector<Column> columns = kImageColumns;
    if (command.digests) columns.insert(columns.begin() + 2, {"DIGEST", "{{.Digest}}"});
    return print_list(columns, rows);
  }

  Status operator()(const LoadCommand& command) {
    UniqueFd file = SHOAL_TRY(open_input(command.input));
    containers::LoadImagesRequest request;
    OfferedFile offered;
    request.set_path(SHOAL_TRY(offered.open(std::move(file))));
    const auto response = SHOAL_TRY(client_.call(kLoadImages, request, kTransferSeconds));
    for (const auto& image : response.images()) print_platform_warning(image.platform_warning());
    if (output_.quiet) return ok_status();
    for (const auto& image : response.images()) out_ += "Loaded image: " + image.name() + "\n";
    return ok_status();
  }

  Status operator()(const ImportCommand& command) {
    UniqueFd file = SHOAL_TRY(open_input(command.file));
    containers::ImportImageRequest request;
    OfferedFile offered;
    request.set_path(SHOAL_TRY(offered.open(std::move(file))));
    request.set_name(command.image);
    request.mutable_changes()->Assign(command.changes.begin(), command.changes.end());
    const auto response = SHOAL_TRY(client_.call(kImportImage, request, kTransferSeconds));
    out_ += response.image().id() + "\n";
    return ok_status();
  }

  Status operator()(const PullCommand& command) {
    const PullOutput shown = output_.quiet ? PullOutput::kNone : PullOutput::kStdout;
    const auto image = SHOAL_TRY(pull(command.image, command.insecure, shown));
    print_platform_warning(image.platform_warning());
    out_ += image.name() + "\n";
    return ok_status();
  }

  Status operator()(const ImageRemoveCommand& command) {
    for (const std::string& name : command.images) {
      containers::RemoveImageRequest request;
      request.set_name(name);
      request.set_force(command.force);
      const auto response = SHOAL_TRY(client_.call(kRemoveImage, request));
      for (const std::string& untagged : response.untagged())
        out_ += "Untagged: " + untagged + "\n";
      for (const std::string& deleted : response.deleted()) out_ += "Deleted: " + deleted + "\n";
    }
    return ok_status();
  }

 private:
  // Goes on after one that fails, and tells of all.
  template <typename Work>
  Status each(const std::vector<std::string>& names, Work work) {
    ErrorList errors;
    for (const std::string& name : names) {
      const Status done = work(name);
      if (done) {
        out_ += name + "\n";
      } else {
        errors.add(done.error());
      }
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }

  static Result<UniqueFd> open_input(const std::string& path) {
    const bool piped = path.empty() || path == "-";
    UniqueFd file(piped ? dup(0) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.valid()) return not_found("cannot open " + path + ": " + std::strerror(errno));
    if (piped && isatty(0)) {
      return invalid_argument("no archive to read: specify a file, or redirect standard input");
    }
    return file;
  }

  Result<containers::Image> pull(const std::string& name, bool insecure, PullOutput shown,
                                 const std::string& platform = "") {
    containers::PullImageRequest request;
    request.set_name(name);
    request.set_insecure(insecure);
    request.set_platform(platform);
    add_registry_login(request);
    return pull_image(client_, request, shown);
  }

  static Result<containers::ContainerSpec> spec_of(const RunFlags& flags) {
    std::vector<std::string> warnings;
    Result<containers::ContainerSpec> spec = container_spec(flags, warnings);
    for (const std::string& warning : warnings) print_platform_warning(warning);
    return spec;
  }

  static std::string id_path_of(const containers::ContainerSpec& spec) {
    const auto found = spec.client_settings().find("ContainerIDFile");
    return found == spec.client_settings().end() ? "" : found->second;
  }

  Result<containers::CreateResponse> create(const containers::ContainerSpec& spec,
                                            const std::string& pull_when) {
    containers::CreateRequest request;
    *request.mutable_spec() = spec;
    IdFile id_file;
    const std::string id_path = id_path_of(spec);
    if (!id_path.empty() && id_path != "-") SHOAL_TRY(id_file.open(id_path));
    const auto fetch = [&] {
      return pull(spec.image(), false, PullOutput::kStderr, spec.platform());
    };
    if (pull_when == "always") SHOAL_TRY(fetch());
    auto created = client_.call(kCreateContainer, request);
    const bool missing = !created && (created.error().reason == ErrorReason::kNoSuchImage ||
                                      created.error().reason == ErrorReason::kWrongPlatform);
    if (missing && pull_when == "missing") {
      std::cerr << "Unable to find image '" << spec.image() << "' locally\n";
      SHOAL_TRY(fetch());
      created = client_.call(kCreateContainer, request);
    }
    if (!created) return created;
    print_platform_warning(created->platform_warning());
    for (const std::string& warning : created->warnings()) print_platform_warning(warning);
    SHOAL_TRY(id_file.write(created->container().id()));
    return created;
  }

  Status run(const RunCommand& command) {
    containers::ContainerSpec spec = SHOAL_TRY(spec_of(command.flags));
    if (!command.detach && spec.tty() && spec.open_stdin() && isatty(0) == 0) {
      return invalid_argument("the input device is not a TTY: remove -t");
    }
    spec.set_interactive(!command.detach && (spec.tty() || spec.open_stdin()));
    const auto created = SHOAL_TRY(create(spec, command.flags.pull));
    const containers::Container& container = created.container();
    containers::StartRequest start;
    start.set_container(container.id());
    if (command.detach) {
      SHOAL_TRY(client_.call(kStartContainer, start));
      out_ += container.id() + "\n";
      return ok_status();
    }
    // `create` and `run --detach` print the ID anyway.
    if (id_path_of(spec) == "-") std::cout << container.id() << '\n';
    (void)flush_standard_output();
    if (spec.interactive()) {
      return run_here({created.stdin(), created.stdout(), created.stderr(), container.spec().tty()},
                      start);
    }
    if (has_no_readable_log(container.spec())) {
      streams::OpenAttachRequest attach;
      attach.set_container(container.id());
      const auto opened = SHOAL_TRY(client_.call(kOpenAttach, attach));
      return run_here({"", opened.pipes().stdout(), opened.pipes().stderr(), false}, start);
    }
    start.set_attached(true);
    SHOAL_TRY(client_.call(kStartContainer, start));
    containers::LogsRequest request;
    request.set_container(container.id());
    request.set_follow(true);
    SHOAL_TRY(logs(request, false));
    exit_code_ = SHOAL_TRY(wait(container.id(), ""));
    return ok_status();
  }

  Status run_here(const Session::Pipes& pipes, const containers::StartRequest& start) {
    Session session = SHOAL_TRY(Session::open(pipes));
    SHOAL_TRY(client_.call(kStartContainer, start));
    if (!session.run(calls(start.container(), ""))) return ok_status();
    exit_code_ = SHOAL_TRY(wait(start.container(), ""));
    return ok_status();
  }

  Status exec(const ExecCommand& command) {
    containers::ExecRequest request;
    request.set_container(command.container);
    request.mutable_command()->Assign(command.command.begin(), command.command.end());
    SHOAL_TRY(add_env(command.env, *request.mutable_env()));
    request.set_working_dir(command.working_dir);
    request.set_user(command.user);
    request.set_tty(command.tty);
    request.set_open_stdin(command.interactive);
    request.set_detach(command.detach);
    request.set_privileged(command.privileged);
    if (command.in_service || !command.node.empty()) {
      exit_code_ = SHOAL_TRY(exec_through_leader(client_, request, command.node));
      return ok_status();
    }
    const auto prepared = SHOAL_TRY(client_.call(kExec, request));
    containers::StartExecRequest start;
    start.set_container(command.container);
    start.set_exec(prepared.exec());
    if (command.detach) {
      SHOAL_TRY(client_.call(kStartExec, start));
      return ok_status();
    }
    Session session = SHOAL_TRY(
        Session::open({prepared.stdin(), prepared.stdout(), prepared.stderr(), command.tty}));
    SHOAL_TRY(client_.call(kStartExec, start));
    if (!session.run(calls(command.container, prepared.exec()))) return ok_status();
    exit_code_ = SHOAL_TRY(wait(command.container, prepared.exec()));
    return ok_status();
  }

  // What a session tells the daemon; that it cannot be told changes nothing here.
  Session::Calls calls(const std::string& container, const std::string& exec) {
    return {[this, container, exec] {
              containers::CloseInputRequest request;
              request.set_container(container);
              request.set_exec(exec);
              (void)client_.call(kCloseInput, request);
            },
            [this, container, exec](uint32_t width, uint32_t height) {
              containers::ResizeRequest request;
              request.set_container(container);
              request.set_exec(exec);
              request.set_width(width);
              request.set_height(height);
              (void)client_.call(kResize, request);
            }};
  }

  Result<int32_t> wait(const std::string& container, const std::string& exec) {
    containers::WaitRequest request;
    request.set_container(container);
    request.set_exec(exec);
    return SHOAL_TRY(client_.call(kWaitContainer, request, kForEver)).exit_code();
  }

  // Printed as it comes.
  Status logs(const containers::LogsRequest& request, bool timestamps, bool details = false,
              const std::string& node = "") {
    const auto print = [&](const containers::LogsResponse& response) {
      for (const auto& line : response.lines()) {
        std::FILE* const to = line.from_stderr() ? stderr : stdout;
        if (timestamps) std::fprintf(to, "%s ", to_rfc3339({line.time()}).c_str());
        if (details) std::fprintf(to, "%s ", response.details().c_str());
        std::fwrite(line.text().data(), 1, line.text().size(), to);
      }
      flush_output_or_exit();
    };
    if (!node.empty()) return logs_on_node(client_, node, request, print);
    return client_.each(kLogs, request, kForEver, print);
  }

  Status list_cluster(const resources::FindContainersRequest& request, int last) {
    const ClusterContainers cluster = SHOAL_TRY(list_on_all_nodes(client_, request));
    Value::Array rows;
    for (const auto& [hostname, container] : cluster.entries) {
      rows.push_back(container_row(container, wall_now(), output_.no_trunc));
      rows.back().set("Node", hostname);
      if (std::ssize(rows) == last) break;
    }
    std::vector<Column> columns = kContainerColumns;
    columns.insert(columns.end() - 1, {"NODE", "{{.Node}}"});  // Scripts expect the name last.
    SHOAL_TRY(print_list(columns, rows));
    return cluster.complete;
  }

  Status print_list(const std::vector<Column>& columns, const Value::Array& rows) {
    const std::string format = output_.quiet ? "{{.ID}}" : output_.format;
    out_ += SHOAL_TRY(render_list(format, columns, rows));
    return ok_status();
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
  int& exit_code_;
};

}  // namespace

Status execute_container_command(Client& client, const Output& output,
                                 const ContainerCommand& command, std::string& out,
                                 int& exit_code) {
  return std::visit(Executor(client, output, out, exit_code), command);
}

}  // namespace shoal::cli
