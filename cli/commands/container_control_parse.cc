#include "cli/commands/container_control_parse.h"

#include <memory>

#include "cli/commands/option_kinds.h"
#include "cli/commands/setting_flags.h"
#include "model/settings/container_table.h"

namespace shoal::cli {
namespace {

template <typename T>
std::pair<CLI::App*, std::shared_ptr<T>> add_control_command(CLI::App& app, Invocation& invocation,
                                                             const std::string& name,
                                                             const std::string& description) {
  const auto command = std::make_shared<T>();
  CLI::App* const added = app.add_subcommand(name, description);
  added->callback(
      [&invocation, command] { invocation.command = ContainerControlCommand(*command); });
  return {added, command};
}

void add_top_command(CLI::App& app, Invocation& invocation) {
  CLI::App* const top = app.add_subcommand("top", "Display the running processes of a container");
  begin_with_program(top, "CONTAINER [ps OPTIONS]");
  top->callback([&invocation, top] {
    TopCommand command;
    take_program(*top, command.container, command.ps_options, "a container");
    invocation.command = ContainerControlCommand(std::move(command));
  });
}

void add_stats_command(CLI::App& app, Invocation& invocation) {
  const auto [stats, command] = add_control_command<StatsCommand>(
      app, invocation, "stats", "Display a live stream of the resource usage of containers");
  stats->add_option("CONTAINER", command->containers, "Container name or ID");
  stats->add_flag("-a,--all", command->all, "Show all containers (default: only running ones)");
  stats->add_flag("--no-stream", command->no_stream, "Print one result and exit");
  stats->add_flag("--no-trunc", invocation.output.no_trunc, "Do not truncate output");
  stats->add_option(
      "--format", invocation.output.format,
      "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.CPUPerc}}'");
}

}  // namespace

void add_container_control_commands(CLI::App& app, Invocation& invocation) {
  const auto [rename, names] =
      add_control_command<RenameCommand>(app, invocation, "rename", "Rename a container");
  rename->add_option("CONTAINER", names->container, "Container name or ID")->required();
  rename->add_option("NEW_NAME", names->name, "New name of the container")->required();
  for (const bool unpause : {false, true}) {
    const auto [pause, command] = add_control_command<PauseCommand>(
        app, invocation, unpause ? "unpause" : "pause",
        std::string(unpause ? "Unpause" : "Pause") + " all processes of one or more containers");
    command->unpause = unpause;
    pause->add_option("CONTAINER", command->containers, "Container name or ID")->required();
  }
  add_top_command(app, invocation);
  add_stats_command(app, invocation);
}

void add_container_update(CLI::App& group, Invocation& invocation) {
  const auto [update, command] = add_control_command<ContainerUpdateCommand>(
      group, invocation, "update", "Change the limits or the restart policy of containers");
  update->add_option("CONTAINER", command->containers, "Container name or ID")->required();
  add_setting_flags(update, settings::container_rows(), command->flags);
}

}  // namespace shoal::cli
