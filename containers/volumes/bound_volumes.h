// Finds the volumes whose files a container reaches by a path instead of the volume's name.
//
// The path is the source of a bind mount, or the device of another volume, and may contain symbolic
// links. A bind of a directory above the volumes does not count, because monitoring agents bind "/"
// or all volumes, and no volume could then be removed.
//
// Thread rule: any thread that does not hold the table's lock. The calls block on local disks only.
#pragma once

#include <map>
#include <set>
#include <string>

namespace shoal::worker {

class ContainerTable;
class Volumes;

// Maps a volume's name to the IDs of the containers.
using BoundVolumes = std::map<std::string, std::set<std::string>>;

enum class Binders { kAll, kActive };
BoundVolumes find_bound_volumes(const ContainerTable& table, const Volumes& volumes,
                                Binders binders = Binders::kAll);
// Asks the kernel which running containers bind the volume, because a link may have changed since.
std::set<std::string> find_mounting_containers(const ContainerTable& table,
                                               const std::string& volume);

std::set<std::string> remote_mount_points();

// Resolves the symbolic links in an absolute path, which need not exist. It does not look into the
// directories in `remote`, because their server may never answer.
std::string resolve_local_links(const std::string& path, const std::set<std::string>& remote);

}  // namespace shoal::worker
