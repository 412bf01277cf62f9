#include "cli/commands/docker_parse.h"

#include <CLI/CLI.hpp>

namespace shoal::cli {

void add_docker_commands(CLI::App& root) {
  root.add_subcommand("stack", "Run `docker stack` against this daemon")
      ->add_option("ARGUMENT", "Arguments for `docker stack`, such as: deploy -c FILE NAME")
      ->expected(0, -1);
  root.add_subcommand("compose",
                      "Run Docker Compose against this daemon, or manage a deployed project")
      ->add_option("ARGUMENT", "Arguments for `docker compose`, such as: up -d")
      ->expected(0, -1);
  root.add_subcommand("build", "Run `docker build` against this daemon")
      ->add_option("ARGUMENT", "Arguments for `docker build`")
      ->expected(0, -1);
}

bool is_docker_command(const std::string& name) {
  return name == "stack" || name == "compose" || name == "build";
}

DockerCommand split_docker_command(std::vector<std::string>& arguments) {
  size_t at = 0;
  while (at < arguments.size() &&
         (arguments[at].starts_with("--") || arguments[at].starts_with("-H"))) {
    const std::string& flag = arguments[at];
    at += flag == "--socket" || flag == "--timeout" || flag == "-H" || flag == "--host" ? 2 : 1;
  }
  if (at >= arguments.size() || !is_docker_command(arguments[at])) return {};
  DockerCommand command{arguments[at],
                        {arguments.begin() + static_cast<ptrdiff_t>(at) + 1, arguments.end()}};
  const std::vector<std::string>& rest = command.arguments;
  if (rest.size() == 1 && (rest[0] == "--help" || rest[0] == "-h")) return {};
  arguments.resize(at + 1);
  return command;
}

}  // namespace shoal::cli
