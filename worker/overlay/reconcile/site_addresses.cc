#include "worker/overlay/reconcile/site_addresses.h"

#include <algorithm>

#include "model/nat.h"

namespace shoal::worker {

void add_site_addresses(const SiteAddresses& known, const Site& own, const manager::Node& node,
                        uint16_t tunnel_port, TunnelHost& host) {
  if (!own.nat_address) {
    if (host.site.relay && node.addresses.control) host.tcp_ports = {*node.addresses.control};
    return;
  }
  const auto add = [&all = host.other_addresses](const HostPort& address) {
    if (std::ranges::count(all, address) == 0) all.push_back(address);
  };
  if (host.site.nat_address) {
    if (const auto met = known.peers.find(node.id); met != known.peers.end()) add(met->second);
    if (!nat_separates(own, host.site)) add({host.vtep, tunnel_port});
  }
  const auto ports = known.managers.find(node.id);
  if (ports == known.managers.end()) return;
  for (const HostPort& port : ports->second) {
    if (port.ip != host.vtep) add({port.ip, tunnel_port});
  }
  if (host.site.relay) host.tcp_ports = ports->second;
}

std::vector<HostPort> site_seeds(const SiteAddresses& known, const Site& own,
                                 const NodesById& nodes) {
  constexpr size_t kMaxSiteSeeds = 12;
  std::vector<HostPort> out;
  for (const auto& [id, ports] : known.managers) {
    const auto node = nodes.find(id);
    if (node == nodes.end() || ports.empty()) continue;
    const manager::NodeAddresses& at = node->second.addresses;
    // Until the node is found behind NAT, its gossip lets the leader decide sooner.
    const Ip ip = own.nat_address ? at.virtual_address.value_or(ports[0].ip) : ports[0].ip;
    if (at.gossip && at.gossip->ip != ip) out.push_back({ip, at.gossip->port});
  }
  if (!own.nat_address) return out;
  for (const auto& [id, node] : nodes) {
    const manager::NodeAddresses& at = node.addresses;
    if (out.size() >= kMaxSiteSeeds) break;
    if (at.nat_address != own.nat_address || at.virtual_address == own.virtual_address) continue;
    if (const auto seed = manager::gossip_address_of(at)) out.push_back(*seed);
  }
  return out;
}

std::vector<Ip> side_addresses_of(const manager::Node& self, const Ip& local) {
  std::vector<Ip> out;
  if (self.addresses.control) out.push_back(self.addresses.control->ip);
  for (const std::string& text : self.addresses.alternates) {
    if (const Result<HostPort> address = HostPort::parse(text)) out.push_back(address->ip);
  }
  std::erase(out, local);
  return out;
}

}  // namespace shoal::worker
