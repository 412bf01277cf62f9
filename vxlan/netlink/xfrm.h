// EspSocket: the kernel's IPsec (XFRM) as values of crypt/esp.h. Stays in the namespace that it was
// opened in. One thread at a time.
#pragma once

#include "vxlan/crypt/esp.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

class EspSocket {
 public:
  // An error when the kernel has no XFRM, or not its netlink interface (module xfrm_user).
  static Result<EspSocket> open(const NamespaceFd& space);
  static Result<EspSocket> open_here();  // in the thread's own namespace

  // What carries our mark; nothing of others.
  Result<EspSeen> list();
  // Takes the place of one with the same id. An error when the kernel has no ESP or no AES-GCM.
  Status add(const EspState& state);
  // Every op is tried; removing what is gone is success.
  Status apply(const std::vector<EspOp>& plan);

 private:
  explicit EspSocket(NetlinkSocket socket) : socket_(std::move(socket)) {}
  Status apply(const EspOp& op);
  NetlinkSocket socket_;
};

}  // namespace shoal::vxlan
