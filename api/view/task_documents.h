// Docker's document of a task.
#pragma once

#include <string>
#include <vector>

#include "api/view/value.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// Swarm's numbers for the states of a task.
inline constexpr uint32_t kTaskPending = 64;
inline constexpr uint32_t kTaskRunning = 512;
inline constexpr uint32_t kTaskComplete = 576;
inline constexpr uint32_t kTaskShutdown = 640;
inline constexpr uint32_t kTaskOrphaned = 832;

// The parts of the document that a ListedTask lacks.
struct TaskDetails {
  Value spec;  // from docker_task_spec()
  bool is_job = false;
  // Only for a task of this node whose status lacks the process ID or the host ports.
  const containers::ContainerStatus* container = nullptr;
  std::vector<const common::Network*> networks;  // one for each endpoint; null if it was removed
  // The other networks of its spec: predefined ones, and overlays before and after its lease.
  std::vector<const common::Network*> networks_without_address;
};

Value docker_task(const control::ListedTask& listed, TaskDetails details);

// The result is the same for all tasks of one revision. `service` is null if it was removed. A
// predefined network has its name as its Target.
Value docker_task_spec(const services::Service* service, const control::ListedTask& listed);

// Docker wants a job's task to complete, and any other task that has ended to be shut down.
std::string docker_desired_state(const services::Task& task, bool is_job);

// Returns nullptr if the managers no longer have this revision.
const services::TaskSpec* task_spec_of(const services::Service& service, uint64_t revision);

}  // namespace shoal::cli
