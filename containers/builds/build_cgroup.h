// A child process starts in its parent's cgroup, so a build would share the CPU weight, I/O weight
// and memory protection of shoald.service. Builds therefore run in shoal-builds, next to that unit.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace shoal::worker {

// Creates the builds' cgroup in each hierarchy that protects the daemon, and returns the files
// through which a process joins them. `own_cgroups` is the text of /proc/self/cgroup, and `root` is
// /sys/fs/cgroup. The list is empty for a daemon that does not run as shoald.service.
std::vector<std::string> prepare_build_cgroups(std::string_view own_cgroups,
                                               const std::string& root);

}  // namespace shoal::worker
