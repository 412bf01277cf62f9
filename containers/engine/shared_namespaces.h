// Finds the owners of a container's namespaces. An owner is the container that `--network`, `--ipc`
// or `--pid` names as container:NAME. Each start of an owner creates new namespaces, and a
// container that stayed in the old ones would have no network.
//
// Thread rule: any thread, with the table's lock free. The calls may block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "containers/lifecycle/messages.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

struct SharedNamespace {
  std::string type;   // as in /proc/PID/ns
  std::string owner;  // a name, an ID or the prefix of an ID
};

std::vector<SharedNamespace> shared_namespaces_of(const containers::ContainerSpec& spec);

// Returns the active containers that may share a namespace of `of`, and `of` if it has an owner.
// It does not wait for the adoption.
std::vector<ContainerPtr> sharers_around(const ContainerTable& table, const ContainerPtr& of);

// Returns nothing unless all owners run, because the container could not start again.
std::optional<lifecycle::OwnersRun> observe_owners(const ContainerTable& table,
                                                   const ContainerPtr& of);

}  // namespace shoal::worker
