// The commands for host maintenance, as plain structs.
#pragma once

#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct NodeDrainCommand {
  std::string node;
  bool wait = false;
};
struct NodeActivateCommand {
  std::string node;
};
struct ServiceRebalanceCommand {
  std::vector<std::string> services;  // empty: all replicated services
  bool dry_run = false;
  bool detach = false;
};
struct ServiceMoveCommand {
  std::string service;
  std::string node;
  bool dry_run = false;
};

using MaintenanceCommand = std::variant<NodeDrainCommand, NodeActivateCommand,
                                        ServiceRebalanceCommand, ServiceMoveCommand>;

}  // namespace shoal::cli
