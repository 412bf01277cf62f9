// VirtualLink keeps the TAP device with this node's virtual address (reconcile/sites.h), its
// neighbor entries, its routing rule and its nftables table. They exist while any node is behind
// NAT, and outlast the daemon. Single-threaded; the Engine owns it.
#pragma once

#include <optional>

#include "vxlan/netlink/socket.h"
#include "worker/overlay/attach/tunnel_end.h"
#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {

class VirtualLink {
 public:
  // All outlive this. `socket` is in `host`.
  VirtualLink(const vxlan::NamespaceFd& host, vxlan::NetlinkSocket& socket, TunnelEnd& tunnel)
      : host_(host), socket_(socket), tunnel_(tunnel) {}

  // Removes what the state does not want, also after an earlier process. Call it before
  // TunnelEnd::ensure(), which can then stop the tunnel.
  void prune(const WorkerState& state, std::vector<Error>& problems);
  // `tunnel` is the result of TunnelEnd::ensure(). With `look`, it also repairs what another
  // process has changed.
  void ensure(const WorkerState& state, const Status& tunnel, bool look,
              std::vector<Error>& problems);

 private:
  struct Inputs {
    Ip local;
    Site site;
    SharedList<TunnelHost> hosts;
    uint32_t link_mtu = 0;
    uint16_t gossip_port = 0;

    friend bool operator==(const Inputs&, const Inputs&) = default;
  };

  Status remove();
  Status install(const VirtualNetwork& network, uint16_t gossip_port);
  Status configure(const VirtualNetwork& network, const vxlan::Link& link);

  const vxlan::NamespaceFd& host_;
  vxlan::NetlinkSocket& socket_;
  TunnelEnd& tunnel_;
  bool removed_ = false;
  uint32_t link_mtu_ = 0;  // of the link with the data path address, or of a narrower path
  std::optional<Inputs> installed_;
};

}  // namespace shoal::worker
