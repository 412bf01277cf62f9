#include "tests/sim/cluster/fakes/network.h"

namespace shoal::cluster_sim {
namespace {

constexpr uint32_t kFirstAddress = 0xc0a80001;  // 192.168.0.1
constexpr Duration kLoopbackDelay = 20us;
constexpr Duration kTimePerByte = 8ns;  // 1 Gbit/s

}  // namespace

Network::Network(World& world, size_t hosts)
    : world_(world), net_(world.rng().next()), hosts_(hosts) {
  set_loss(0);
  for (HostIndex host = 0; host < hosts; ++host) move(host);
}

void Network::move(HostIndex host) {
  hosts_.at(host).address = Ip::v4(kFirstAddress + static_cast<uint32_t>(owners_.size()));
  owners_.push_back(host);
}

HostIndex Network::owner_of(const Ip& address) const {
  const auto position = static_cast<uint32_t>(address.number()) - kFirstAddress;
  SHOAL_CHECK(address.is_v4() && position < owners_.size(), "no host has ever had this address");
  return owners_[position];
}

std::optional<HostIndex> Network::host_at(const Ip& address) const {
  const HostIndex host = owner_of(address);
  return address_of(host) == address ? std::optional(host) : std::nullopt;
}

void Network::add_node(HostIndex host, const NodeId& node) {
  const auto owner = by_probe_mac_.emplace(worker::probe_mac(node), host).first;
  SHOAL_CHECK(owner->second == host, "two hosts have the same probe MAC");
}

std::optional<HostIndex> Network::host_probed_at(const Mac& probe_mac) const {
  const auto found = by_probe_mac_.find(probe_mac);
  return found == by_probe_mac_.end() ? std::nullopt : std::optional(found->second);
}

bool Network::passes(HostIndex from, HostIndex to, uint16_t port) const {
  if (!hosts_.at(from).powered || !hosts_.at(to).powered) return false;
  return from == to ||
         (!blocked_links_.contains({from, to}) && !blocked_ports_.contains({from, port}) &&
          !blocked_ports_.contains({to, port}));
}

std::optional<Duration> Network::transit(HostIndex from, HostIndex to, uint16_t port,
                                         size_t bytes) {
  if (!passes(from, to, port)) return std::nullopt;
  if (from == to) return kLoopbackDelay;
  if (net_.lost(from, to, world_.rng())) return std::nullopt;
  return net_.delay(from, to, world_.rng()) + kTimePerByte * static_cast<int64_t>(bytes);
}

void Network::set_loss(double share) {
  gossip::sim::Model model = gossip::sim::quiet_model();
  model.loss = share;
  net_.set_model(model);
}

void Network::heal() {
  blocked_links_.clear();
  blocked_ports_.clear();
  set_loss(0);
}

}  // namespace shoal::cluster_sim
