#include "worker/overlay/lan/floating_notes.h"

#include <algorithm>

namespace shoal::worker {
namespace {

std::string describe_holder(const FloatingAddress& holder, const Catalogue& catalogue) {
  const auto node = catalogue.nodes().find(holder.node);
  const bool named = node != catalogue.nodes().end() && !node->second.description.hostname.empty();
  return (holder.name.empty() ? "endpoint " + holder.endpoint.str() : holder.name) + " on node " +
         (named ? node->second.description.hostname : holder.node.str()) +
         (holder.mac == holder.endpoint_mac ? " (MAC " : " (virtual MAC ") + holder.mac.str() + ")";
}

}  // namespace

std::vector<std::string> describe_floating_addresses(const manager::Network& network,
                                                     const std::vector<FloatingAddress>* holders,
                                                     const Catalogue& catalogue,
                                                     const std::set<NodeId>& missing) {
  std::vector<std::string> notes;
  const auto reserves = [](const manager::Subnet& subnet) { return !subnet.aux_addresses.empty(); };
  if (network.spec.driver != "overlay" || std::ranges::none_of(network.subnets, reserves)) {
    return notes;
  }
  if (holders == nullptr) {
    return {"only a node with an endpoint on this network shows who holds its reserved addresses"};
  }
  for (const manager::Subnet& subnet : network.subnets) {
    for (const auto& [name, address] : subnet.aux_addresses) {
      const std::string subject = "reserved address " + address.str() + " (" + name + ")";
      const auto holder = std::ranges::find(*holders, address, &FloatingAddress::address);
      if (holder == holders->end()) {
        notes.push_back(subject + " has no holder");
        continue;
      }
      notes.push_back(subject + " is held by " + describe_holder(*holder, catalogue) +
                      (missing.contains(holder->node) ? ", but that node is down" : ""));
    }
  }
  return notes;
}

}  // namespace shoal::worker
