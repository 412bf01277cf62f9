// Implements `--ipc container:NAME`. runc joins the other container's IPC namespace, and the daemon
// mounts that container's /dev/shm before the program starts. The host has no mount for it, so the
// kernel frees the memory when the last of the containers exits.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Returns the container in "container:NAME". It is empty for the other IPC modes.
std::string ipc_peer_of(const containers::ContainerSpec& spec);

// Fails unless other containers may join the IPC namespace of a container with this spec.
Status check_ipc_shareable(const containers::ContainerSpec& spec);

// Mounts the /dev/shm of the process `owner` in the container of `pid`, whose spec is `spec`. A
// mount of that container at /dev/shm takes precedence.
Status share_shm(uint32_t owner, const containers::ContainerSpec& spec, uint32_t pid);

}  // namespace shoal::worker
