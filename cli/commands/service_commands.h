// What was typed of services and their tasks, as plain structs: one per command, with Docker's
// flags.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cli/commands/container_commands.h"

namespace shoal::cli {

// Of --update-* or --rollback-*.
struct UpdateFlags {
  std::optional<uint32_t> parallelism;
  std::string delay;
  std::string monitor;
  std::string on_failure;
  std::optional<double> most_failures;
  std::string order;

  bool given() const {
    return parallelism || !delay.empty() || !monitor.empty() || !on_failure.empty() ||
           most_failures || !order.empty();
  }
};

// Values are as typed: cli/client reads them. What is absent stays as it is; of a new service it is
// the default. So it is with empty texts, but those that are optional.
struct ServiceFlags {
  std::string image;
  bool with_registry_auth = false;
  bool no_resolve_image = false;
  std::optional<std::vector<std::string>> args;
  std::optional<uint32_t> replicas;
  std::optional<uint32_t> most_concurrent;
  std::optional<uint32_t> most_per_node;
  std::string endpoint_mode;
  std::optional<bool> client_affinity;
  ListFlag networks;
  ListFlag ports;
  ListFlag constraints;
  ListFlag preferences;
  ListFlag labels;

  std::string reserve_cpu;
  std::string reserve_memory;

  std::string restart_condition;
  std::string restart_delay;
  std::optional<uint32_t> restart_most_attempts;
  std::string restart_window;
  UpdateFlags update;
  UpdateFlags rollback;

  settings::TypedFlags container;
  ListFlag secrets;
  ListFlag configs;
};

struct ServiceCreateCommand {
  std::string name;
  std::string mode = "replicated";
  ServiceFlags flags;
  bool detach = false;
};
struct ServiceUpdateCommand {
  std::string service;
  ServiceFlags flags;
  bool force = false;     // new tasks, although nothing changes
  bool rollback = false;  // to the spec before
  bool detach = false;
};
struct ServiceScaleCommand {
  std::vector<std::pair<std::string, uint32_t>> services;
  bool detach = false;
};
struct ServiceRemoveCommand {
  std::vector<std::string> services;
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

using ServiceCommand = std::variant<ServiceCreateCommand, ServiceUpdateCommand, ServiceScaleCommand,
                                    ServiceRemoveCommand, ServiceListCommand, ServiceInspectCommand,
                                    TaskListCommand, ServiceLogsCommand>;

}  // namespace shoal::cli
