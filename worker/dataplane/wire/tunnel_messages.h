// The messages of the tunnel's part (docs/protocol/dataplane.md). Each request names its reply.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "vxlan/crypt/node_tunnel.h"

namespace shoal::worker::dataplane {

struct Done {};

// The tunnel restarts if one of these changes.
struct TunnelSettings {
  vxlan::PublicKey key{};
  std::string cluster_id;
  HostPort local;
  Duration rekey{};

  friend bool operator==(const TunnelSettings&, const TunnelSettings&) = default;
};

struct TunnelDevice {
  vxlan::NamespaceIdentity space;
  uint32_t mtu = 0;
};

struct TunnelDescription {
  std::optional<TunnelSettings> settings;  // None: the tunnel does not run.
  uint32_t lanes = 0;
  std::map<Vni, TunnelDevice> devices;
  bool esp = false;
  std::set<Ip> side_addresses{};
};

// The part also repeats the event kKeysInUse for each peer that has keys.
struct DescribeTunnel {
  using Reply = TunnelDescription;
};
// It comes with one UDP socket for each lane.
struct StartTunnel {
  using Reply = Done;
  TunnelSettings settings;
  crypto::Key secret{};
  vxlan::TunnelRole role;
};
// The TAP devices stay.
struct StopTunnel {
  using Reply = Done;
};
struct SetPeers {
  using Reply = Done;
  vxlan::TunnelRole role;
  std::vector<vxlan::TunnelPeer> peers;
  std::set<vxlan::PublicKey> esp_hosts;  // The kernel must always have keys for these.
};
// It comes with one queue of the TAP device for each lane.
struct AddDevice {
  using Reply = Done;
  Vni vni;
  TunnelDevice device;
  bool udp_offload = false;
};
// The reply is false if the device no longer exists.
struct KeepDevice {
  using Reply = bool;
  Vni vni;
  uint32_t mtu = 0;
};
struct RemoveDevice {
  using Reply = Done;
  Vni vni;
};
struct SetForwarding {
  using Reply = Done;
  Vni vni;
  vxlan::NodeTunnel::Forwarding forwarding;
};
struct ChangeHosts {
  using Reply = Done;
  Vni vni;
  std::map<Mac, std::optional<vxlan::PublicKey>> changes;
};
struct ChangePeers {
  using Reply = Done;
  Vni vni;
  vxlan::PeerChanges<vxlan::PublicKey> changes;
};
// It comes with a UDP socket for each address that is new.
struct SetSideAddresses {
  using Reply = Done;
  std::set<Ip> addresses;
};
// It comes with a connection to the cluster port.
struct AcceptStream {
  using Reply = Done;
};
struct GetTunnelStatus {
  using Reply = vxlan::TunnelStatus;
};

struct EspApplied {
  uint64_t changes = 0;
  bool has_ports = false;  // If not, the part takes no keys until HoldEspPorts.
};
struct EspStatus {
  std::vector<Error> problems;
  uint64_t replayed = 0;
  uint64_t forged = 0;
};

struct ApplyEsp {
  using Reply = EspApplied;
  Ip local;
  std::map<vxlan::PublicKey, Ip> hosts;  // All other nodes.
  bool complete = false;                 // States for addresses of no host may be removed.

  friend bool operator==(const ApplyEsp&, const ApplyEsp&) = default;
};
// It comes with the sockets that are bound to ESP's source ports.
struct HoldEspPorts {
  using Reply = Done;
};
// The kernel's policies and states stay.
struct StopEsp {
  using Reply = Done;
};
struct GetEspStatus {
  using Reply = EspStatus;
  bool test_rules = false;
};

using TunnelRequest =
    std::variant<DescribeTunnel, StartTunnel, StopTunnel, SetPeers, AddDevice, KeepDevice,
                 RemoveDevice, SetForwarding, ChangeHosts, GetTunnelStatus, ApplyEsp, HoldEspPorts,
                 StopEsp, GetEspStatus, ChangePeers, SetSideAddresses, AcceptStream>;

struct TunnelEvent {
  vxlan::PublicKey peer{};
  vxlan::NodeTunnel::KeyEvent event{};
};

}  // namespace shoal::worker::dataplane
