#include "cli/commands/maintenance_parse.h"

#include <memory>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_maintenance_commands(CLI::App& service, CLI::App& node, Output& output,
                              const std::function<void(MaintenanceCommand)>& take) {
  const auto add = [&take](CLI::App& parent, const char* name, const char* description,
                           const auto& command) {
    return parent.add_subcommand(name, description)->callback([take, command] { take(*command); });
  };

  const auto drained = std::make_shared<NodeDrainCommand>();
  CLI::App* drain = add(node, "drain", "Move all tasks off a node", drained);
  drain->add_option("NODE", drained->node, "Node ID, hostname or 'self'")->required();
  drain->add_flag("--wait", drained->wait, "Wait until the node can be switched off")
      ->check(boolean_value());
  drain
      ->add_flag("--allow-outage", drained->allow_outage,
                 "Succeed even if a service lacks a task or the quorum needs the node")
      ->check(boolean_value())
      ->needs("--wait");
  drain->add_flag("-q,--quiet", output.quiet, "Hide progress output");

  const auto activated = std::make_shared<NodeActivateCommand>();
  add(node, "activate", "Let a drained or paused node run new tasks", activated)
      ->add_option("NODE", activated->node, "Node ID, hostname or 'self'")
      ->required();

  const auto moved = std::make_shared<ServiceMoveCommand>();
  CLI::App* move = add(service, "move", "Move a service to another node with its data", moved);
  move->add_option("SERVICE", moved->service, "Service name or ID")->required();
  move->add_option("NODE", moved->node, "Node ID or hostname")->required();
  move->add_flag("--dry-run", moved->dry_run, "Check the move and show it, but stop nothing")
      ->check(boolean_value());
  move->add_flag("--replace", moved->replace, "Set aside the files that NODE already has")
      ->check(boolean_value());

  const auto balanced = std::make_shared<ServiceRebalanceCommand>();
  CLI::App* rebalance =
      add(service, "rebalance", "Move the fewest tasks to spread services evenly", balanced);
  rebalance->add_option("SERVICE", balanced->services,
                        "Service name or ID (default: all replicated services, which also evens "
                        "out the nodes' total numbers of tasks)");
  rebalance->add_flag("--dry-run", balanced->dry_run, "Show the moves without making them")
      ->check(boolean_value());
  rebalance
      ->add_flag("-d,--detach", balanced->detach,
                 "Exit immediately instead of waiting for the tasks to move")
      ->check(boolean_value());
  rebalance->add_flag("--json", output.json, "Print the plan as JSON, and no progress");
  rebalance->add_flag("-q,--quiet", output.quiet, "Hide progress output");
}

}  // namespace shoal::cli
