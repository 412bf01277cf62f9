// Values of the overlay data plane: links, forwarding entries, neighbours, addresses and routes,
// as they should be (desired) and as a kernel dump shows them (observed).
//
// One overlay on one host is a network namespace of its own:
//
//     overlay namespace                                     endpoint namespace
//     br0 --+-- vxlan0   (underlay socket in the host's)
//           +-- ve<endpoint> ============ veth pair ======= eth0 (or the name asked for)
//
// Nothing is learnt and no unicast is flooded to other hosts: vxlan0 has one FDB entry per remote
// MAC, one per group MAC and host that gets the group (groups.h), and one permanent neighbour per
// remote IP (its `proxy` flag answers ARP and ND from them), and br0 has one static FDB entry per
// local MAC. Links name each other by name; kernel indices appear in observed values only.
// Everything of ours carries a mark: the alias "shoal:<id>", the name prefix of ports, the route
// protocol kRouteProtocol.
//
// An encrypted overlay has no VXLAN device: tunnel0, a TAP device, is in its place, and shoald at
// its other end (crypt/node_tunnel.h). Its remote MACs are static entries of br0 towards tunnel0,
// its remote IPs permanent neighbours of br0, by which the bridge itself answers ARP and ND for
// what is behind a port with `neigh_suppress`. Or the kernel's ESP seals it: then it is as one in
// clear, but for the port of its VXLAN device, kEspPort.
//
// While an overlay changes its transport, br0 has two uplinks. The standby one only receives, and
// both are isolated ports, so that no frame passes from one to the other.
//
// A network of this host alone (model/host.h) has its bridge in the host's namespace; its endpoints
// are the same veth pairs, with their ports there. Or it has a parent there, an interface of the
// host, and its endpoints are links upon that: without a port, each in its own namespace only.
//
// Pure values: no IO, no threads.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::vxlan {

inline constexpr std::string_view kBridgeName = "br0";
inline constexpr std::string_view kVxlanName = "vxlan0";
// The new transport's device, while an overlay changes between clear VXLAN and ESP.
inline constexpr std::string_view kSecondVxlanName = "vxlan1";
inline constexpr std::string_view kTunnelName = "tunnel0";
// VXLAN to this port leaves and comes by ESP alone (crypt/esp.h).
inline constexpr uint16_t kEspPort = 7948;
// An endpoint whose interface this is has no other: nothing is made for it.
inline constexpr std::string_view kLoopbackName = "lo";
inline constexpr std::string_view kAliasPrefix = "shoal:";
// Host-side end of an endpoint's veth pair, in the overlay namespace.
inline constexpr std::string_view kPortPrefix = "ve";
// The container end while it is being made, before it gets its real name.
inline constexpr std::string_view kMakingPrefix = "vp";
// Names of ports hold this much of an endpoint id: with the prefix 12 of the kernel's 15
// characters.
inline constexpr size_t kPortIdLength = 10;
// rtm_protocol of our routes: unassigned in the kernel's list and in iproute2's rt_protos.
inline constexpr uint8_t kRouteProtocol = 83;
// Of our default routes: one that the workload gave itself has less (0 in IPv4, 1024 in IPv6) and
// wins.
inline constexpr uint32_t kGatewayMetric = 2048;
// Outer Ethernet is not counted: outer IP (20 or 40) + UDP (8) + VXLAN (8) + inner Ethernet (14).
inline constexpr uint32_t kOverheadV4 = 50;
inline constexpr uint32_t kOverheadV6 = 70;

std::string network_alias(const NetworkId& network);     // "shoal:<network id>"
std::string endpoint_alias(const EndpointId& endpoint);  // "shoal:<endpoint id>"
std::string port_name(const EndpointId& endpoint);       // "ve" + first 10 of the id
std::string making_name(const EndpointId& endpoint);     // "vp" + first 10 of the id
std::string making_name(const NetworkId& network);       // so too, of a link of the network's own
std::string handover_name(const EndpointId& endpoint);   // "vh" + first 10 of the ID
std::string namespace_name(const NetworkId& network);    // "shoal-" + first 12 of the id

enum class LinkKind {
  kOther,
  kLoopback,
  kBridge,
  kVxlan,
  kVeth,
  kMacvlan,
  kIpvlan,
  kVlan,  // 802.1q
  kTun    // TUN and TAP devices
};

// The kernel's IFLA_VXLAN_DF. Inherit: a packet that forbids fragmentation inside is not
// fragmented outside either; the kernel answers its sender with "too big".
enum class DfMode : uint8_t { kUnset = 0, kSet = 1, kInherit = 2 };

struct VxlanConfig {
  Vni vni;
  Ip local;
  uint16_t port = 4789;
  bool learning = false;
  bool proxy = true;
  DfMode df = DfMode::kInherit;
  bool has_default_destination = false;  // a group or remote was given: unknown MACs are flooded
  uint16_t source_port = 0;              // this or the next; 0: any, by the flow

  friend bool operator==(const VxlanConfig&, const VxlanConfig&) = default;
};

struct BridgeConfig {
  bool stp = false;
  bool multicast_snooping = false;

  friend bool operator==(const BridgeConfig&, const BridgeConfig&) = default;
};

// The bit of 01:80:c2:00:00:0e in a port's group_fwd_mask.
inline constexpr uint16_t kForwardLldp = 1U << 0x0e;

// A link as a port of a bridge.
struct PortConfig {
  std::string bridge;
  bool learning = false;
  // Frames to a MAC the bridge does not know: to vxlan0 only, never to other endpoints.
  bool unicast_flood = false;
  // It exchanges frames with the bridge itself and with ports that are not isolated only.
  bool isolated = false;
  // A frame may go back where it came from: where br_netfilter translates addresses of frames, that
  // is how an endpoint reaches a port of its own that the host publishes.
  bool hairpin = false;
  // The bridge answers ARP and ND for what is behind this port, by its own neighbours.
  bool neigh_suppress = false;
  bool multicast_flood = true;
  bool broadcast_flood = true;
  // LLDP frames from this port take the path of all other frames. Otherwise the bridge learns their
  // source and delivers them to the host, before any nftables hook.
  bool forward_lldp = false;

  friend bool operator==(const PortConfig&, const PortConfig&) = default;
};

// IPv6 behaviour of a link that Shoal sets.
struct Inet6Config {
  bool disabled = false;
  bool accept_ra = false;
  // Addresses are used at once, without asking for a second or two whether others have them. Until
  // a bridge has one, the kernel looks for no neighbour on behalf of what it forwards. Desired
  // false: left alone.
  bool at_once = false;

  friend bool operator==(const Inet6Config&, const Inet6Config&) = default;
};

// "net.<family>.<table>.<link>.<name>": what somebody wants of the kernel for one link alone.
struct LinkSysctl {
  std::string family;  // "ipv4", "ipv6", "mpls"
  std::string table;   // "conf", "neigh"
  std::string name;
  std::string value;

  friend bool operator==(const LinkSysctl&, const LinkSysctl&) = default;
};

// The kernel's name of a kind of link that has a parent; empty for the others.
std::string_view child_kind(LinkKind kind);

// A link upon another of the host's, its parent: macvlan, ipvlan, 802.1q. Modes and flags are the
// kernel's numbers (linux/if_link.h).
struct ParentConfig {
  std::string name;   // observed: empty when it is in another namespace, or one link was asked for
  uint32_t mode = 0;  // of macvlan and ipvlan
  uint16_t flags = 0;
  uint16_t vlan = 0;  // the id of 802.1q

  friend bool operator==(const ParentConfig&, const ParentConfig&) = default;
};

struct Link {
  std::string name;
  LinkKind kind = LinkKind::kOther;
  std::string alias;
  Mac mac;  // zero in a desired link: any
  uint32_t mtu = 0;
  bool up = true;
  std::optional<VxlanConfig> vxlan;
  std::optional<BridgeConfig> bridge;
  std::optional<PortConfig> port;
  std::optional<ParentConfig> parent;
  std::optional<Inet6Config> inet6;  // desired without: left alone; observed without: no IPv6
  // Answers ARP for addresses of its own alone, not for all of the host's. Desired without: left
  // alone.
  std::optional<bool> own_arp;
  // The most that the kernel hands this link as one frame, in bytes. Desired 0: left alone.
  uint32_t gso_max_size = 0;

  // Observed only.
  int index = 0;
  // Of a veth the other end's index, of a link with a parent the parent's; in its own namespace.
  int peer_index = 0;
  // Frames pass. After a link goes up the kernel still has to notice its carrier, and until then
  // drops what is sent.
  bool running = false;

  friend bool operator==(const Link&, const Link&) = default;
};

// With `vtep`: an entry of vxlan0's own table. Without: an entry of the bridge for one of its
// ports.
struct Fdb {
  std::string link;
  Mac mac;
  std::optional<Ip> vtep;
  bool is_static = true;  // observed: false for a learnt entry

  friend auto operator<=>(const Fdb&, const Fdb&) = default;
};

struct Neigh {
  std::string link;
  Ip ip;
  Mac mac;
  bool permanent = true;  // observed: false when the kernel may change or forget it

  friend auto operator<=>(const Neigh&, const Neigh&) = default;
};

struct Address {
  std::string link;
  Prefix prefix;

  friend auto operator<=>(const Address&, const Address&) = default;
};

// On-link, or through `gateway`. Default routes and those of the host's namespace have the metric
// kGatewayMetric, which those of others win against.
struct Route {
  std::string link;
  Prefix destination;
  std::optional<Ip> source;
  bool ours = true;  // observed: carries kRouteProtocol
  std::optional<Ip> gateway;

  friend auto operator<=>(const Route&, const Route&) = default;
};

// A static route of an endpoint: through `gateway`, or on-link.
struct Way {
  Prefix destination;
  std::optional<Ip> gateway;

  friend auto operator<=>(const Way&, const Way&) = default;
};

// What one network namespace holds, desired or observed.
struct NamespaceState {
  std::vector<Link> links;
  std::vector<Fdb> fdb;
  std::vector<Neigh> neighs;
  std::vector<Address> addresses;
  std::vector<Route> routes;

  const Link* find(std::string_view name) const;
  const Link* find_alias(std::string_view alias) const;
  const Link* find_index(int index) const;

  friend bool operator==(const NamespaceState&, const NamespaceState&) = default;
};

// One local attachment: its port in the overlay namespace and its interface in its own.
struct DesiredEndpoint {
  EndpointId id;
  NetworkId network;
  std::string ifname;  // empty: the lowest free ethN, and whatever it is called later
  std::string ifname_prefix = "eth";
  Mac mac;                        // zero: of the parent
  uint32_t mtu = 0;               // 0: the parent's
  uint32_t gso_max_size = 0;      // 0: the kernel's own
  std::vector<Prefix> addresses;  // with the prefix length of their subnet
  std::vector<Prefix> subnets;    // of the network; those without an address get an on-link route
  // At the bridge. A port that learns needs no forwarding entry of its own.
  PortConfig port{std::string(kBridgeName)};
  Inet6Config port_inet6;
  // In place of a veth pair and its port: a link of that kind upon an interface of the host.
  LinkKind kind = LinkKind::kVeth;
  std::optional<ParentConfig> parent;
  // Or a link of the host's namespace that somebody else made for this endpoint, by its name there.
  // It is moved inside, and given back at the end.
  std::string lent;
  // Default routes, at most one of each family. An unspecified address: by the interface alone.
  std::vector<Ip> gateways;
  std::vector<Way> ways;  // beside those of `subnets` and `gateways`
  // Of the interface inside: set once, before it has its name; later it is the workload's own.
  std::vector<LinkSysctl> sysctls;

  friend bool operator==(const DesiredEndpoint&, const DesiredEndpoint&) = default;
};

// What is needed to plan for one endpoint.
struct ObservedEndpoint {
  NamespaceState overlay;  // at least its port and the port's bridge entries
  NamespaceState inside;   // links of the endpoint's namespace; addresses and routes of its own
};

// One overlay on this host. `space` holds br0, vxlan0 or tunnel0, their FDB and neighbours; ports
// follow from the endpoints.
struct DesiredOverlay {
  NetworkId network;
  NamespaceState space;
  std::vector<DesiredEndpoint> endpoints;
  std::string standby{};  // the name of the uplink that only receives, if there is one

  friend bool operator==(const DesiredOverlay&, const DesiredOverlay&) = default;
};

// Whether all that leads to other hosts is a tunnel, or VXLAN that the kernel's ESP seals.
bool is_encrypted(const DesiredOverlay& overlay);

inline bool is_vxlan_name(std::string_view name) {
  return name == kVxlanName || name == kSecondVxlanName;
}
// Returns the name of the device in an overlay's namespace that carries ESP, or clear VXLAN.
std::string vxlan_device(const NamespaceState& overlay, bool esp);

// Whether its interface is one end of a veth pair that Shoal makes, with the other at a bridge.
bool has_port(const DesiredEndpoint& endpoint);

// What stands for the endpoint outside its own namespace: its port, or its parent.
std::string outer_link(const DesiredEndpoint& endpoint);

// True for a link that is ours: by alias, or by the name it is born with.
bool carries_mark(const Link& link);

}  // namespace shoal::vxlan
