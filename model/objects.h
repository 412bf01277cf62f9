// The domain: cluster, node, network, subnet, endpoint, lease. Plain values, the same on managers
// and workers.
//
// *Spec is what users write, the rest what the system writes; the two never mix. Every object
// carries the raft index of its last change as `version`, and what a newer version added to it as
// `unknown`. Protobuf mirrors of these are in
// proto/common.proto and proto/store.proto, translated only in model/wire and manager/wire.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "base/types/zoned_ip.h"
#include "model/network_update.h"
#include "model/unknown.h"

namespace shoal::manager {

enum class Role { kWorker, kManager };
enum class Availability { kActive, kPause, kDrain };
enum class NodeState { kUnknown, kReady, kDown };

using Labels = std::map<std::string, std::string>;

struct ServiceTag {
  static constexpr std::string_view kNoun = "service";
  static constexpr std::string_view kArticle = "a";
};
struct TaskTag {
  static constexpr std::string_view kNoun = "task";
  static constexpr std::string_view kArticle = "a";
};
using ServiceId = StrongId<ServiceTag>;
using TaskId = StrongId<TaskTag>;

// What a user asks for. `subnet` absent: draw one from the pools; with a zero address
// ("0.0.0.0/24", "::/56"): draw one of that length.
struct SubnetSpec {
  std::optional<Prefix> subnet;
  std::optional<Ip> gateway;
  std::optional<Prefix> ip_range;
  std::map<std::string, Ip> aux_addresses;
  Unknown unknown;

  friend bool operator==(const SubnetSpec&, const SubnetSpec&) = default;
};

// What the network has: complete, host bits of `prefix` clear.
struct Subnet {
  Prefix prefix;
  Ip gateway;
  std::optional<Prefix> ip_range;
  std::map<std::string, Ip> aux_addresses;
  Unknown unknown;

  friend bool operator==(const Subnet&, const Subnet&) = default;
};

struct NetworkSpec {
  std::string name;
  std::string driver = "overlay";
  bool attachable = false;
  bool internal = false;
  bool ingress = false;
  bool ipv6 = false;
  std::vector<SubnetSpec> subnets;
  std::map<std::string, std::string> options;
  Labels labels;
  bool no_ipv4 = false;     // of one host only: IPv6 alone
  std::string ipam_driver;  // who gives addresses; empty or "default": Shoal
  std::map<std::string, std::string> ipam_options;
  bool config_only = false;  // a template, of one host: the configuration of others
  std::string config_from;   // of one host: the template that subnets, options and labels are of
  Unknown unknown;
  // The managers store this bridge, macvlan or ipvlan network without subnets, VNI or endpoints.
  // Each node that needs it creates a local network with the same ID. An overlay has no such mark.
  bool swarm_scope = false;
  bool no_ipv6 = false;  // IPv6 was disabled explicitly, which overrides the option enable_ipv6
  // The original values of options that the managers changed or removed. They are only displayed.
  std::map<std::string, std::string> sent_options{};

  friend bool operator==(const NetworkSpec&, const NetworkSpec&) = default;
};

// Option of an overlay: its frames pass between hosts sealed, or not at all. Whatever its value: a
// "false" is taken out before the network is made.
inline constexpr char kEncryptedOption[] = "encrypted";
inline bool is_encrypted(const NetworkSpec& spec) {
  return spec.options.contains(kEncryptedOption);
}
// Option of an encrypted overlay: which back end seals: "esp", the kernel's; with any other value,
// as without it, the tunnel.
inline constexpr char kEncryptionOption[] = "encryption";
inline constexpr char kEspBackEnd[] = "esp";
inline bool is_by_esp(const NetworkSpec& spec) {
  const auto back_end = spec.options.find(kEncryptionOption);
  return is_encrypted(spec) && back_end != spec.options.end() && back_end->second == kEspBackEnd;
}
inline OverlayTransport overlay_transport(const NetworkSpec& spec) {
  if (!is_encrypted(spec)) return OverlayTransport::kVxlan;
  return is_by_esp(spec) ? OverlayTransport::kEsp : OverlayTransport::kTunnel;
}

struct Network {
  NetworkId id;
  NetworkSpec spec;
  std::vector<Subnet> subnets;
  Vni vni;
  WallTime created_at;
  WallTime updated_at;
  uint64_t version = 0;
  // A removed network stays in the store until its last tasks have stopped, and keeps its subnets
  // and its VNI. This was its name. Its spec has a generated one, so that the name is free again.
  std::string removed_name;
  Unknown unknown;
  NetworkUpdate update{};  // the running or the last one

  bool is_removed() const { return !removed_name.empty(); }

  friend bool operator==(const Network&, const Network&) = default;
};

// What the resolver of the endpoint's namespace does for it, and the files that a workload with a
// root file system reads. Of a namespace with several endpoints, lists are joined in the order of
// attachment.
struct NameSettings {
  std::string hostname;
  std::vector<std::string> links;    // ENDPOINT[:ALIAS]: names that this endpoint alone sees
  std::vector<ZonedIp> servers;      // upstreams in place of the host's
  std::vector<std::string> search;   // domains in place of the host's; "." alone: none
  std::vector<std::string> options;  // of resolv.conf(5), in place of the host's
  std::vector<std::string> hosts;    // NAME:ADDRESS, told before anything else
  Unknown unknown;

  friend bool operator==(const NameSettings&, const NameSettings&) = default;
};

// The size of each list of a policy, in bytes. It holds 10,000 rules with subnets and ports.
inline constexpr size_t kMaxPolicyText = 256U << 10;

// A network policy as its labels spell it; model/policy/rules.h parses it. An absent direction is
// open.
struct PolicyText {
  std::optional<std::string> in;
  std::optional<std::string> out;
  std::optional<std::string> published;
  bool audit = false;
  Unknown unknown;

  bool empty() const { return !in && !out && !published && !audit; }

  friend bool operator==(const PolicyText&, const PolicyText&) = default;
};

struct EndpointSpec {
  std::string name;  // unique in its network, whatever the case of its letters
  std::vector<std::string> aliases;
  std::vector<Ip> addresses;       // asked for; at most one of each family
  std::vector<std::string> ports;  // to publish, as `-p` says it (worker/host/publish/publish.h)
  NameSettings names;
  std::map<std::string, std::string> driver_options;
  // The highest gives its namespace the default route; equal: attached first.
  int32_t gateway_priority = 0;
  std::vector<Ip> link_local;  // that its interface has besides: nobody leases them
  std::optional<Mac> mac;      // the requested MAC address
  Unknown unknown;
  PolicyText policy{};  // only of a standalone container; a task has its service's policy

  friend bool operator==(const EndpointSpec&, const EndpointSpec&) = default;
};

struct Endpoint {
  EndpointId id;
  NetworkId network_id;
  NodeId node_id;  // none: a service's VIP
  EndpointSpec spec;
  std::vector<Prefix> addresses;  // the lease, with the subnet's length
  Mac mac;
  WallTime created_at;
  uint64_t version = 0;
  std::vector<std::string> ports;  // published: PortBinding's text
  ServiceId service_id;            // of a VIP, or of the task
  TaskId task_id;                  // made and released with its task
  Unknown unknown;

  bool is_vip() const { return node_id.empty(); }

  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

struct NodeSpec {
  Role role = Role::kWorker;
  Availability availability = Availability::kActive;
  Labels labels;
  std::string name;  // optional, and only displayed
  Unknown unknown;

  friend bool operator==(const NodeSpec&, const NodeSpec&) = default;
};

inline constexpr size_t kTunnelKeySize = 32;
// In NodeDescription::features: the host can make the devices of the tunnel; its kernel has ESP,
// and all that overlays by it need.
inline constexpr char kTunnelFeature[] = "tun";
inline constexpr char kEspFeature[] = "esp";

// Of one node. Hosts have a handful; of a router's the widest are told.
inline constexpr size_t kMaxHostRoutes = 128;

// A resource that only the operator knows of, such as a GPU. It is either a number of equal units,
// or one unit with a name.
struct GenericResource {
  std::string kind;
  int64_t count = 0;
  std::string name;  // If it is set, `count` is 0.

  friend bool operator==(const GenericResource&, const GenericResource&) = default;
};
using GenericResources = std::vector<GenericResource>;

inline constexpr size_t kMaxFixedAddresses = 256;  // that one node reports

// The addresses that a host's local networks have or will get, whether or not it has routes to
// them.
struct LocalRanges {
  std::vector<Prefix> subnets;
  std::vector<Prefix> pools;
  // The addresses that the host's containers request on overlays. They are unknown until the node
  // has read its containers, and the leader keeps the stored ones meanwhile.
  std::vector<Ip> fixed{};
  bool fixed_unknown = false;

  friend bool operator==(const LocalRanges&, const LocalRanges&) = default;
};

struct NodeDescription {
  std::string hostname;
  std::string os;
  std::string architecture;
  std::string version;
  std::string kernel;
  std::vector<std::string> features;
  std::vector<Prefix> host_routes;  // what its own networking uses; no overlay may overlap it
  uint32_t state_version = 0;       // of its program (model/cluster_version.h)
  // Its X25519 key in tunnels, the public half. It comes by the node's own session and no other
  // way. Of another length than kTunnelKeySize: none (empty: of an older version).
  std::string tunnel_key;
  int64_t nano_cpus = 0;  // 1e9 is one processor; 0: not told
  int64_t memory = 0;     // bytes
  // The SHA-256 of the root certificates that the node trusts, and the end of its certificate.
  // Older versions report neither.
  std::string roots_digest;
  WallTime certificate_expires_at;
  // These two come from the node's configuration.
  Labels engine_labels;
  GenericResources generic_resources;
  LocalRanges local_ranges;
  Unknown unknown;
  std::vector<std::string> runtimes{};  // The installed OCI runtimes. 0.3.0 reports none.

  friend bool operator==(const NodeDescription&, const NodeDescription&) = default;
};

struct NodeAddresses {
  std::optional<HostPort> control;
  std::optional<HostPort> gossip;
  std::optional<Ip> data_path;
  Unknown unknown;
  // The leader sets these two; see model/nat.h.
  std::optional<Ip> nat_address{};
  std::optional<Ip> virtual_address{};
  // A manager's cluster port is also reached at these, each "HOST:PORT" with an address or a name.
  std::vector<std::string> alternates{};

  friend bool operator==(const NodeAddresses&, const NodeAddresses&) = default;
};

enum class NodeCondition : uint32_t;  // model/node_conditions.h has the values.
// Each condition has the time at which it ends, or 0 if that is not known.
using NodeConditions = std::map<NodeCondition, WallTime>;

struct NodeStatus {
  NodeState state = NodeState::kUnknown;
  std::string message;  // It is for display. Decisions read the conditions.
  Unknown unknown;
  NodeConditions conditions{};

  friend bool operator==(const NodeStatus&, const NodeStatus&) = default;
};

// What a restored or forced cluster has yet to learn from a node, or has learned and must wait for
// (manager/orchestrator/recovery_wait.h). It is empty on all other nodes.
struct NodeRecovery {
  // The time of the recovery, until the node has reported which unknown tasks it runs. Then 0.
  WallTime awaited_since;
  // The names of the services of which the node still runs an unknown task. "" matches any.
  std::set<std::string> stopping;
  // The services that may run on a host that joined after the backup, with that host's name.
  std::map<std::string, std::string> elsewhere;

  bool must_report() const { return awaited_since != WallTime() || !stopping.empty(); }
  bool empty() const { return !must_report() && elsewhere.empty(); }

  friend bool operator==(const NodeRecovery&, const NodeRecovery&) = default;
};

struct Node {
  NodeId id;
  NodeSpec spec;
  NodeDescription description;
  NodeAddresses addresses;
  NodeStatus status;
  uint64_t raft_id = 0;  // 0: not a member of the raft group
  Role certified_role = Role::kWorker;
  WallTime created_at;
  uint64_t version = 0;
  Unknown unknown;
  NodeRecovery recovery{};

  friend bool operator==(const Node&, const Node&) = default;
};

struct GossipKey {
  uint64_t id = 0;
  std::string key;  // 32 bytes

  friend bool operator==(const GossipKey&, const GossipKey&) = default;
};

struct GossipKeyRing {
  std::vector<GossipKey> keys;  // at most 3, oldest first
  size_t primary = 0;  // the one that seals: the second oldest, so that all hold it already
  Unknown unknown;

  friend bool operator==(const GossipKeyRing&, const GossipKeyRing&) = default;
};

// A node whose certificates are refused.
struct RemovedNode {
  NodeId id;
  // No certificate of it is valid after this. 0: not known, written by an earlier version.
  WallTime expires_at;

  friend bool operator==(const RemovedNode&, const RemovedNode&) = default;
};

// The root CA that replaces the cluster's (docs/protocol/certificates.md). All are PEM.
struct CaRotation {
  std::string root_certificate;
  std::string root_key;
  std::string cross_certificate;  // the new root's name and key, signed by the old root

  friend bool operator==(const CaRotation&, const CaRotation&) = default;
};

inline constexpr Duration kDefaultCertificateGrace = std::chrono::hours(24 * 365);

// The settings that command version 9 added. An absent value means the default.
struct ClusterSettings {
  Labels labels;
  std::optional<uint32_t> task_history;       // exited tasks that are kept for each slot
  std::optional<uint64_t> snapshot_interval;  // raft entries between two snapshots
  std::optional<uint64_t> kept_log_entries;   // raft entries that are kept behind a snapshot
  uint64_t force_rotate = 0;                  // Docker's clients change it to rotate the root CA.
  WallTime updated_at;
  Unknown unknown;
  // How long the tasks of nodes that fell silent together are held. A command without it
  // leaves it unchanged, because Docker's clients do not know it.
  std::optional<Duration> eviction_hold{};
  // The choice behind Cluster::encrypt_by_default. It is absent in a cluster from 0.6.0 until the
  // leader or an operator has chosen. A command without it leaves it unchanged.
  std::optional<bool> encrypt_by_default{};

  friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

inline constexpr uint32_t kDefaultTaskHistory = 5;
inline constexpr Duration kDefaultEvictionHold = std::chrono::minutes(5);
inline constexpr Duration kMaxEvictionHold = std::chrono::hours(12);

struct Cluster {
  ClusterId id;
  std::string root_certificate;  // PEM
  std::string root_key;          // PEM
  std::string worker_secret;     // 16 bytes
  std::string manager_secret;    // 16 bytes
  std::string unlock_key;        // 32 bytes: autolock is on; empty: it is off
  GossipKeyRing gossip_keys;
  std::vector<Prefix> address_pools;  // IPv4 and IPv6
  uint8_t mask_length_v4 = 24;
  uint8_t mask_length_v6 = 64;
  uint16_t data_path_port = 4789;
  Duration heartbeat_period = std::chrono::seconds(5);
  Duration node_certificate_validity = std::chrono::hours(2160);
  bool encrypt_by_default = false;  // overlays are encrypted unless told otherwise
  WallTime created_at;
  std::vector<RemovedNode> removed_nodes;  // in the order of their removal
  Vni next_vni{4096};
  // How often the cluster was founded anew from one manager's state.
  uint64_t generation = 0;
  uint64_t version = 0;
  std::optional<CaRotation> ca_rotation;  // present while a rotation is in progress
  // How long an expired node certificate can still be renewed; absent: kDefaultCertificateGrace.
  std::optional<Duration> certificate_grace;
  ClusterSettings settings;
  Unknown unknown;
  // 0 until it is first raised. Read it with cluster_version() (manager/store/cluster_version.h).
  uint32_t cluster_version = 0;
  uint64_t restored_generation = 0;  // The last restore of a backup began it; 0: there was none.

  // Returns the roots that nodes must trust, as PEM.
  std::string trusted_roots() const {
    return ca_rotation ? root_certificate + ca_rotation->root_certificate : root_certificate;
  }

  friend bool operator==(const Cluster&, const Cluster&) = default;
};

// A released address that must not be given again before `until`.
struct Quarantined {
  NetworkId network_id;
  Ip address;
  WallTime until;

  friend bool operator==(const Quarantined&, const Quarantined&) = default;
};

// Where the search for a free address of a subnet goes on. Kept apart from Network, so that
// attaching an endpoint does not change the network.
struct AddressCursor {
  NetworkId network_id;
  Prefix subnet;
  Ip next;

  friend bool operator==(const AddressCursor&, const AddressCursor&) = default;
};

// The removal of a network, service or file, remembered so that neither trying it again nor trying
// again to make that does a second time what was done. (The request that makes one gives it its id:
// while it is there, it tells of itself.)
struct HandledRequest {
  std::string id;      // as the first manager drew it; the network's when nobody tries again
  NetworkId network;   // that it removed; of a service or file: its id
  uint64_t index = 0;  // of the raft entry that did it

  friend bool operator==(const HandledRequest&, const HandledRequest&) = default;
};

struct SubnetUsage {
  Prefix subnet;
  uint64_t size =
      0;  // addresses that can be given: without network, broadcast, gateway, aux; saturated
  uint64_t used = 0;
  uint64_t quarantined = 0;
  uint64_t free = 0;

  friend bool operator==(const SubnetUsage&, const SubnetUsage&) = default;
};

}  // namespace shoal::manager
