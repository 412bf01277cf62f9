// TunnelEnd: this node's end of the encrypted tunnels (vxlan/crypt/node_tunnel.h), there while an
// encrypted overlay is. The tunnel runs in shoal-dataplane. This class opens its sockets and TAP
// devices, which needs privileges, and sends it peers and forwarding. Single-threaded; the Engine
// owns it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "worker/dataplane/client/tunnel_client.h"
#include "worker/overlay/attach/data_plane.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

class TunnelEnd {
 public:
  // `options` and `host` outlive this. Another thread calls `wake` when a pass must follow.
  TunnelEnd(const DataPlaneOptions& options, const vxlan::NamespaceFd& host,
            std::function<void()> wake);

  dataplane::TunnelClient& process() { return process_; }
  // Call it first in each pass. If the process was started, adopted or lost since the last call, it
  // returns what the process has now, and every network must be passed to carry() again.
  Result<std::optional<dataplane::TunnelDescription>> sync(const WorkerState& state,
                                                           const Reconciled& wanted);
  // Runs it with the state's hosts as peers while an encrypted network is wanted or carried. Those
  // of networks that ESP seals always have keys. An error says why no encrypted network works on
  // this host. `link_mtu` is that of the underlay, or 0 if nothing follows it.
  Status ensure(const WorkerState& state, const Reconciled& wanted, uint32_t link_mtu);
  // Hands a connection to the tunnel, or closes it if this node is no relay.
  void accept_stream(const WorkerState& state, UniqueFd connection);
  // Makes the network's TAP device in `space`, its overlay's namespace.
  Status make_device(const TunnelNetwork& network, const vxlan::NamespaceFd& space);
  // Takes over the device, when an earlier process made it, and has it forward as told.
  Status carry(const TunnelNetwork& network, const vxlan::NamespaceFd& space);
  // As carry(), if `network` differs only by these changes from that of the last call of either.
  Status change(const TunnelNetwork& network, const vxlan::NamespaceFd& space,
                const TunnelPeerChanges& peers, const TunnelHostChanges& hosts);
  // Whether the running process has got the whole table of the device in this namespace.
  bool has_table(const vxlan::NamespaceIdentity& space) const;
  // Lets go of the network whose overlay's namespace this is, if there is one; before that goes.
  void release(const vxlan::NamespaceIdentity& space);

  // Fetches status(), and updates the tunnel's PlaneStats.
  void read_status();
  // It is empty while the tunnel does not run.
  const vxlan::TunnelStatus& status() const { return status_; }
  // Returns the MTUs of the paths that are narrower than the link, by the VTEP of their records.
  std::map<Ip, uint32_t> narrow_paths() const;
  // Hosts of the networks that do not answer, though they had the time.
  std::vector<Error> find_silent() const;

 private:
  struct Carried {
    dataplane::TunnelDevice device;
    std::optional<TunnelNetwork> forwarding{};  // as told last
    bool adopted = false;                       // The process had it before this object knew of it.
  };

  Result<dataplane::TunnelSettings> settings_of(const WorkerState& state);
  Status start(const dataplane::TunnelSettings& settings, const vxlan::TunnelRole& role);
  void forget_tunnel();
  Status remove_device(Vni vni);
  Status remove_unwanted(const WorkerState& state, const Reconciled& wanted);
  Status send_peers(const WorkerState& state, const SharedList<TunnelKey>& esp_hosts,
                    const vxlan::TunnelRole& role);
  Status send_side_addresses(const std::vector<Ip>& wanted);

  const DataPlaneOptions& options_;
  const vxlan::NamespaceFd& host_;
  dataplane::TunnelClient process_;
  std::optional<vxlan::PublicKey> public_key_;
  std::optional<dataplane::TunnelSettings> running_;
  size_t lanes_ = 0;
  bool complete_ = false;  // A complete state was seen.
  std::map<Vni, Carried> carried_;
  std::optional<SharedList<TunnelHost>> hosts_;  // as told last
  SharedList<TunnelKey> esp_hosts_;              // of them, so too
  vxlan::TunnelRole role_;
  std::set<Ip> side_addresses_;  // The process has sockets at these.
  std::optional<std::vector<Ip>> tried_side_addresses_;
  vxlan::TunnelStatus status_;
};

}  // namespace shoal::worker
