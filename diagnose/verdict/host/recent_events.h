// Judges what a host's kernel has done within the last five minutes, although all may be well
// again. These are findings only, and never health warnings. No function here does I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/time.h"
#include "proto/findings.h"

namespace shoal::diagnose::host_check {

struct RecentEvents {
  // The times say how long ago the latest such event was.
  std::optional<Duration> out_of_memory;
  std::vector<std::string> killed;  // the names of the first few processes
  std::optional<Duration> conntrack_dropped;

  uint64_t conntrack_limit = 0;
  struct Table {
    std::string workload;
    uint64_t entries = 0;
  };
  std::vector<Table> tables{};  // of the workloads' network namespaces
};

// Takes one record of /dev/kmsg. `uptime` is the time of the kernel's log now.
void note_kernel_record(std::string_view record, Duration uptime, RecentEvents& events);

// `host_is_full` says that a health warning already names the table of the host's own namespace.
std::vector<Finding> judge_recent_events(const std::string& host, const RecentEvents& events,
                                         bool host_is_full);

}  // namespace shoal::diagnose::host_check
