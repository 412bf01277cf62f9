// Untracked: keeps the host from tracking VXLAN packets as connections (vxlan/filter/untracked.h).
// Without it everything works, at a price. Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/types/result.h"
#include "vxlan/filter/untracked.h"
#include "vxlan/netlink/generation.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

class Untracked {
 public:
  // `host` outlives this.
  explicit Untracked(const vxlan::NamespaceFd& host) : host_(host) {}

  // For these ports and no others; none: nothing of it is left. `look`: somebody may have changed
  // it. True when somebody had.
  Result<bool> ensure(const std::set<vxlan::UntrackedPort>& ports, bool look);

 private:
  Status remove();

  const vxlan::NamespaceFd& host_;
  // as the kernel has them; none: not known
  std::optional<std::set<vxlan::UntrackedPort>> ports_;
  std::string listing_;  // of the table, then
  std::optional<vxlan::NetlinkMonitor> rules_;
  vxlan::RulesGeneration generation_;
};

}  // namespace shoal::worker
