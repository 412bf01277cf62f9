// Another firewall on the host can drop Shoal's traffic, because a drop in any table is final.
// Shoal does not edit such a firewall, except as worker/kernel/docker_forward.h describes. It works
// out what the firewall would do with a few typical packets (foreign_check.h), and raises one
// warning whose remedy admits all of Shoal's traffic, after the firewall's own rules.
// This file describes those packets and words the warning. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/ip.h"

namespace shoal::vxlan {
namespace foreign {
class Probe;
}  // namespace foreign

// An interface of Shoal whose packets the host forwards.
struct ForwardedLink {
  enum class Kind : uint8_t {
    kBridge,
    kRoutedBridge,    // Its endpoints also accept connections without DNAT.
    kInternalBridge,  // Its packets reach the forward hook only through br_netfilter.
    kIngress,
  };
  std::string name;
  Kind kind = Kind::kBridge;
  std::vector<Prefix> subnets;  // empty for kIngress

  friend bool operator==(const ForwardedLink&, const ForwardedLink&) = default;
};

// The traffic that the other nodes send to this one.
struct ClusterTraffic {
  Ip local;
  std::set<Ip> peers;
  uint16_t gossip_port = 0;  // 0: unknown
  uint16_t data_path_port = 0;
  uint16_t control_port = 0;  // 0: This node is no manager.
  // The public addresses of nodes behind NAT. They need only a manager's ports.
  std::set<Ip> routers{};
  // The transports that overlays use. The ports of the others may be closed.
  bool vxlan = true;
  bool tunnel = false;
  bool esp = false;

  friend bool operator==(const ClusterTraffic&, const ClusterTraffic&) = default;
};

struct FirewallNeeds {
  std::vector<ForwardedLink> links;
  ClusterTraffic cluster;

  bool empty() const { return links.empty() && cluster.peers.empty() && cluster.routers.empty(); }
};

// IP protocol numbers.
inline constexpr uint8_t kSampleTcp = 6;
inline constexpr uint8_t kSampleUdp = 17;
// Encrypted overlays use this port.
inline constexpr uint16_t kSampleTunnelPort = 7947;
// The kernel passes each packet that ESP has decrypted to the input chain again, for this port.
inline constexpr uint16_t kSampleEspPort = 7948;
inline constexpr uint8_t kSampleSctp = 132;
inline constexpr uint8_t kPublishedProtocols[] = {kSampleTcp, kSampleUdp, kSampleSctp};
// `protocol` is one of those three.
std::string_view protocol_name(uint8_t protocol);

// A packet that a firewall must accept. It is only imagined, never sent.
struct SamplePacket {
  enum class State : uint8_t { kNew, kEstablished, kUntracked };
  Family family = Family::kV4;
  std::string in;
  std::string out;  // empty at the input hook
  // A value that is not set may be anything.
  std::optional<Ip> source;
  std::optional<Ip> destination;
  std::optional<uint16_t> port;
  uint8_t protocol = 0;
  State state = State::kNew;
  bool dnat = false;
  std::optional<uint16_t> source_port;
  std::optional<uint8_t> tcp_flags;
  std::optional<uint8_t> icmp_type;
  foreign::Probe* probe = nullptr;  // set while foreign_probe.h sends the packet
};

// Returns a documentation address (RFC 5737, RFC 3849), which stands for any outside host.
Ip outside_sample(Family family);
// `uplink` leads to the outside. `bridged` says that br_netfilter is active for the family.
std::vector<SamplePacket> forwarded_samples(const ForwardedLink& link, Family family,
                                            const std::string& uplink, bool bridged);
// `link` holds the node's address.
std::vector<SamplePacket> cluster_samples(const ClusterTraffic& cluster, const std::string& link);
bool carries(const ForwardedLink& link, Family family);
// Returns the conditions that select the packet's flow, in the syntax of iptables or nft.
std::string flow_conditions(const SamplePacket& packet, bool iptables);

// The rule that drops a packet. An empty `chain` stands for the policy of the base chain.
struct RulePlace {
  std::string chain;
  size_t position = 0;  // from 1
  uint64_t handle = 0;  // nftables only
  bool rejects = false;
  std::string entry{};  // the chain through which the base chain reaches the rule, if any
};

// Docker reserves this chain for the operator's rules, so its drops are intended.
inline constexpr char kDockerUserChain[] = "DOCKER-USER";

// A base chain of another firewall that drops some of the sample packets.
struct ForeignDrop {
  std::string family;  // "ip", "ip6" or "inet"
  std::string table;
  std::string chain;
  bool legacy = false;  // of iptables-legacy
  bool input = false;   // at the input hook instead of the forward hook
  bool has_ufw = false;
  bool has_docker = false;
  bool bridged = false;  // Through br_netfilter, it also drops packets within one bridge.
  // The remedy goes directly before this rule or policy, so all earlier rules still apply.
  RulePlace place{};
  // The interfaces that lose packets now. There are none if the chain drops only an address family
  // that no network uses yet.
  std::set<std::string> links;
  // ufw may manage none of this table, as with IPV6=no.
  bool ufw_runs = false;
  bool ufw_installed = false;
  std::set<std::string> ports{};  // that it closes at the input hook, such as "7946/udp"
};

// Returns nothing if no traffic is lost. `legacy_is_default` says which backend the command
// `iptables` uses on this host.
std::optional<HealthWarning> advise(std::span<const ForeignDrop> drops, const FirewallNeeds& needs,
                                    bool legacy_is_default);
// Release 0.2.0 advised rules that accept Shoal's packets before Docker's rules see them. Returns
// the warning for the base chains that have such rules, whose `place` says what drops other
// packets.
HealthWarning advise_on_bypass(std::span<const ForeignDrop> chains, const FirewallNeeds& needs,
                               bool legacy_is_default);

// A packet on its way through the firewalls of one network namespace.
struct FirewallQuery {
  enum class Path : uint8_t {
    kInput,    // the hooks ingress, prerouting and input
    kForward,  // ingress, prerouting, forward, postrouting and egress
    kOutput,   // output, postrouting and egress
    kBridged,  // the hooks of the bridge family; `in` and `out` are ports of one bridge
  };
  Path path = Path::kInput;
  SamplePacket packet;  // as it is after DNAT
  // With `packet.dnat`, the hooks before DNAT see this destination.
  std::optional<Ip> original_destination;
  std::optional<uint16_t> original_port;
  // For kForward: Shoal's interface. The remedy then admits all of Shoal's forwarded traffic.
  std::string link;
  // Precedes each suggested command, such as "nsenter --net=/run/netns/a ".
  std::string command_prefix;
};

// What drops the packet of a FirewallQuery.
struct FirewallDrop {
  // False: The rule has conditions that are not understood, so the packet may also pass.
  bool certain = false;
  bool rejects = false;  // The sender gets a reset or an ICMP error.
  // "shoal" is Shoal's own table, whose drops isolate bridge networks.
  std::string table;
  std::string rule;  // see describe_rule()
  std::string remedy;
};

// Returns a phrase such as "rule 2 of chain FORWARD in table ip filter".
std::string describe_rule(const ForeignDrop& base, const RulePlace& rule);
// Returns the commands that admit the packet, and that show the rule.
std::string advise_on_packet(const ForeignDrop& base, const RulePlace& rule,
                             const FirewallQuery& query, bool legacy_is_default);
// Returns the command that opens ports of the host to everyone, in the form of ClosingCause.
std::string advise_on_ports(const ForeignDrop& base, const RulePlace& rule, uint8_t protocol,
                            bool legacy_is_default);

}  // namespace shoal::vxlan
