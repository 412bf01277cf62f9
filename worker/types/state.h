// WorkerState: all a worker knows about its overlays, as plain values. The assignments of the
// manager, the gossiped tables and the attachments of this host are put together here by the
// session; reconcile() turns it into what the kernel should hold.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/shared_list.h"
#include "model/lan_options.h"
#include "vxlan/model/model.h"
#include "worker/types/endpoint_policies.h"
#include "worker/types/reports.h"
#include "worker/types/siblings.h"

namespace shoal::worker {

enum class PathTransport : uint8_t;  // worker/types/path_status.h

// The smallest MTU an IPv6 interface may have (RFC 8200, section 5), and IPv4's (RFC 791).
inline constexpr uint32_t kMinMtuV6 = 1280;
inline constexpr uint32_t kMinMtuV4 = 576;

// A network namespace, by path or by process. As check_namespace() returns it, it names exactly one
// namespace: a pid is completed by the process's start time (pids are reused), a path by the device
// and inode it led to. Persist it with the endpoint.
struct NamespaceRef {
  std::string path;             // "/run/netns/x"; wins over pid
  int32_t pid = 0;              // /proc/<pid>/ns/net
  uint64_t pid_start_time = 0;  // clock ticks after boot (field 22 of /proc/<pid>/stat); 0: unknown
  uint64_t device = 0;          // st_dev of the namespace; 0: unknown
  uint64_t inode = 0;           // st_ino of the namespace; 0: unknown

  // The host's own namespace, which only the gate of published ports is in.
  bool is_host() const { return path.empty() && pid == 0; }

  friend auto operator<=>(const NamespaceRef&, const NamespaceRef&) = default;
};

struct OverlayNetwork {
  NetworkId id;
  std::string name;
  Vni vni;
  std::vector<Prefix> subnets;
  std::string driver = "overlay";  // networks of other drivers are not the data plane's
  bool internal = false;
  // The option com.docker.network.driver.mtu: as in Docker the MTU of the underlay, not of the
  // endpoints. 0: not given, the path's own is taken.
  uint32_t underlay_mtu = 0;
  // Its frames pass between hosts sealed, or not at all.
  bool encrypted = false;
  bool esp = false;      // by the kernel's ESP rather than the tunnel
  bool ingress = false;  // it falls back to IPv4 where IPv6 cannot work
  manager::LanOptions lan;
  std::vector<Ip> floating;  // the reserved addresses, which any endpoint may claim
  SharedList<Ip> vips;       // of the services that this node knows
  // While its transport changes (model/network_update.h), it also accepts frames by this one.
  std::optional<PathTransport> standby{};
  bool checking = false;        // The standby is the new transport, and carries the path probes.
  uint64_t update_version = 0;  // the network's version while it has a standby

  friend bool operator==(const OverlayNetwork&, const OverlayNetwork&) = default;
};

struct LocalEndpoint {
  EndpointId id;
  NetworkId network;
  std::string name;
  std::string ifname;             // empty: the lowest free ethN
  std::vector<Prefix> addresses;  // each with the prefix length of its subnet
  Mac mac;
  NamespaceRef space;
  // Where the DNS server of this namespace listens on 127.0.0.11; 53/udp and 53/tcp are led there.
  // 0: none.
  uint16_t dns_port = 0;
  std::vector<vxlan::LinkSysctl> sysctls;  // of its interface
  std::vector<Prefix> link_local;          // which others may have too
  // The gate of published ports, whose interface is the ingress plane's
  // (worker/service/ingress/passage.h): the overlay is there for it, and nothing else is made.
  bool gate = false;
  // Its attach has completed. If IPv6 stops working, the endpoint keeps IPv4.
  bool established = false;
  // Another runtime moves the interface into the container and configures it. Shoal creates the
  // veth pair with that end in the host's namespace, under vxlan::handover_name(), and afterwards
  // keeps only the port. `space` is empty until the container's namespace exists. That namespace
  // has the runtime's own resolver at 127.0.0.11.
  bool handed_over = false;
  Siblings siblings{};

  friend bool operator==(const LocalEndpoint&, const LocalEndpoint&) = default;
};

// What an attached endpoint looks like in its namespace.
struct AttachedInterface {
  std::string ifname;
  uint32_t mtu = 0;

  friend bool operator==(const AttachedInterface&, const AttachedInterface&) = default;
};

// An endpoint that was here and is not wanted any more, and the namespace it was in.
struct DepartedEndpoint {
  EndpointId id;
  NetworkId network;  // empty: it had no lease yet
  NamespaceRef space;
  std::string lent;  // as DesiredEndpoint's: where its interface goes back to

  friend bool operator==(const DepartedEndpoint&, const DepartedEndpoint&) = default;
};

struct RemoteEndpoint {
  NetworkId network;
  std::vector<Ip> ips;
  Mac mac;
  Ip vtep;
  NodeId node;
  bool gate = false;  // It has the name of a node's ingress endpoint.

  friend auto operator<=>(const RemoteEndpoint&, const RemoteEndpoint&) = default;
};

// Where a node stands towards NAT and relays (model/nat.h).
struct Site {
  std::optional<Ip> nat_address;      // set if the node is behind NAT
  std::optional<Ip> virtual_address;  // set while any node is behind NAT
  bool relay = false;

  friend bool operator==(const Site&, const Site&) = default;
};

// Another node, as tunnels know it.
struct TunnelHost {
  Ip vtep;                        // as advertised; never the virtual address
  std::array<uint8_t, 32> key{};  // X25519, of the node's record
  NodeId node;
  Site site{};
  // These two are as in vxlan::TunnelPeer.
  std::vector<HostPort> other_addresses{};
  std::vector<HostPort> tcp_ports{};
  // The node's endpoints name this address, at which it has not answered yet (peer_moves.h).
  std::optional<Ip> claimed_vtep{};

  friend bool operator==(const TunnelHost&, const TunnelHost&) = default;
};

struct WorkerState {
  Ip data_path_address;  // The host has it, unlike the address that a node behind NAT advertises.
  bool behind_nat = false;
  uint16_t data_path_port = 4789;
  uint32_t underlay_mtu = 0;  // 0: read from the link that holds data_path_address
  std::vector<OverlayNetwork> networks;
  // The data plane reads only the chunks that these lists do not share with the previous state's.
  // The order of the endpoints does not matter to it.
  SharedList<LocalEndpoint> local;
  SharedList<RemoteEndpoint> remote;
  std::vector<RemoteGroups> groups;
  std::vector<FloatingAddress> floating;
  SharedList<TunnelHost> tunnel_hosts;  // all other nodes that have a key; who is missing has none
  // Taken out of their namespaces, `complete` or not; what an earlier process made is known by no
  // other means.
  std::vector<DepartedEndpoint> departed;
  // True once this is everything: only then is removed what is ours and not named here.
  bool complete = false;
  bool kernel_ipv6 = true;
  uint16_t gossip_port = 0;   // 0: unknown
  uint16_t control_port = 0;  // 0: This node is no manager.
  NodeId self;                // empty: no paths are checked
  Site site{};                // of this node
  // The tunnel runs even without a local endpoint, because this node relays or needs its virtual
  // address.
  bool keeps_tunnel = false;
  EndpointPolicies policies{};
  std::vector<Ip> side_addresses{};  // A relay serves the tunnel at those that the host has.
  // The cluster has a network of this kind, with or without an endpoint on this node.
  bool cluster_encrypts = false;
  bool cluster_uses_vxlan = true;

  friend bool operator==(const WorkerState&, const WorkerState&) = default;
};

}  // namespace shoal::worker
