// What follows for an overlay from its network and from this host, whatever its endpoints are: the
// MTU and the devices. OverlayModel adds the endpoints. Pure.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/error.h"
#include "model/network_update.h"
#include "vxlan/model/model.h"
#include "vxlan/model/peer_changes.h"
#include "worker/overlay/paths/probe_target.h"
#include "worker/types/frame_size.h"
#include "worker/types/state.h"

namespace shoal::worker {

using TunnelKey = std::array<uint8_t, 32>;
// Not by VTEP alone: a host that has left and joined again is two nodes, until one is removed.
using TunnelKeys = std::map<std::pair<NodeId, Ip>, TunnelKey>;

using TunnelPeerChanges = vxlan::PeerChanges<TunnelKey>;

// What the tunnel is told of an encrypted overlay.
struct TunnelNetwork {
  Vni vni;
  uint32_t mtu = 0;
  std::map<Mac, TunnelKey> hosts;  // where endpoints are
  std::set<TunnelKey> peers;       // all of these hosts
  // These two are Replication's (replication.h), with keys in place of nodes.
  std::map<Mac, std::set<TunnelKey>> groups;
  std::set<TunnelKey> unlisted;
  std::string device{vxlan::kTunnelName};  // the name of its TAP device

  friend bool operator==(const TunnelNetwork&, const TunnelNetwork&) = default;
};

// The new values of TunnelNetwork::hosts. A MAC without a key was removed.
using TunnelHostChanges = std::map<Mac, std::optional<TunnelKey>>;

// Overlays that the kernel's ESP seals.
struct EspNetworks {
  std::set<NetworkId> networks;
  SharedList<TunnelKey> hosts;  // of their endpoints elsewhere, sorted

  friend bool operator==(const EspNetworks&, const EspNetworks&) = default;
};

// What the host needs for all of its overlays together.
struct Reconciled {
  std::set<NetworkId> tunnels;  // the overlays that the tunnel carries
  EspNetworks esp;
  ProbeTargets probes;  // one for each peer and transport, in that order
};

// Every entry of an overlay depends on these.
struct OverlaySettings {
  OverlayNetwork network;  // without `vips`, which change often
  Ip local;                // the data-path address
  uint16_t port = 0;       // the data-path port
  uint32_t mtu = 0;        // of the overlay's interfaces
  std::string no_ipv6;     // why it cannot carry IPv6 on this host; empty: it can
  Ip vtep{};  // that this node's endpoint records name: `local`, or the virtual address
  // Why this host cannot use the transport that it should check. `network` has no standby then.
  std::string obstacle{};

  friend bool operator==(const OverlaySettings&, const OverlaySettings&) = default;
};

// The path with the smallest MTU among those that an overlay's packets take.
struct NarrowestPath {
  uint32_t mtu = UINT32_MAX;
  Ip host;
};

// Where neither the state nor the network gives an MTU, the overlay follows the smaller of
// `link_mtu` (of the link that holds the data-path address) and `narrowest`. It never goes below
// what its addresses need, and adds that case to `problems`. Its MTU suits both of its transports.
OverlaySettings overlay_settings(const WorkerState& state, const OverlayNetwork& network,
                                 uint32_t link_mtu, const NarrowestPath& narrowest,
                                 std::vector<Error>& problems);

// Returns br0, the uplink that sends, and the standby uplink if there is one.
std::vector<vxlan::Link> overlay_devices(const OverlaySettings& settings);

PathTransport path_transport(manager::OverlayTransport transport);
// Returns the transport that the network sends by.
PathTransport transport_of(const OverlayNetwork& network);
inline bool accepts(const OverlayNetwork& network, PathTransport transport) {
  return transport_of(network) == transport || network.standby == transport;
}
inline PathTransport probed_transport(const OverlayNetwork& network) {
  return network.checking && network.standby ? *network.standby : transport_of(network);
}
// Of two transports, at least one is encrypted.
inline bool needs_keys(const OverlayNetwork& network) {
  return network.encrypted || network.standby.has_value();
}
// Returns the name of the device of a transport that the network accepts.
std::string uplink_name(const OverlayNetwork& network, PathTransport transport);
// Whether the endpoint records of a node behind NAT name its virtual address, which only the tunnel
// reaches. They keep the real one while another node may still send VXLAN.
bool uses_virtual_vtep(const OverlayNetwork& network);

// The MTU of an overlay's interfaces, given the underlay's; 0 when that is too small for any.
uint32_t overlay_mtu(uint32_t underlay_mtu, const Ip& data_path_address, bool encrypted);

// The same for any transport.
uint32_t transport_mtu(PathTransport transport, uint32_t underlay_mtu, const Ip& data_path_address);

}  // namespace shoal::worker
