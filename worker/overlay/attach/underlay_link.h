// UnderlayLink follows the MTU of the host's link that holds the data-path address. The host has a
// link for each gateway endpoint, so this class lists links only to find that link again.
// Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <optional>

#include "base/types/result.h"
#include "vxlan/netlink/socket.h"

namespace shoal::worker {

class UnderlayLink {
 public:
  // `host` outlives this.
  explicit UnderlayLink(vxlan::NetlinkSocket& host) : host_(host) {}

  // Reads the MTU. After a failure, mtu() keeps its value.
  Status read(const Ip& address);
  // Takes the host's notifications of links and addresses. Returns whether to call read().
  bool note(const vxlan::Notifications& notifications);
  void forget();
  const std::optional<uint32_t>& mtu() const { return mtu_; }

 private:
  vxlan::NetlinkSocket& host_;
  int index_ = 0;  // 0: unknown
  std::optional<uint32_t> mtu_;
};

}  // namespace shoal::worker
