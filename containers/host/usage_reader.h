// Reads a container's resource usage from the files of its cgroup and of its network namespace.
//
// A sample costs about a dozen small reads, and involves neither containerd nor the shim. The
// formats are those of the kernel's admin-guide/cgroup-v1 and cgroup-v2.rst. A file that is
// missing, as for a disabled controller, leaves its fields zero.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "proto/container_control.pb.h"

namespace shoal::worker {

struct CgroupFiles {
  bool unified = false;  // cgroup v2
  // Returns the content of a controller's file, or an empty string.
  std::function<std::string(std::string_view controller, std::string_view file)> read;
};

struct UsageHost {
  uint64_t memory_bytes = 0;
  uint64_t ticks_per_second = 100;  // the unit of cpuacct.stat
};

void read_cgroup_usage(const CgroupFiles& files, const UsageHost& host,
                       containers::ContainerStats& out);

// Reads /proc/PID/net/dev, without the devices that the kernel creates in every namespace.
void read_interface_usage(std::string_view net_dev, containers::ContainerStats& out);

}  // namespace shoal::worker
