// What was typed of services and their tasks, as plain structs: one per command, with Docker's
// flags.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cli/commands/maintenance_commands.h"
#include "model/settings/flags.h"

namespace shoal::cli {

struct ServiceFlags {
  std::string image;  // empty: an update keeps the image
  std::optional<std::vector<std::string>> args;
  settings::TypedFlags typed;  // the flags of the service table and of the container table
  bool with_registry_auth = false;
  bool no_resolve_image = false;
};

struct ServiceCreateCommand {
  ServiceFlags flags;
  bool detach = false;
};
struct ServiceUpdateCommand {
  std::string service;
  ServiceFlags flags;
  bool force = false;     // new tasks, although nothing changes
  bool rollback = false;  // to the spec before
  bool detach = false;
  bool earlier = false;      // The rollback goes one release further back.
  bool old_secrets = false;  // The rollback also restores the secrets.
};
struct ServiceUseCopyCommand {
  std::string service;
  std::string node;
  std::vector<std::string> copies;  // They were set aside.
  uint32_t slot = 0;                // 0: the service's first slot
  bool detach = false;
};
struct ServiceScaleCommand {
  std::vector<std::pair<std::string, uint32_t>> services;
  bool detach = false;
};
struct ServiceRemoveCommand {
  std::vector<std::string> services;
  bool detach = false;
};
struct ServiceListCommand {
  std::vector<std::string> filters;
};
struct ServiceInspectCommand {
  std::vector<std::string> services;
  bool pretty = false;
};
// `service ps` and `node ps`.
struct TaskListCommand {
  std::vector<std::string> services;
  std::vector<std::string> nodes;
  std::vector<std::string> filters;
};

struct ServiceLogsCommand {
  std::string target;  // a service or a task
  bool follow = false;
  bool timestamps = false;
  bool details = false;
  std::string tail = "all";
  std::string since;
  bool raw = false;         // lines alone
  bool no_resolve = false;  // ids in place of names
  bool no_task_ids = false;
};

using ServiceCommand =
    std::variant<ServiceCreateCommand, ServiceUpdateCommand, ServiceUseCopyCommand,
                 ServiceScaleCommand, ServiceRemoveCommand, ServiceListCommand,
                 ServiceInspectCommand, TaskListCommand, ServiceLogsCommand, MaintenanceCommand>;

}  // namespace shoal::cli
