#include "node/address/address_keeper.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "model/nat.h"

namespace shoal::node {

AddressKeeper::AddressKeeper(const Identity& identity, std::string path,
                             worker::SessionClient& session, worker::Worker& worker, Strand& strand,
                             const Clock& clock)
    : family_(identity.advertise.ip.family()),
      joined_by_(identity.manager_names),
      path_(std::move(path)),
      session_(session),
      worker_(worker),
      clock_(clock),
      timer_(strand.make_timer()) {
  if (const auto text = read_file(path_)) known_ = worker::decode_known_addresses(*text);
  session_.addresses().restore(known_.managers);
  review();
}

// The tunnel has only one family, and the leader judges the node by its session's source.
std::vector<HostPort> AddressKeeper::resolve(const std::vector<std::string>& texts) {
  const std::chrono::seconds max_age(session_.reachable() ? 60 : 5);
  std::vector<HostPort> out;
  for (const std::string& text : texts) {
    for (const HostPort& address : names_.get(text, max_age, clock_.now())) {
      if (address.ip.family() == family_) out.push_back(address);
    }
  }
  return out;
}

void AddressKeeper::note_peers(std::map<NodeId, HostPort>& peers) const {
  for (const worker::TunnelPath& path : worker_.sites().tunnel_paths().paths) {
    if (path.address) peers[path.peer] = *path.address;
  }
  const auto& nodes = worker_.catalogue().nodes();
  std::erase_if(peers, [&](const auto& each) {
    const auto node = nodes.find(each.first);
    return node == nodes.end() || !manager::is_behind_nat(node->second);
  });
}

void AddressKeeper::review() {
  timer_->wake_at(clock_.now() + std::chrono::seconds(1), [this] { review(); });
  const std::optional<worker::ClusterInfo>& cluster = worker_.cluster();
  if (!session_.reachable()) session_.add_managers(resolve(joined_by_));
  if (!cluster) return;
  // A manager must reach the others at their advertised addresses, as Raft does.
  std::map<NodeId, worker::ManagerAddresses::Manager> managers;
  for (const manager::Node& node : cluster->managers) {
    if (!node.addresses.control || cluster->node.spec.role == manager::Role::kManager) continue;
    managers[node.id] = {*node.addresses.control, resolve(node.addresses.alternates)};
  }
  worker::ManagerAddresses& addresses = session_.addresses();
  addresses.set_managers(managers);
  worker::KnownAddresses known{addresses.worth_keeping(), known_.peers};
  if (manager::is_behind_nat(cluster->node)) note_peers(known.peers);
  worker::SiteAddresses site{{}, known.peers};
  for (const auto& [id, manager] : managers) site.managers[id] = addresses.candidates(id);
  worker_.sites().set_addresses(std::move(site));
  if (known == known_) return;
  known_ = std::move(known);
  // The strand must not wait for an fsync.
  const Status saved =
      write_file_atomic(path_, worker::encode_known_addresses(known_), 0600, Outlives::kProcess);
  if (!saved)
    log::warn("node", "cannot record the addresses of peers error={}", saved.error().message);
}

}  // namespace shoal::node
