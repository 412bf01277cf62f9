#include "cli/commands/container_parse.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/types/strings.h"
#include "cli/commands/endpoint_flags.h"
#include "cli/commands/node_flag.h"
#include "cli/commands/option_kinds.h"
#include "cli/commands/setting_flags.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

class Builder {
 public:
  Builder(CLI::App& app, Output& output, std::function<void(ContainerCommand)> take)
      : app_(app), output_(output), take_(std::move(take)) {}

  void add_run() {
    auto [run, run_command] = leaf<RunCommand>("run", "Create and run a new container");
    run->add_flag("-d,--detach", run_command->detach,
                  "Run the container in the background and print its ID");
    add_run_flags(run, run_command->flags);
    run->callback([take = take_, run = run, command = run_command] {
      take_program(*run, command->flags.image, command->flags.command, "an image");
      take(*command);
    });
  }

  void add_create() {
    auto [create, create_command] = leaf<CreateCommand>("create", "Create a new container");
    add_run_flags(create, create_command->flags);
    create->callback([take = take_, create = create, command = create_command] {
      take_program(*create, command->flags.image, command->flags.command, "an image");
      take(*command);
    });
  }

  void add_exec() {
    auto [exec, command] = leaf<ExecCommand>("exec", "Execute a command in a running container");
    add_exec_arguments(exec, command, "exec", "CONTAINER", "a container");
    add_node_flag(exec, command->node);
  }

  void add_service_exec() {
    auto [exec, command] =
        leaf<ExecCommand>("exec", "Execute a command in a running task of a service, on any node");
    command->in_service = true;
    add_exec_arguments(exec, command, "service exec", "SERVICE[.SLOT]", "a service");
    exec->footer("For a global service, SLOT is a node's hostname or ID.");
  }

  void add_exec_arguments(CLI::App* exec, const std::shared_ptr<ExecCommand>& command,
                          const std::string& name, const std::string& target, const char* noun) {
    const std::string usage = target + " COMMAND [ARG...]";
    begin_with_program(exec, usage);
    exec->add_flag("-d,--detach", command->detach, "Run the command in the background");
    exec->add_flag("-i,--interactive", command->interactive, "Keep standard input open");
    exec->add_flag("-t,--tty", command->tty, "Allocate a terminal");
    exec->add_flag("--privileged", command->privileged, "Give the command all capabilities");
    add_repeatable(exec, "-e,--env", command->env, "Environment variable: KEY=VALUE; repeatable");
    add_env_files(exec, command->env);
    exec->add_option("-w,--workdir", command->working_dir,
                     "Working directory inside the container");
    exec->add_option("-u,--user", command->user,
                     "User to run as: USER[:GROUP], as names or numbers");
    exec->callback([take = take_, exec, command, name, usage, noun] {
      take_program(*exec, command->container, command->command, noun);
      if (command->command.empty()) {
        throw CLI::ValidationError("exec", "a command is required: shoal " + name + " " + usage);
      }
      take(*command);
    });
  }

  void add_states() {
    auto [start, start_command] =
        leaf<StartCommand>("start", "Start one or more stopped containers");
    add_containers(start, start_command->containers);
    for (const bool again : {false, true}) {
      auto [stop, command] = again
                                 ? leaf<StopCommand>("restart", "Restart one or more containers")
                                 : leaf<StopCommand>("stop", "Stop one or more running containers");
      command->restart = again;
      add_containers(stop, command->containers);
      stop->add_option(
          "-t,--time,--timeout", command->timeout,
          "Seconds to wait before killing the container (default: its stop timeout, or 10)");
      stop->add_option("-s,--signal", command->signal,
                       "Signal to send to the container (default: its stop signal, or TERM)");
    }
    auto [kill, kill_command] =
        leaf<KillCommand>("kill", "Kill one or more running containers, or send them a signal");
    add_containers(kill, kill_command->containers);
    kill->add_option("-s,--signal", kill_command->signal,
                     "Signal to send, as a name or a number (default KILL)");
    auto [remove, remove_command] = leaf<RemoveCommand>("rm", "Remove one or more containers");
    add_containers(remove, remove_command->containers);
    remove->add_flag("-f,--force", remove_command->force,
                     "Force the removal of a running container");
    remove->add_flag("-v,--volumes", remove_command->volumes,
                     "Remove the container's anonymous volumes");
    auto [wait, wait_command] = leaf<WaitCommand>(
        "wait", "Block until one or more containers stop, then print their exit codes");
    add_containers(wait, wait_command->containers);
  }

  void add_views() {
    auto [list, list_command] = leaf<ListCommand>("ps", "List containers");
    list->add_flag("-a,--all", list_command->all,
                   "Show all containers (default: only running ones)");
    add_repeatable(
        list, "-f,--filter", list_command->filters,
        "Filter by KEY=VALUE (keys: ancestor, before, exited, expose, health, id, "
        "is-task, isolation, label, name, network, publish, since, status, volume); repeatable");
    list->add_option("-n,--last", list_command->last,
                     "Show only this many of the newest containers, in any state")
        ->excludes(list->add_flag("-l,--latest", list_command->latest,
                                  "Show only the newest container, in any state"));
    add_node_flag(list, list_command->node)
        ->excludes(list->add_flag("--all-nodes", list_command->all_nodes,
                                  "List the containers of all nodes (on a manager)"));
    add_list_output(list);
    auto [inspect, inspect_command] = leaf<ContainerInspectCommand>(
        "inspect", "Display detailed information on one or more containers");
    add_containers(inspect, inspect_command->containers);
    add_node_flag(inspect, inspect_command->node);
    inspect->add_option("-f,--format", output_.format,
                        "Output format: 'json' or a Go template such as '{{.State.Status}}'");
    auto [logs, command] = leaf<LogsCommand>("logs", "Fetch the logs of a container");
    logs->add_option("CONTAINER", command->container, "Container name or ID")->required();
    logs->add_flag("-f,--follow", command->follow, "Follow log output until the container exits");
    logs->add_flag("-t,--timestamps", command->timestamps, "Show timestamps");
    logs->add_flag("--details", command->details,
                   "Show the tag, labels and variables that --log-opt selects");
    logs->add_option("-n,--tail", command->tail,
                     "Number of lines to show from the end of the logs, or all")
        ->capture_default_str();
    logs->add_option("--since", command->since,
                     "Show logs since a timestamp (2026-01-02T15:04:05Z) or a relative time (10m)");
    logs->add_option(
        "--until", command->until,
        "Show logs before a timestamp (2026-01-02T15:04:05Z) or a relative time (10m)");
    add_node_flag(logs, command->node);
  }

  void add_images() {
    auto [list, list_command] = leaf<ImageListCommand>("images", "List images");
    list->add_option("IMAGE", list_command->reference, "List only this REPOSITORY[:TAG]");
    list->add_flag("-a,--all")
        ->description("Show all images (always on: there are no intermediate images)");
    list->add_flag("--digests", list_command->digests, "Show digests");
    add_repeatable(list, "-f,--filter", list_command->filters,
                   "Filter by KEY=VALUE (keys: before, dangling, label, reference, since, until); "
                   "repeatable");
    add_list_output(list);
    auto [load, load_command] = leaf<LoadCommand>("load", "Load images from a tar archive");
    load->add_option("-i,--input", load_command->input,
                     "Tar archive from `docker save`, or in OCI layout (default: standard input)");
    load->add_flag("-q,--quiet", output_.quiet, "Suppress the load output");
    auto [import, import_command] =
        leaf<ImportCommand>("import", "Create an image from a tar archive of a root file system");
    import->add_option("FILE", import_command->file, "Tar archive, or - for standard input")
        ->required();
    import->add_option("IMAGE", import_command->image, "Name of the new image: NAME[:TAG]")
        ->required();
    add_repeatable(
        import, "-c,--change", import_command->changes,
        "Apply a Dockerfile instruction, such as 'CMD [\"sh\"]' or 'ENV KEY=VALUE'; repeatable");
    auto [pull, pull_command] = leaf<PullCommand>("pull", "Download an image from a registry");
    pull->add_option("IMAGE", pull_command->image,
                     "Image to download: [REGISTRY/]NAME[:TAG][@DIGEST]")
        ->required();
    pull->add_flag("--insecure", pull_command->insecure,
                   "Allow plain HTTP or an unverified TLS certificate");
    pull->add_flag("-q,--quiet", output_.quiet, "Only display the image name");
    auto [remove, remove_command] = leaf<ImageRemoveCommand>("rmi", "Remove one or more images");
    remove->add_option("IMAGE", remove_command->images, "Image name or ID")->required();
    remove->add_flag("-f,--force", remove_command->force,
                     "Remove the image even if a container uses it");
  }

 private:
  template <typename T>
  std::pair<CLI::App*, std::shared_ptr<T>> leaf(const std::string& name,
                                                const std::string& description) {
    auto command = std::make_shared<T>();
    CLI::App* app = app_.add_subcommand(name, description);
    app->callback([take = take_, command] { take(*command); });
    return {app, command};
  }

  static void add_containers(CLI::App* app, std::vector<std::string>& containers) {
    app->add_option("CONTAINER", containers, "Container name or ID")->required();
  }

  void add_list_output(CLI::App* app) {
    app->add_option(
        "--format", output_.format,
        "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Names}}'");
    app->add_flag("-q,--quiet", output_.quiet, "Only display IDs");
    app->add_flag("--no-trunc", output_.no_trunc, "Do not truncate output");
  }

  static void add_run_flags(CLI::App* app, RunFlags& flags) {
    begin_with_program(app, "IMAGE [COMMAND] [ARG...]");
    add_setting_flags(app, settings::container_rows(), flags.container);
    add_endpoint_flags(app, flags.endpoint);
    app->add_option("--pull", flags.pull, "When to pull the image: always, missing or never")
        ->check(CLI::IsMember({"always", "missing", "never"}))
        ->capture_default_str();
  }

  CLI::App& app_;
  Output& output_;
  const std::function<void(ContainerCommand)> take_;
};

// The sections of container commands, in the order of the help text.
struct ContainerSection {
  const char* names;
  void (Builder::*add)();
};
constexpr ContainerSection kContainerSections[] = {
    {"run", &Builder::add_run},
    {"create", &Builder::add_create},
    {"exec", &Builder::add_exec},
    {"start stop restart kill rm wait", &Builder::add_states},
    {"ps inspect logs", &Builder::add_views},
    {"images load import pull rmi", &Builder::add_images}};

}  // namespace

void add_container_commands(CLI::App& app, Output& output,
                            const std::function<void(ContainerCommand)>& take) {
  Builder builder(app, output, take);
  for (const ContainerSection& section : kContainerSections) (builder.*section.add)();
}

void add_service_exec(CLI::App& service, Output& output,
                      const std::function<void(ContainerCommand)>& take) {
  Builder(service, output, take).add_service_exec();
}

bool add_container_command(CLI::App& app, const std::string& name, Output& output,
                           const std::function<void(ContainerCommand)>& take) {
  for (const ContainerSection& section : kContainerSections) {
    if (!std::ranges::contains(split(section.names, ' '), name)) continue;
    (Builder(app, output, take).*section.add)();
    return true;
  }
  return false;
}

}  // namespace shoal::cli
