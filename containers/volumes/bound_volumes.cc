#include "containers/volumes/bound_volumes.h"

#include <mntent.h>

#include <algorithm>
#include <array>
#include <climits>
#include <deque>
#include <filesystem>

#include "containers/host/bind_source.h"
#include "containers/table/container.h"
#include "containers/table/container_record.h"
#include "containers/table/container_table.h"
#include "containers/volumes/real_mounts.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {
namespace {

constexpr int kMaxFollowedLinks = 40;  // The kernel has the same limit.
constexpr auto kRemoteTypePrefixes = std::to_array<std::string_view>(
    {"9p", "afs", "autofs", "beegfs", "ceph", "cifs", "fuse", "gpfs", "lustre", "nfs", "smb"});

// Maps each path of the host that containers mount to their IDs.
BoundVolumes mounted_host_paths(const ContainerTable& table, const Volumes& volumes,
                                Binders binders) {
  BoundVolumes paths;
  BoundVolumes named;
  {
    const std::lock_guard lock(table.mutex());
    for (const auto& [id, container] : table.all()) {
      const bool may_run =
          container->is_active() || !container->settled || is_placeholder(container->record);
      if (binders == Binders::kActive && !may_run) continue;
      for (const containers::Mount& mount : container->spec().mounts()) {
        if (mount.type() == "bind") paths[bind_source_of(mount)].insert(id);
        const bool may_have_device = !mount.anonymous() || !mount.volume_options().empty();
        if (mount.type() == "volume" && may_have_device) named[mount.source()].insert(id);
      }
    }
  }
  for (auto& [name, ids] : named) {
    const Result<containers::Volume> volume = volumes.find(name);
    if (!volume) continue;
    const auto device = volume->options().find("device");
    if (device != volume->options().end() && device->second.starts_with('/')) {
      paths[device->second].merge(ids);
    }
  }
  return paths;
}

}  // namespace

std::set<std::string> remote_mount_points() {
  std::set<std::string> out;
  FILE* const mounts = setmntent("/proc/thread-self/mounts", "re");
  if (mounts == nullptr) return out;
  mntent entry{};
  std::array<char, PATH_MAX> line{};
  while (getmntent_r(mounts, &entry, line.data(), PATH_MAX) != nullptr) {
    const std::string_view type = entry.mnt_type;
    const auto matches = [type](std::string_view prefix) { return type.starts_with(prefix); };
    if (std::ranges::any_of(kRemoteTypePrefixes, matches)) out.insert(entry.mnt_dir);
  }
  endmntent(mounts);
  return out;
}

std::string resolve_local_links(const std::string& path, const std::set<std::string>& remote) {
  std::filesystem::path resolved = "/";
  std::deque<std::filesystem::path> rest;
  const auto prepend = [&rest](const std::filesystem::path& parts) {
    rest.insert(rest.begin(), parts.begin(), parts.end());
  };
  prepend(path);
  bool is_remote = false;
  for (int links = 0; !rest.empty();) {
    const std::filesystem::path part = std::move(rest.front());
    rest.pop_front();
    if (part.empty() || part == ".") continue;
    resolved = part == ".." ? resolved.parent_path() : resolved / part;
    is_remote = is_remote || remote.contains(resolved);
    if (is_remote || links == kMaxFollowedLinks) continue;
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(resolved, error);
    if (error) continue;
    ++links;
    resolved = resolved.parent_path();
    prepend(target);
  }
  return resolved;
}

BoundVolumes find_bound_volumes(const ContainerTable& table, const Volumes& volumes,
                                Binders binders) {
  BoundVolumes out;
  const BoundVolumes paths = mounted_host_paths(table, volumes, binders);
  if (paths.empty()) return out;
  const std::set<std::string> remote = remote_mount_points();
  const std::string root = clean_path(table.directory() + "/volumes");
  const std::string resolved_root = resolve_local_links(root, remote);
  for (const auto& each : paths) {
    const auto add = [&](const std::string& path, const std::string& directory) {
      if (!path.starts_with(directory + "/")) return;
      const std::string rest = path.substr(directory.size() + 1);
      out[rest.substr(0, rest.find('/'))].insert(each.second.begin(), each.second.end());
    };
    // A path may also pass through a volume, by a link that leads out of it.
    add(clean_path(each.first), root);
    add(resolve_local_links(each.first, remote), resolved_root);
  }
  return out;
}

std::set<std::string> find_mounting_containers(const ContainerTable& table,
                                               const std::string& volume) {
  std::map<std::pair<std::string, uint32_t>, std::vector<std::string>> targets;  // by ID and PID
  {
    const std::lock_guard lock(table.mutex());
    for (const auto& [id, container] : table.all()) {
      for (const containers::Mount& mount : container->spec().mounts()) {
        if (mount.type() != "bind" || !container->is_running()) continue;
        targets[{id, container->record.status().pid()}].push_back(clean_path(mount.target()));
      }
    }
  }
  std::set<std::string> out;
  if (targets.empty()) return out;
  const std::string location =
      HostLocations().locate(table.directory() + "/volumes") + "/" + volume;
  for (const auto& [process, paths] : targets) {
    const MountTable mounted = mounts_of_process(process.second);
    for (const std::string& path : paths) {
      if (lies_within(mounted.locate(path), location)) out.insert(process.first);
    }
  }
  return out;
}

}  // namespace shoal::worker
