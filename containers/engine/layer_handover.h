// Moves the writable layer of an exited task's container to the container that succeeds it.
//
// The upper directories of the two snapshots are exchanged by one rename. That takes no time and no
// space, and after a crash exactly one container has the files. A layer that nothing was written to
// is never taken and a written one never replaced, so each call may be repeated.
//
// Thread rule: any thread that holds no turn. The calls block.
#pragma once

#include <span>
#include <string>

#include "containers/containerd/containerd.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

// Gives `of`, which has not run, the first written layer of the `earlier` containers that are of
// its image and do not run. Returns the ID of that container, or "" if there is none.
Result<std::string> take_layer(Containerd& client, ContainerTable& table, const ContainerPtr& of,
                               std::span<const std::string> earlier);

// Undoes take_layer() after a failed start, unless `of` may have a process. `source` may be "".
void return_layer(Containerd& client, ContainerTable& table, const ContainerPtr& of,
                  const std::string& source);

}  // namespace shoal::worker
