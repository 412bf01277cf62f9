// Gives a container the Docker API socket that it binds, and keeps that socket working when the
// daemon restarts. docs/adr/0015-the-docker-socket-in-containers.md explains the design.
//
// runc mounts only a placeholder. The daemon mounts the socket over it before the container's
// program starts, and replaces that mount after its own restart, because a new socket is a new
// inode.
//
// Thread rule: any thread, with the container's turn held. The calls block.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

inline constexpr char kSocketPlaceholder[] = "/dev/null";

// Returns true if the source of a bind mount is Docker's usual socket path, or leads to
// `own_socket`, which is Shoal's, or to the read-only socket beside it. An empty `own_socket` means
// that there is no Docker API.
bool is_docker_socket(const std::string& source, const std::string& own_socket);

// `pid` is a process of a container whose program has not started yet. The usual path gets Docker's
// socket if a program listens there, and Shoal's otherwise. `directory` is the container's.
Status mount_docker_sockets(const containers::ContainerSpec& spec, uint32_t pid,
                            const std::string& own_socket, const std::string& directory);

// Replaces the sockets of an earlier shoald in a running container. It logs its errors.
void renew_docker_sockets(const containers::ContainerSpec& spec, uint32_t pid,
                          const std::string& own_socket, const std::string& directory);

}  // namespace shoal::worker
