// Shoal restricts forwarding to its own networks while it is the one that enabled it
// (forwarding.h). These checks notice that an administrator wants the host to forward other traffic
// too.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/unique_fd.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

// Notices writes to the forwarding sysctl. Writing 1 over 1 changes nothing and sends no netlink
// notification, but inotify reports it. It misses writes through another mount of procfs.
class ForwardingClaim {
 public:
  explicit ForwardingClaim(Family family) : family_(family) {}

  // Starts watching, unless it already does. After a failure, the next call tries again.
  void watch(const vxlan::NamespaceFd& host);
  // Returns whether any process has written the sysctl since the last call.
  bool take();

 private:
  const Family family_;
  UniqueFd inotify_;
  // procfs discards an inode that is not open, and would give a later writer a new one.
  std::vector<UniqueFd> pinned_;
};

// Returns whether sysctl.conf or a file in sysctl.d, below `etc`, enables forwarding and was
// changed after `since`. That reveals a claim made while no daemon was watching.
bool configures_forwarding(const std::filesystem::path& etc, Family family,
                           std::filesystem::file_time_type since);

// Until their neighbor entries expire, other hosts send packets for an address that this host has
// lost, and the kernel takes those for routed packets. GuardWatch ignores drops for that long.
// Any thread may call this.
void note_lost_address(Instant now);

// Warns while the restriction drops connections that the host is asked to route.
class GuardWatch {
 public:
  // `v4` and `v6` say which families are restricted. Call it every few seconds.
  void check(const vxlan::NamespaceFd& host, bool v4, bool v6);

 private:
  std::optional<vxlan::NetfilterSocket> socket_;
  uint64_t dropped_ = 0;
  std::optional<Instant> first_drop_;  // of the current series of drops
  Instant last_drop_;
  health::Source warning_;
};

}  // namespace shoal::worker
