#include "manager/control/commands.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <set>

#include "base/crypto/crypto.h"
#include "manager/control/encryption.h"
#include "manager/control/gossip_keys.h"
#include "manager/control/ingress_subnets.h"
#include "manager/control/network_spec.h"
#include "manager/control/queries.h"
#include "model/ipam/node_addresses.h"
#include "model/nat.h"
#include "model/network_protections.h"
#include "model/policy/networks.h"
#include "model/rules/rules.h"
#include "model/swarm_vnis.h"
#include "model/weight.h"

namespace shoal::manager::control {
namespace {

constexpr size_t kSecretSize = 16;
constexpr size_t kGossipKeySize = 32;
constexpr size_t kUnlockKeySize = 32;
constexpr size_t kFirstKeys = 3;  // a full ring at once: rotation is the same from the first time
constexpr size_t kFirstPrimary = 1;
constexpr size_t kShortIdLength = 12;

template <typename Id>
Id random_id(Rng& rng) {
  std::array<uint8_t, 16> bytes{};
  rng.fill(bytes);
  return Id::from_random(bytes);
}

std::string random_bytes(Rng& rng, size_t size) {
  std::vector<uint8_t> bytes(size);
  rng.fill(bytes);
  return {bytes.begin(), bytes.end()};
}

Status check_can_manage(const Node& node) {
  if (const std::optional<Ip>& seen_at = node.addresses.nat_address) {
    return conflict(
        "node " + printable(node.description.hostname) +
        (seen_at == node.addresses.data_path ? " is remote at " : " is behind NAT at ") +
        seen_at->str() +
        ", so it cannot become a manager: all nodes must reach a manager directly");
  }
  return ok_status();
}

// A value that is already stored stays, because 0.2.0 accepted any.
Status check_site_label(const Node& node, const Labels& labels, const std::string& key) {
  const auto label = labels.find(key);
  const auto stored = node.spec.labels.find(key);
  if (label == labels.end() || (stored != node.spec.labels.end() && *stored == *label)) {
    return ok_status();
  }
  if (label->second != "true" && label->second != "false") {
    return invalid_argument("invalid label " + key + "=" + printable(label->second) +
                            ": expected true or false");
  }
  if (label->second == "false") return ok_status();
  if (key == kRemoteLabel && node.spec.role == Role::kManager) {
    return conflict(
        "node " + printable(node.description.hostname) +
        " is a manager, so it cannot be remote: all nodes must reach a manager directly");
  }
  if (key != kRelayLabel || !is_behind_nat(node)) return ok_status();
  return conflict("node " + printable(node.description.hostname) +
                  " is behind NAT, so it cannot be a relay: choose a node that all others reach");
}

bool has_family(const std::vector<Prefix>& pools, Family family) {
  return std::any_of(pools.begin(), pools.end(),
                     [family](const Prefix& pool) { return pool.ip.family() == family; });
}

bool asks_for_part_of(const NetworkSpec& spec, const Network& other) {
  const auto vni = requested_vni(spec);
  if (vni && *vni == other.vni) return true;
  return std::ranges::any_of(spec.subnets, [&other](const SubnetSpec& asked) {
    return asked.subnet && std::ranges::any_of(other.subnets, [&asked](const Subnet& subnet) {
             return subnet.prefix.overlaps(*asked.subnet);
           });
  });
}

// A stack that is deployed again right after its removal may ask for the subnet or the VNI that its
// stopping tasks still use. kUnavailable makes the caller retry until its deadline. Waiting for a
// node that is down would be in vain.
Status wait_for_retired(const Store& store, const NetworkSpec& spec) {
  for (const NetworkId& id : store.retired_networks()) {
    const Network& retired = *store.network(id);
    if (!asks_for_part_of(spec, retired)) continue;
    const std::string held =
        "the subnet or VNI is still in use by tasks of the removed network \"" +
        retired.removed_name + "\"";
    for (const Endpoint* endpoint : store.endpoints_of(id)) {
      const Node* node = store.node(endpoint->node_id);
      if (node == nullptr || node->status.state != NodeState::kDown) continue;
      return conflict(held + " on node " + store.node_name(node->id) +
                      ", which is down: start or remove that node, or choose another subnet");
    }
    return unavailable(held + ": try again when they have stopped");
  }
  return ok_status();
}

enum class LocalPools : uint8_t { kAvoided, kShared };

// Returns the nodes' addresses, their name servers, and what their local networks use. A local pool
// that covers a whole pool of the cluster is always shared.
std::vector<HostRoute> local_ranges(const Store& store, const Cluster& cluster, LocalPools pools) {
  std::vector<HostRoute> out;
  for (const Node* node : store.nodes()) {
    const LocalRanges& ranges = node->description.local_ranges;
    for (const Prefix& subnet : ranges.subnets) out.push_back({subnet, {}});
    for (const Ip& address : underlay_addresses(node->addresses)) {
      out.push_back({host_route_to(address), {}});
    }
    if (pools == LocalPools::kShared) continue;
    for (const Prefix& pool : ranges.pools) {
      const auto is_covered = [&pool](const Prefix& own) { return pool.contains(own); };
      if (std::ranges::none_of(cluster.address_pools, is_covered)) out.push_back({pool, {}});
    }
  }
  return out;
}

// Clouds and offices put their other subnets beside a node's own, behind its default route.
std::vector<HostRoute> ranges_around_nodes(const Store& store) {
  constexpr uint8_t kSiteLength = 16;
  std::vector<HostRoute> out;
  for (const Node* node : store.nodes()) {
    for (const Ip& address : underlay_addresses(node->addresses)) {
      if (address.is_v4()) out.push_back({Prefix{address, kSiteLength}.network(), {}});
    }
  }
  return out;
}

}  // namespace

Result<Command> propose(const Store& store, Operation operation, Draw draw) {
  Command command{draw.now, draw.rng.next(), std::move(operation)};
  command.reuse_quarantined = store.needs_address_reuse(command.operation);
  SHOAL_TRY(store.check(command));
  return command;
}

Result<Command> init_cluster(const Store& store, Cluster cluster, Node node, Draw draw) {
  if (cluster.id.empty()) cluster.id = random_id<ClusterId>(draw.rng);
  if (cluster.worker_secret.empty()) cluster.worker_secret = random_bytes(draw.rng, kSecretSize);
  if (cluster.manager_secret.empty()) cluster.manager_secret = random_bytes(draw.rng, kSecretSize);
  if (cluster.gossip_keys.keys.empty()) {
    for (uint64_t id = 1; id <= kFirstKeys; ++id) {
      cluster.gossip_keys.keys.push_back({id, random_bytes(draw.rng, kGossipKeySize)});
    }
    cluster.gossip_keys.primary = kFirstPrimary;
  }
  if (cluster.mask_length_v4 == 0) cluster.mask_length_v4 = kDefaultMaskLengthV4;
  if (cluster.mask_length_v6 == 0) cluster.mask_length_v6 = kDefaultMaskLengthV6;
  cluster.next_vni = kFirstUpperVni;
  if (cluster.cluster_version == 0) cluster.cluster_version = state_version();
  cluster.settings.encrypt_by_default = cluster.encrypt_by_default;
  auto& pools = cluster.address_pools;
  if (!has_family(pools, Family::kV4)) pools.push_back(default_pool_v4());
  if (!has_family(pools, Family::kV6)) pools.push_back(random_ula_pool(draw.rng));
  return propose(store, InitCluster{std::move(cluster), std::move(node)}, draw);
}

Result<Command> create_network(const Store& store, NetworkSpec spec,
                               std::span<const HostRoute> host_routes, Draw draw) {
  CreateNetwork op;
  op.id = random_id<NetworkId>(draw.rng);
  const Cluster* cluster = store.cluster();
  const auto sent = spec.options;
  op.spec =
      SHOAL_TRY(normalise(std::move(spec), cluster != nullptr && cluster->encrypt_by_default));
  // A script that repeats the creation of a stored network expects to hear that it exists.
  const auto same = store.find_network(op.spec.name);
  if (!same || (*same)->spec.name != op.spec.name) SHOAL_TRY(check_protections(op.spec));
  // Its subnets and options concern only the nodes.
  if (op.spec.swarm_scope) return propose(store, op, draw);
  choose_back_end(op.spec, store.nodes());
  // The cluster is older than 0.3.0, or its VNIs have wrapped around.
  if (cluster != nullptr && cluster->next_vni < kFirstUpperVni) op.first_vni = kFirstUpperVni;
  std::ranges::set_difference(sent, op.spec.options,
                              std::inserter(op.spec.sent_options, op.spec.sent_options.end()));
  const auto attempt = [&](LocalPools pools, bool spares_sites) -> Result<Command> {
    CreateNetwork tried = op;
    if (cluster != nullptr && draws_subnets(op.spec)) {
      std::vector<HostRoute> taken = local_ranges(store, *cluster, pools);
      taken.insert(taken.end(), host_routes.begin(), host_routes.end());
      if (spares_sites) std::ranges::copy(ranges_around_nodes(store), std::back_inserter(taken));
      tried.avoid = SHOAL_TRY(routes_to_avoid(taken, cluster->address_pools));
      if (op.spec.ingress && op.spec.subnets.empty() && !op.spec.no_ipv4) {
        tried.spec.subnets = choose_ingress_subnets(store, tried.avoid);
      }
    }
    SHOAL_TRY(wait_for_retired(store, tried.spec));
    Command command = SHOAL_TRY(propose(store, tried, draw));
    SHOAL_TRY(check_overlap_with_routes(tried.spec, host_routes));
    return command;
  };
  // The nodes allocate around the overlays too, so the two can share a pool if they must.
  for (const auto& [pools, spares_sites] :
       {std::pair(LocalPools::kAvoided, true), std::pair(LocalPools::kShared, true),
        std::pair(LocalPools::kAvoided, false)}) {
    Result<Command> command = attempt(pools, spares_sites);
    if (command || command.error().code != ErrorClass::kResourceExhausted) return command;
  }
  return attempt(LocalPools::kShared, false);
}

Result<Command> create_network_once(const Store& store, const Request& request, NetworkSpec spec,
                                    Draw draw) {
  const NetworkId id(request.id);
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  Command command;
  if (before) {
    command = {draw.now, draw.rng.next(), CreateNetwork{id, std::move(spec), {}}};
  } else {
    command = SHOAL_TRY(create_network(store, std::move(spec), host_routes(store), draw));
    std::get<CreateNetwork>(command.operation).id = id;
  }
  command.request = request.id;
  command.since = request.since;
  return command;
}

Result<Command> remove_network_once(const Store& store, const Request& request,
                                    std::string_view network, Draw draw) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  Command command{draw.now, draw.rng.next(), RemoveNetwork{before ? before->network : NetworkId()}};
  if (!before) command = SHOAL_TRY(remove_network(store, network, draw));
  command.request = request.id;
  command.since = request.since;
  return command;
}

Result<Command> remove_network(const Store& store, std::string_view network, Draw draw) {
  const Network* found = SHOAL_TRY(store.find_network(network));
  Result<Command> command = propose(store, RemoveNetwork{found->id}, draw);
  if (command) return command;
  return propose(store, RetireNetwork{found->id}, draw);
}

Result<Command> attach_endpoint(const Store& store, EndpointId id, std::string_view network,
                                const NodeId& node, EndpointSpec spec, Draw draw) {
  const Network* found = SHOAL_TRY(store.find_network(network));
  if (!spec.policy.empty()) {
    SHOAL_TRY(policy::parse_policy(spec.policy));
    SHOAL_TRY(policy::refuse(policy::network_problem(spec.policy, found->spec)));
  }
  if (id.empty()) id = random_id<EndpointId>(draw.rng);
  if (spec.name.empty()) spec.name = id.str().substr(0, kShortIdLength);
  std::set<std::string> seen;
  std::erase_if(spec.aliases,
                [&seen](const std::string& alias) { return !seen.insert(alias).second; });
  return propose(store, AttachEndpoint{std::move(id), found->id, node, std::move(spec)}, draw);
}

Result<Command> detach_endpoint(const Store& store, std::string_view network,
                                std::string_view endpoint, const NodeId& node, Draw draw) {
  const EndpointView view = SHOAL_TRY(inspect_endpoint(store, network, endpoint));
  return propose(store, DetachEndpoint{view.endpoint.id, node}, draw);
}

Result<Command> create_node(const Store& store, Node node, Draw draw) {
  if (node.spec.role == Role::kManager) SHOAL_TRY(check_can_manage(node));
  if (node.id.empty()) node.id = random_id<NodeId>(draw.rng);
  return propose(store, CreateNode{std::move(node)}, draw);
}

Result<Command> update_node(const Store& store, std::string_view node, const NodeId& self,
                            const NodeChange& change, Draw draw) {
  const Node found = SHOAL_TRY(inspect_node(store, node, self));
  UpdateNode op;
  op.id = found.id;
  op.spec = found.spec;
  const uint64_t expected = caught_up(change.version, store.spec_version(found), found.version);
  SHOAL_TRY(check_sequence(expected, found.version, "node " + store.node_name(found.id)));
  op.expected_version = expected;
  if (change.name) op.spec->name = *change.name;
  if (change.role == Role::kManager && found.spec.role != Role::kManager) {
    SHOAL_TRY(check_can_manage(found));
  }
  if (change.role) op.spec->role = *change.role;
  if (change.availability) op.spec->availability = *change.availability;
  if (change.labels) {
    // Apply must not check these labels, because stored entries may have any value.
    SHOAL_TRY(weight_of(*change.labels));
    for (const char* key : {kRelayLabel, kRemoteLabel}) {
      SHOAL_TRY(check_site_label(found, *change.labels, key));
    }
    op.spec->labels = *change.labels;
  }
  return propose(store, std::move(op), draw);
}

Result<Command> remove_node(const Store& store, std::string_view node, const NodeId& self,
                            bool force, Draw draw) {
  const Node found = SHOAL_TRY(inspect_node(store, node, self, Store::DownNamesakes::kAll));
  return propose(store, RemoveNode{found.id, force}, draw);
}

Result<Command> rotate_join_token(const Store& store, Role role, std::string_view request_id,
                                  Draw draw) {
  std::string secret = random_bytes(draw.rng, kSecretSize);
  if (!request_id.empty() && store.cluster() != nullptr) {
    const std::string label = std::string(role == Role::kManager ? "manager" : "worker") +
                              " token " + std::string(request_id);
    const crypto::Key key = crypto::derive_key(as_bytes(store.cluster()->root_key), label);
    secret.assign(key.begin(), key.begin() + kSecretSize);
  }
  return propose(store, RotateJoinToken{role, std::move(secret)}, draw);
}

std::string unlock_key_of(const Cluster& cluster, std::string_view request_id) {
  const crypto::Key key =
      crypto::derive_key(as_bytes(cluster.root_key), "unlock key " + std::string(request_id));
  return {key.begin(), key.end()};
}

Result<Command> set_autolock(const Store& store, bool on, std::string_view request_id, Draw draw) {
  SetUnlockKey operation;
  if (on && store.cluster() != nullptr && !request_id.empty()) {
    operation.key = unlock_key_of(*store.cluster(), request_id);
  } else if (on) {
    operation.key = random_bytes(draw.rng, kUnlockKeySize);
  }
  return propose(store, std::move(operation), draw);
}

Result<Command> rotate_gossip_key(const Store& store, Draw draw) {
  GossipKey key;
  if (store.cluster() != nullptr) key.id = next_gossip_key_id(*store.cluster());
  key.key = random_bytes(draw.rng, kGossipKeySize);
  return propose(store, RotateGossipKey{std::move(key)}, draw);
}

}  // namespace shoal::manager::control
