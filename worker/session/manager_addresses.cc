#include "worker/session/manager_addresses.h"

#include <algorithm>

namespace shoal::worker {

void ManagerAddresses::set_managers(std::map<NodeId, Manager> managers) {
  std::erase_if(answered_, [&](const auto& entry) {
    const auto& [node, address] = entry;
    const auto before = managers_.find(node);
    const auto after = managers.find(node);
    if (after == managers.end()) return before != managers_.end();
    // A manager that has moved is expected at its new address, unless it still lists the old one.
    return before != managers_.end() && before->second.advertised == address &&
           after->second.advertised != address &&
           std::ranges::count(after->second.alternates, address) == 0;
  });
  managers_ = std::move(managers);
}

std::map<NodeId, HostPort> ManagerAddresses::worth_keeping() const {
  std::map<NodeId, HostPort> out;
  for (const auto& [node, manager] : managers_) {
    const auto found = answered_.find(node);
    if (found != answered_.end() && found->second != manager.advertised) out.insert(*found);
  }
  return out;
}

std::optional<NodeId> ManagerAddresses::advertiser_of(const HostPort& address) const {
  for (const auto& [node, manager] : managers_) {
    if (manager.advertised == address) return node;
  }
  return std::nullopt;
}

std::vector<HostPort> ManagerAddresses::candidates(const NodeId& node) const {
  std::vector<HostPort> out;
  const auto manager = managers_.find(node);
  if (manager == managers_.end()) return out;
  const auto add = [&out](const HostPort& address) {
    if (std::ranges::count(out, address) == 0) out.push_back(address);
  };
  if (const auto found = answered_.find(node); found != answered_.end()) add(found->second);
  if (worth_keeping().empty()) add(manager->second.advertised);
  for (const HostPort& address : manager->second.alternates) {
    if (out.size() + 1 < kMaxCandidates) add(address);
  }
  add(manager->second.advertised);
  return out;
}

HostPort ManagerAddresses::begin_attempt(const HostPort& manager, Instant now) {
  const std::optional<NodeId> node = advertiser_of(manager);
  if (!node) return manager;
  const std::vector<HostPort> all = candidates(*node);
  Attempts& attempts = attempts_.try_emplace(*node, Attempts{now}).first->second;
  if (all.size() == 1 || now - attempts.since < kPatience) return all.front();
  const size_t turn = ++attempts.impatient;
  if (!answered_.contains(*node)) return all[turn % all.size()];
  // The address that has worked gets every second attempt.
  return turn % 2 == 0 ? all.front() : all[1 + turn / 2 % (all.size() - 1)];
}

void ManagerAddresses::answered(const NodeId& node, const HostPort& address) {
  if (node.empty()) return;
  // The address may have passed from one manager to another, as a load balancer's does.
  std::erase_if(answered_, [&](const auto& entry) { return entry.second == address; });
  answered_[node] = address;
  attempts_.erase(node);
}

HostPort ManagerAddresses::likeliest(const HostPort& advertised) const {
  const std::optional<NodeId> node = advertiser_of(advertised);
  return node ? candidates(*node).front() : advertised;
}

HostPort ManagerAddresses::advertised_for(const HostPort& dialed) const {
  for (const auto& [node, address] : answered_) {
    const auto manager = managers_.find(node);
    if (address == dialed && manager != managers_.end()) return manager->second.advertised;
  }
  return dialed;
}

}  // namespace shoal::worker
