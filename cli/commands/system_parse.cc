#include "cli/commands/system_parse.h"

#include <memory>

#include "base/version/version.h"

namespace shoal::cli {

void add_system_commands(CLI::App& root, Invocation& invocation) {
  const auto add = [&invocation](CLI::App& parent, const char* name, const char* description,
                                 const auto& command) {
    return parent.add_subcommand(name, description)->callback([&invocation, command] {
      invocation.command = SystemCommand(*command);
    });
  };
  const auto add_format = [&invocation](CLI::App* command, const std::string& example) {
    command->add_option("-f,--format", invocation.output.format,
                        "Output format: 'json' or a Go template such as '" + example + "'");
  };
  add_format(add(root, "info", "Display system-wide information", std::make_shared<InfoCommand>()),
             "{{.Swarm.LocalNodeState}}");
  add_format(
      add(root, "version", "Show the versions of the client and the daemon",
          std::make_shared<VersionCommand>(VersionCommand{shoal::version(), shoal::commit()})),
      "{{.Server.Version}}");

  const auto ports = std::make_shared<PortCommand>();
  CLI::App* const port = add(root, "port", "List the published ports of a container", ports);
  port->add_option("CONTAINER", ports->container, "Container name or ID")->required();
  port->add_option("PORT", ports->port, "Show only this container port: PORT[/tcp|udp|sctp]");

  const auto watch = std::make_shared<EventsCommand>();
  CLI::App* const events = add(root, "events", "Show the daemon's events as they happen", watch);
  events->add_option(
      "--since", watch->since,
      "Also show past events since this time: a timestamp or a duration such as 10m");
  events->add_option("--until", watch->until, "Stop at this time, which may be in the future");
  events->add_option("-f,--filter", watch->filters, "Filter events: KEY=VALUE; repeatable")
      ->allow_extra_args(false);
  events->add_option("--format", invocation.output.format,
                     "Output format: 'json' or a Go template such as '{{.Type}} {{.Action}}'");

  const auto copy = std::make_shared<CopyCommand>();
  CLI::App* const cp = add(root, "cp", "Copy files between a container and this host", copy);
  cp->add_option("SOURCE", copy->source,
                 "CONTAINER:PATH, a local path, or - for a tar archive on standard input")
      ->required();
  cp->add_option("DESTINATION", copy->destination,
                 "CONTAINER:PATH, a local path, or - for a tar archive on standard output")
      ->required();
  cp->add_flag("-a,--archive", copy->archive,
               "Keep the owners of files from a container; give files to the container's user");
  cp->add_flag("-L,--follow-link", copy->follow_link, "Follow SOURCE if it is a symbolic link");

  const auto images = std::make_shared<ImageInspectCommand>();
  CLI::App* const inspect = add(*root.add_subcommand("image"), "inspect",
                                "Display detailed information on one or more images", images);
  inspect->add_option("IMAGE", images->images, "Image name or ID")->required();
  add_format(inspect, "{{.Config.Cmd}}");
}

}  // namespace shoal::cli
