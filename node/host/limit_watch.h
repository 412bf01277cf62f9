// LimitWatch raises the kernel limits of kernel_limits.h, and reports those that are nearly used up
// as health warnings. It does the same for the disks of the data directories.
//
// It raises limits only in the initial network namespace. A daemon in a container or in the lab
// does not own the host, and the kernel would refuse the network limits anyway. It raises each
// limit once, so a value that an administrator sets afterwards stays.
//
// Thread rule: the constructor raises the limits, and a thread of its own does the rest.
#pragma once

#include <set>
#include <thread>
#include <vector>

#include "base/runtime/health.h"
#include "diagnose/observe/agent.h"
#include "diagnose/verdict/host/disk_check.h"
#include "diagnose/verdict/host/kernel_limits.h"

namespace shoal::node {

class LimitWatch {
 public:
  // Only the directories and containerd's socket matter in `settings`.
  explicit LimitWatch(diagnose::AgentSettings settings);

 private:
  void run(const std::stop_token& stop);
  void raise_pending();
  std::vector<HealthWarning> check_counted_resources();
  void check_disks(uint64_t check, std::vector<HealthWarning>& warnings);
  void check_neighbors(std::vector<HealthWarning>& warnings);

  const diagnose::AgentSettings settings_;
  std::string runtime_root_;  // empty until containerd has named it
  diagnose::host_check::DiskCheck disks_;
  std::set<diagnose::KernelResource> scarce_;  // in the previous check
  // A sysctl of a module stays here until the module is loaded.
  std::vector<diagnose::SysctlMinimum> pending_;
  uint64_t neighbor_checks_apart_ = 1;
  diagnose::NeighborCheck arp_{Family::kV4};
  diagnose::NeighborCheck nd_{Family::kV6};
  health::Source health_;
  std::jthread thread_;  // last, because it uses the other members
};

}  // namespace shoal::node
