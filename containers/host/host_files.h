// What containers need of the host's files, and say by them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "containers/oci/oci_spec.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

int64_t wall_now();  // nanoseconds since 1970, as those below
int64_t boot_time();
int64_t start_of_process(uint32_t pid);  // 0: there is none

// What the host's first process may have: a bit for each, by the kernel's numbers.
uint64_t bounding_capabilities();
bool has_unified_cgroups();  // version 2 alone
bool runs_systemd();         // as sd_booted(3)
bool counts_swap();          // control groups can bound it
bool has_all_groups();       // a host in a user namespace has only some
// What is below /dev, but for terminals and what else a container has of its own.
std::vector<OciDevice> host_devices();

// Creates a container's directory with the empty directories names/, log/ and io/.
Status make_container_directory(const std::string& directory);

// Links in `root` lead nowhere else. `flags` and `resolve`: of openat2(2), whose errno stays.
UniqueFd open_inside(const UniqueFd& root, const std::string& path, int flags,
                     uint64_t resolve = 0);
// A small file so, as of the root of a process ("/proc/PID/root"). Empty: there is none.
std::string read_in_root(const UniqueFd& root, const std::string& path);
std::string read_in_root(const std::string& root, const std::string& path);

// Makes a pipe with a name; one that is there stays.
Status make_pipe(const std::string& path);

}  // namespace shoal::worker
