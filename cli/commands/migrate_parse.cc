#include "cli/commands/migrate_parse.h"

#include <memory>

#include "cli/commands/invocation.h"
#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_migrate_commands(CLI::App& root, Invocation& invocation) {
  using Action = MigrateCommand::Action;
  CLI::App* const migrate = root.add_subcommand("migrate", "Move a Swarm's services to Shoal");
  migrate->require_subcommand(1);
  const auto command = std::make_shared<MigrateCommand>();
  const auto add = [&](Action action, const char* name, const char* help) {
    CLI::App* const app = migrate->add_subcommand(name, help);
    app->callback([&invocation, command, action] {
      command->action = action;
      invocation.command = *command;
    });
    if (action == Action::kStep) return app;
    app->add_option("STACK", command->names,
                    "Stack, or service outside any stack (default: the whole Swarm)");
    add_repeatable(app, "--give-up", command->give_up,
                   "Go on without this node and its data; repeatable");
    add_repeatable(app, "--use-docker", command->use_docker,
                   "Choose Docker's copy of VOLUME@HOST, secret:NAME or config:NAME; repeatable");
    add_repeatable(app, "--use-shoal", command->use_shoal,
                   "Choose Shoal's copy of VOLUME@HOST, secret:NAME or config:NAME; repeatable");
    add_repeatable(app, "--discard-anonymous", command->discard_anonymous,
                   "Let this service's anonymous volumes be deleted; repeatable");
    if (action == Action::kCheck) return app;
    app->add_flag("-y,--yes", command->yes, "Do not prompt for confirmation")
        ->check(boolean_value());
    return app;
  };

  CLI::App* const check =
      add(Action::kCheck, "check", "List what would differ or cannot move, and change nothing");
  check->add_option("--format", invocation.output.format, "Output format: 'json' or a Go template");
  check->add_flag("--json", invocation.output.json, "Print one JSON document");

  add(Action::kRun, "run", "Stop services in Swarm, and start them in Shoal with their data")
      ->add_flag("--with-registry-auth", command->with_registry_auth,
                 "Send registry authentication details to the nodes")
      ->check(boolean_value());
  add(Action::kRollback, "rollback", "Return moved services to Swarm with their present data");
  add(Action::kFinish, "finish",
      "Remove moved services from Swarm; no rollback is possible afterwards");

  CLI::App* const step = add(Action::kStep, "step", "Do one node's part; shoald runs this");
  step->add_option("DOCKERD", command->dockerd_socket, "dockerd's socket")->required();
  step->add_option("SHOAL", command->shoal_socket, "The socket of Shoal's Docker API")->required();
  step->add_option("DIRECTORY", command->directory, "Where the node keeps its records")->required();
  step->add_option("INPUT", command->input, "File that describes the step")->required();
}

}  // namespace shoal::cli
