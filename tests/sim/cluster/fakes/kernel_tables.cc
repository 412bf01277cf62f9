#include "tests/sim/cluster/fakes/kernel_tables.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "worker/types/path_status.h"

namespace shoal::cluster_sim {

worker::NamespaceRef KernelTables::add_namespace(const std::string& name) {
  const std::string path = "/run/netns/" + name;
  for (const auto& [inode, each] : namespaces) {
    if (each.ref.path == path) return each.ref;
  }
  ++last_inode;
  return namespaces[last_inode].ref = {.path = path, .device = 1, .inode = last_inode};
}

void KernelTables::remove_namespace(const worker::NamespaceRef& space) {
  const uint64_t inode = space.inode;
  if (namespaces.erase(inode) == 0) return;
  std::erase_if(local, [inode](const auto& each) { return each.second.space.inode == inode; });
  if (on_namespace_gone) on_namespace_gone();
}

void KernelTables::reboot() {
  *this = {.calls_fail = calls_fail,
           .taken_ports = taken_ports,
           .last_inode = last_inode,
           .on_pass = on_pass};
}

bool KernelTables::has_interface(const NetworkId& network) const {
  return std::ranges::any_of(
      local, [&network](const auto& each) { return each.second.network == network; });
}

bool KernelTables::encrypts_probes(const NetworkId& network) const {
  const auto found = overlays.find(network);
  if (found == overlays.end()) return false;
  const worker::OverlayNetwork& overlay = found->second;
  if (!overlay.checking || !overlay.standby) return overlay.encrypted;
  return *overlay.standby != worker::PathTransport::kVxlan;
}

bool KernelTables::accepts(const NetworkId& network, bool encrypted) const {
  const auto found = overlays.find(network);
  if (found == overlays.end()) return false;
  const worker::OverlayNetwork& overlay = found->second;
  return overlay.encrypted == encrypted ||
         (overlay.standby && (*overlay.standby != worker::PathTransport::kVxlan) == encrypted);
}

bool KernelTables::disagrees_with(const KernelTables& other, const NetworkId& network) const {
  if (!overlays.contains(network) || !other.overlays.contains(network)) return false;
  return !other.accepts(network, is_encrypted(network)) ||
         !accepts(network, other.is_encrypted(network));
}

void KernelTables::clear_overlays() {
  auto kept = std::move(namespaces);
  for (auto& [inode, each] : kept) each.vips.clear();
  reboot();
  namespaces = std::move(kept);
}

std::optional<NodeId> KernelTables::node_of(const NetworkId& network, const Ip& address) const {
  const worker::RemoteEndpoint* const route = route_to(network, address);
  return route == nullptr ? std::nullopt : std::optional(route->node);
}

const worker::RemoteEndpoint* KernelTables::route_to(const NetworkId& network,
                                                     const Ip& address) const {
  if (!overlays.contains(network)) return nullptr;
  const auto key_of = [](const worker::RemoteEndpoint& each) {
    return std::tie(each.network, each.ips.front());
  };
  const auto key = std::tie(network, address);
  const auto found = remote.lower_bound(key, key_of);
  if (found != remote.end() && key_of(*found) == key) return &*found;
  const auto left = leftovers.find({network, address});
  return left == leftovers.end() ? nullptr : &left->second;
}

std::vector<Ip> KernelTables::backends(uint16_t port) const {
  std::vector<Ip> out;
  const auto found = ports.find(port);
  if (found == ports.end()) return out;
  out.reserve(found->second.size());
  std::ranges::copy_if(found->second, std::back_inserter(out), &Ip::is_v4);
  return out;
}

const std::vector<Ip>* KernelTables::backends(const worker::NamespaceRef& space,
                                              const Ip& vip) const {
  const auto owner = namespaces.find(space.inode);
  if (owner == namespaces.end()) return nullptr;
  const auto found = owner->second.vips.find(vip);
  return found == owner->second.vips.end() ? nullptr : &found->second;
}

}  // namespace shoal::cluster_sim
