// The commands for the maintenance of hosts and networks, as plain structs.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace shoal::cli {

struct NodeDrainCommand {
  std::string node;
  bool wait = false;
  bool allow_outage = false;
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
  bool replace = false;
};
struct NetworkUpdateCommand {
  std::string network;
  std::map<std::string, std::string> options;
  std::optional<bool> attachable;
  std::vector<std::string> subnet_add;
  std::map<std::string, std::string> label_add;
  std::vector<std::string> label_rm;
  bool force = false;
};

using MaintenanceCommand =
    std::variant<NodeDrainCommand, NodeActivateCommand, ServiceRebalanceCommand, ServiceMoveCommand,
                 NetworkUpdateCommand>;

}  // namespace shoal::cli
