#include "cli/commands/deploy_parse.h"

#include <memory>

#include "cli/commands/invocation.h"
#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_deploy_command(CLI::App& root, Invocation& invocation) {
  CLI::App* const app = root.add_subcommand("deploy", "Run a Compose project on the cluster");
  const auto command = std::make_shared<DeployCommand>();
  app->callback([&invocation, command] { invocation.command = *command; });
  add_repeatable(app, "-f,--file", command->files,
                 "Compose file (default: the one that Compose finds); repeatable");
  app->add_option("-p,--project-name", command->project,
                  "Name of the stack (default: the project's name)");
  add_repeatable(app, "--env-file", command->env_files,
                 "File with the variables for the Compose file (default: .env); repeatable");
  add_repeatable(app, "--profile", command->profiles, "Enable a profile; repeatable");
  app->add_flag("--dry-run", command->dry_run, "Show the plan, and build, pull and change nothing")
      ->check(boolean_value());
  app->add_flag("--prune", command->prune,
                "Remove the services, networks, secrets and configs that the project no longer has")
      ->check(boolean_value());
  app->add_option("--wait-timeout", command->wait_seconds,
                  "Seconds to wait for each service (default: derived from its settings)")
      ->check(CLI::Range(1, 1'000'000));
  app->add_flag("-y,--yes", command->yes,
                "Do not ask before removing a network policy or putting data at risk")
      ->check(boolean_value());
}

void add_project_commands(CLI::App& root, Invocation& invocation) {
  CLI::App* const group =
      root.add_subcommand("project", "Manage the releases of a deployed project");
  group->require_subcommand(1);
  const auto command = std::make_shared<ProjectCommand>();
  const auto add = [&](const char* name, const char* description, bool rolls_back) {
    CLI::App* const app = group->add_subcommand(name, description);
    app->callback([&invocation, command, rolls_back] {
      command->rolls_back = rolls_back;
      invocation.command = *command;
    });
    app->add_option("-p,--project-name", command->project,
                    "Name of the project (default: that of this directory, or the only one)");
    return app;
  };

  CLI::App* const history = add("history", "List a project's releases", false);
  history->add_option("--format", invocation.output.format,
                      "Output format: 'json', 'table TEMPLATE' or a Go template");
  history->add_flag("--json", invocation.output.json, "Print the list as one JSON array");

  CLI::App* const rollback = add("rollback", "Return all services of a project to a release", true);
  rollback
      ->add_option("NUMBER", command->release,
                   "Release (default: the last good one before the live one)")
      ->check(CLI::Range(1, 1'000'000'000));
  rollback->add_flag("--dry-run", command->dry_run, "Show the plan, and change nothing")
      ->check(boolean_value());
  rollback->add_flag("--old-secrets", command->old_secrets, "Also return to the release's secrets")
      ->check(boolean_value());
  rollback
      ->add_option("--wait-timeout", command->wait_seconds,
                   "Seconds to wait for each service (default: derived from its settings)")
      ->check(CLI::Range(1, 1'000'000));
  rollback
      ->add_flag("-y,--yes", command->yes,
                 "Do not ask before weakening a network policy or changing the image of a service "
                 "with data")
      ->check(boolean_value());
}

}  // namespace shoal::cli
