// One connection of `shoal port-forward`. The daemon opens it inside the task's network namespace,
// so the image needs no program for it.
#pragma once

#include <memory>

#include "proto/containers.pb.h"
#include "worker/tasks/task_channel.h"

namespace shoal::worker {

// Tries the loopback addresses, and then the container's own. It blocks for a few seconds. The
// error is kUnavailable if the server may still be starting.
Result<std::shared_ptr<TaskChannel>> connect_in_task(const containers::ContainerStatus& container,
                                                     uint32_t port);

}  // namespace shoal::worker
