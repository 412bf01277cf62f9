// TunnelEnd: this node's end of the encrypted tunnels (vxlan/crypt/node_tunnel.h), there while an
// encrypted overlay is. Single-threaded; the Engine owns it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/netlink/namespace.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/attach/esp_end.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

class TunnelEnd {
 public:
  // All outlive this. `esp` gets the keys too.
  TunnelEnd(const DataPlaneOptions& options, const vxlan::NamespaceFd& host, EspEnd& esp)
      : options_(options), host_(host), esp_(esp) {}

  // Runs it with the state's hosts as peers while an encrypted network is wanted or carried. Those
  // of networks that ESP seals always have keys. An error says why no encrypted network works on
  // this host.
  Status ensure(const WorkerState& state, const Reconciled& wanted);
  // Makes the network's TAP device in `space`, its overlay's namespace.
  Status make_device(const TunnelNetwork& network, const vxlan::NamespaceFd& space);
  // Takes over the device, when an earlier process made it, and has it forward as told.
  Status carry(const TunnelNetwork& network, const vxlan::NamespaceFd& space);
  // As carry(), if `network` differs only by `changes` from that of the last call of either.
  Status change_hosts(const TunnelNetwork& network, const vxlan::NamespaceFd& space,
                      const TunnelHostChanges& changes);
  // Lets go of the network whose overlay's namespace this is, if there is one; before that goes.
  void release(const vxlan::NamespaceIdentity& space);
  // Hosts of the networks that do not answer, though they had the time.
  std::vector<Error> find_silent();
  // Packets and frames dropped since it runs, by reason. It also updates the tunnel's PlaneStats.
  std::map<std::string, uint64_t> drops();

 private:
  struct Carried {
    vxlan::NamespaceIdentity space;
    uint32_t mtu = 0;
    std::optional<TunnelNetwork> forwarding;  // as told last
  };

  Status start(const Ip& local);

  const DataPlaneOptions& options_;
  const vxlan::NamespaceFd& host_;
  EspEnd& esp_;
  std::map<Vni, Carried> carried_;
  Ip local_;
  std::vector<TunnelHost> hosts_;  // as told last
  std::set<TunnelKey> esp_hosts_;  // of them, so too
  std::unique_ptr<vxlan::NodeTunnel> tunnel_;
};

}  // namespace shoal::worker
