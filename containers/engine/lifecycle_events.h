// Emits the events around the start and the exit of a container, in Docker's order.
//
// Thread rule: the caller holds ContainerTable::mutex(), and the record already has its new state.
// So a client that inspects the container after an event finds that state.
#pragma once

#include "containers/table/emit_event.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Emits "connect" for each network, "mount" for each volume, and "start".
void emit_start_events(const containers::Container& container);
// Emits "disconnect" for each network, "unmount" for each volume, and "die".
void emit_exit_events(const containers::Container& container);
// Emits "connect" and "disconnect" for the networks that a running container has joined or left.
void emit_network_changes(const containers::Container& before, const containers::Container& after);

}  // namespace shoal::worker
