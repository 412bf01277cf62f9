#include "worker/tasks/shared_binds.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <vector>

#include "base/types/format.h"
#include "containers/table/container.h"
#include "containers/volumes/real_mounts.h"
#include "model/project_data.h"
#include "model/spec/mount_rules.h"
#include "model/spec/task_spec.h"

namespace shoal::worker {
namespace {

// A bind that does not fit into a task's status counts as local, which keeps the task on its node.
std::vector<const containers::Mount*> reportable_binds(const containers::ContainerSpec& spec) {
  std::vector<const containers::Mount*> out;
  for (const containers::Mount& mount : spec.mounts()) {
    const std::string path = bound_host_path(mount);
    const bool fits =
        out.size() < manager::kMaxReportedVolumes && path.size() <= manager::kMaxReportedVolumeText;
    if (fits && !mount.read_only() && manager::is_service_data(path)) out.push_back(&mount);
  }
  return out;
}

}  // namespace

Status find_shared_binds(containers::ContainerSpec& spec) {
  const std::vector<std::string> required(spec.shared_paths().begin(), spec.shared_paths().end());
  spec.clear_shared_paths();
  for (const containers::Mount* mount : reportable_binds(spec)) {
    const std::string path = bound_host_path(*mount);
    std::error_code ignored;
    (void)std::filesystem::exists(path + "/.", ignored);  // This triggers an automount.
    if (HostLocations().is_on_network_file_system(path)) {
      spec.add_shared_paths(path);
    } else if (std::ranges::count(required, path) != 0) {
      return conflict(format(
          "the service has its data at {} on a network file system, which this node has not "
          "mounted: mount it, or name the node that now has the data in the label shoal.data-nodes",
          path));
    }
  }
  return ok_status();
}

void recover_shared_binds(containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  if (!spec.labels().contains(kTaskLabel) || !spec.shared_paths().empty()) return;
  const std::vector<const containers::Mount*> binds = reportable_binds(spec);
  if (binds.empty()) return;
  const MountTable mounts = mounts_of_process(container.status().pid());
  for (const containers::Mount* mount : binds) {
    if (!mounts.is_on_network_file_system(clean_path(mount->target()))) continue;
    container.mutable_spec()->add_shared_paths(bound_host_path(*mount));
  }
}

}  // namespace shoal::worker
