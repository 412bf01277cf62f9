// The container of a task: from what its service wants, and the managers gave it, to what
// Containers makes. Functions of their arguments.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "containers/engine/containers.h"
#include "model/spec/task_spec.h"
#include "proto/containers.pb.h"
#include "worker/session/catalogue.h"
#include "worker/tasks/task_core.h"

namespace shoal::worker {

struct TaskPlace {
  NodeId node;
  std::string hostname;
  std::string os;
  std::string architecture;
};

// The result refers to both arguments.
TaskContext context_of(const AssignedTask& task, const TaskPlace& place);

// `catalogue`: its endpoints and their networks. kInvalidArgument, kNotFound: what the service's
// user can do about it.
Result<containers::ContainerSpec> container_of_task(const AssignedTask& task,
                                                    const Catalogue& catalogue,
                                                    const TaskPlace& place);

// None: it is no task's.
std::optional<std::pair<TaskId, TaskContainer>> task_of(const ContainerNews& news);

}  // namespace shoal::worker
