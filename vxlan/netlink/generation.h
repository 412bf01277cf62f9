// RulesGeneration: whether nftables' rules changed, by the number that the kernel gives each change
// of them. One message each way, where listing rules takes milliseconds.
#pragma once

#include <cstdint>
#include <optional>

#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

class RulesGeneration {
 public:
  // Whether they changed since it was last asked; also true the first time, and when the kernel
  // does not say. `rules`: of open_rules_here(); drains it.
  bool moved(const NetlinkMonitor& rules);
  // The caller has committed one transaction, which moved() is not to report.
  void count_own_change() {
    if (last_) ++*last_;
  }

 private:
  std::optional<uint32_t> last_;
};

}  // namespace shoal::vxlan
