// A cluster has one version, which says what all of its nodes can do (docs/adr/0034).
//
// Each release has one version number, and each node reports that of its program. The leader raises
// the cluster version when all nodes have reported a newer one, and it never falls. A node below it
// gets no session. Every Raft entry carries it. A feature that needs all nodes calls
// require_version() (manager/store/cluster_version.h), and nothing else compares versions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace shoal::manager {

struct Node;

// The previous release and this one. A new release deletes the first enumerator, and the compiler
// then lists the gates that can go. The numbers are stored.
enum class ClusterVersion : uint32_t {
  k0_6 = 13,
  k0_7 = 14,
};

struct SupportedRelease {
  ClusterVersion version;
  std::string_view name;  // such as "0.7.0"
};

// Returns the releases that may share a cluster with this program, which is the last one.
std::span<const SupportedRelease> supported_releases();

// Returns the version of this program.
uint32_t state_version();
// Returns the version of the oldest release that this program works with.
uint32_t oldest_version();
// Returns the name of the release with this version. For a version outside the supported ones, it
// returns the nearest.
std::string_view release_name(uint32_t version);

// Returns the sorted names of the nodes that have not reported `version` or a later one.
std::vector<std::string> outdated_nodes(std::span<const Node* const> nodes, uint32_t version);

}  // namespace shoal::manager
