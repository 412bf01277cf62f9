#include "worker/dataplane/client/beacon_keys.h"

#include <algorithm>
#include <optional>

#include "model/nat.h"
#include "vxlan/crypt/noise.h"

namespace shoal::worker::dataplane {
namespace {

std::optional<HostPort> beacon_address(const manager::Node& from, const manager::Node& to) {
  std::optional<HostPort> address = manager::gossip_address_of(to.addresses);
  if (address && manager::is_behind_nat(from) && to.addresses.virtual_address) {
    address->ip = *to.addresses.virtual_address;
  }
  return address;
}

}  // namespace

const BeaconKeys::Pair* BeaconKeys::of(const manager::Node& node) {
  const std::string& tunnel_key = node.description.tunnel_key;
  vxlan::PublicKey theirs{};
  if (node.id == self_ || tunnel_key.size() != theirs.size()) return nullptr;
  const auto known = keys_.find(node.id);
  if (known != keys_.end() && known->second.tunnel_key == tunnel_key) return &known->second;
  std::ranges::copy(as_bytes(tunnel_key), theirs.begin());
  // The keys of split() depend only on the Diffie-Hellman result.
  vxlan::NoiseState state({}, theirs);
  if (!state.mix_dh(tunnel_secret_, theirs)) return nullptr;
  const crypto::SecretKey shared = state.split(true).send;
  const auto key = [&shared](const NodeId& from, const NodeId& to) {
    return crypto::derive_key(shared, "shoal beacon " + from.str() + " " + to.str());
  };
  const Pair keys{tunnel_key, key(self_, node.id), key(node.id, self_)};
  return &keys_.insert_or_assign(node.id, keys).first->second;
}

std::vector<BeaconTarget> BeaconKeys::targets(const std::map<NodeId, manager::Node>& nodes) {
  std::vector<BeaconTarget> out;
  const auto self = nodes.find(self_);
  if (self == nodes.end()) return out;
  // The witnesses are the next nodes by ID, so that each node is a witness for equally many.
  auto next = self;
  while (true) {
    if (++next == nodes.end()) next = nodes.begin();
    if (next == self) return out;
    const manager::Node& node = next->second;
    const std::optional<HostPort> address = beacon_address(self->second, node);
    const Pair* const keys = of(node);
    const bool early = out.size() < kEarlyWitnesses || node.spec.role == manager::Role::kManager;
    if (address && keys != nullptr) out.push_back({*address, keys->send, early});
  }
}

void BeaconKeys::keep_only(const std::map<NodeId, manager::Node>& nodes) {
  std::erase_if(keys_, [&nodes](const auto& item) { return !nodes.contains(item.first); });
}

}  // namespace shoal::worker::dataplane
