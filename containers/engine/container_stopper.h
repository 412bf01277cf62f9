// Stops the processes of all of Shoal's containers in parallel, each with its own stop signal and
// timeout. It uses only containerd, so it works whether or not a daemon runs.
//
// Thread rule: these functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/containerd/containerd.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct StoppedContainer {
  // If the stored record is unreadable, this one has only the ID, which is also its name.
  containers::Container record;
  std::optional<int32_t> exit_code;  // absent if containerd had no task or could not stop it
  std::optional<Error> error;
};

// Returns the records of the containers that Shoal created.
Result<std::vector<containers::Container>> list_container_records(Containerd& client);

// Returns every container when all processes have exited. It deletes no task and saves no record.
Result<std::vector<StoppedContainer>> stop_container_processes(Containerd& client);

}  // namespace shoal::worker
