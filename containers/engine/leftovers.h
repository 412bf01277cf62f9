// Removes what a killed daemon left half-done. This runs during adoption, before
// any container can be created.
//
// A container is created in the order directory, snapshot, record, and removed in the order task,
// snapshot, record, directory. A missing part does not prove that a daemon was killed, because
// containerd may have lost it. So the other parts are deleted only if the marker "removed" exists,
// or if they hold no log and no file. lifecycle/adoption.h handles tasks.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "containers/containerd/containerd.h"

namespace shoal::worker {

// Only such a name can be that of a container's directory.
bool is_container_id(std::string_view name);

// Creates the marker in a container's directory.
void mark_removed(const std::string& directory);

// `root` holds the containers' directories, and `stored` the IDs of all records, including those
// that this daemon cannot read. Returns the IDs of the records whose removal must be finished.
std::vector<std::string> remove_leftovers(Containerd& client, const std::string& root,
                                          const std::set<std::string>& stored);

// Reads only the directory, because a host that has only volumes may never get a containerd.
bool has_containers(const std::string& directory);

}  // namespace shoal::worker
