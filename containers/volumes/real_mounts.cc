#include "containers/volumes/real_mounts.h"

#include <algorithm>
#include <filesystem>

#include "base/runtime/files.h"
#include "containers/oci/oci_spec.h"
#include "containers/volumes/bound_volumes.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {
namespace {

MountTable read_mount_table(const std::string& process) {
  const Result<std::string> text = read_file("/proc/" + process + "/mountinfo");
  return MountTable(text ? *text : "");
}

}  // namespace

MountTable mounts_of_process(uint32_t pid) { return read_mount_table(std::to_string(pid)); }

HostLocations::HostLocations()
    : mounts_(read_mount_table("thread-self")), remote_(remote_mount_points()) {}

std::string HostLocations::locate(const std::string& path) const {
  return mounts_.locate(resolve_local_links(path, remote_));
}

bool HostLocations::is_on_network_file_system(const std::string& path) const {
  return mounts_.is_on_network_file_system(resolve_local_links(path, remote_));
}

std::vector<containers::Mount> recover_mounts(const std::string& id, const std::string& oci_spec,
                                              const Volumes& volumes,
                                              const std::function<Result<uint32_t>()>& find_pid) {
  std::vector<containers::Mount> out;
  const auto add = [&out](const std::string& source, const std::string& target, bool read_only) {
    containers::Mount& mount = out.emplace_back();
    mount.set_type("bind");
    mount.set_source(source);
    mount.set_target(target);
    mount.set_read_only(read_only);
  };
  bool has_pin = false;
  for (const OciMount& bind : parse_oci_binds(oci_spec)) {
    if (bind.source.find(id) != std::string::npos) continue;  // its own files, such as /etc/hosts
    has_pin =
        has_pin || std::filesystem::path(bind.source).parent_path().filename() == "volume-pins";
    add(bind.source, bind.target, std::ranges::count(bind.options, "ro") != 0);
  }
  if (!has_pin) return out;
  const Result<uint32_t> pid = find_pid();
  const MountTable mounted = mounts_of_process(pid ? *pid : 0);
  const HostLocations host;
  for (const containers::Volume& volume : volumes.list()) {
    const std::string path = volumes.path_of(volume.name());
    // A device may be mounted only in containerd's namespace, and a plugin chooses its own path.
    std::error_code error;
    const bool holds_device =
        std::filesystem::exists(std::filesystem::path(path).replace_filename("users") / id, error);
    if (!pid || holds_device || !volume.plugin().empty()) add(path, "", false);
    const std::string location = host.locate(path);
    for (const MountTable::Entry& entry : mounted.entries()) {
      if (!lies_within(entry.location, location)) continue;
      add(path + entry.location.substr(location.size()), entry.point, entry.read_only);
    }
  }
  return out;
}

}  // namespace shoal::worker
