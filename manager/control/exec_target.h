// Chooses the task in which `shoal service exec` runs a command.
#pragma once

#include <functional>
#include <string_view>

#include "manager/store/store.h"

namespace shoal::manager::control {

struct ExecTarget {
  const Service* service = nullptr;
  const Task* task = nullptr;
};

// `text` is SERVICE, SERVICE.SLOT or, for a global service, SERVICE.NODE with the node's ID or
// hostname. The task's ID may follow, as in the name of its container. Service names and hostnames
// may contain dots, so the longest service name that `text` starts with applies. If there is no
// such service, `text` may be a task's ID.
//
// A task qualifies while its container runs, also before its first health check has passed. Tasks
// on reachable nodes come first, then those that are not being stopped, then healthy ones, and then
// the lowest slot.
Result<ExecTarget> find_exec_target(const Store& store, std::string_view text,
                                    const std::function<bool(const NodeId&)>& is_reachable);

}  // namespace shoal::manager::control
