// Limits on the published ports of services. The leader checks them before it proposes a command.
// Raft's apply never does, so a service that an older version accepted keeps running.
#pragma once

#include <cstddef>

namespace shoal::manager {

// The reply to `service ls` lists each port twice, with up to 60 bytes, and must fit in a message
// of 16 MiB.
inline constexpr size_t kMaxClusterPorts = 65'536;
// With client affinity, each port has at least 1,024 hash buckets per address family on every node.
// This many ports are two million nftables elements, which take hundreds of megabytes.
inline constexpr size_t kMaxAffinityPorts = 1024;

}  // namespace shoal::manager
