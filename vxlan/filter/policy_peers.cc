#include "vxlan/filter/policy_peers.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/types/list_changes.h"
#include "vxlan/filter/guard_table.h"

namespace shoal::vxlan {
namespace {

// Returns the union of the rules' ports as sorted, disjoint ranges, or nothing for all ports.
std::vector<AllowedPorts> merged_ports_of(const EndpointPolicy& policy,
                                          const std::vector<size_t>& rules) {
  std::vector<AllowedPorts> all;
  for (const size_t index : rules) {
    const std::vector<AllowedPorts>& ports = policy.rules[index].ports;
    if (ports.empty()) return {};
    all.insert(all.end(), ports.begin(), ports.end());
  }
  std::ranges::sort(all);
  std::vector<AllowedPorts> out;
  for (const AllowedPorts& next : all) {
    if (out.empty() || out.back().protocol != next.protocol || next.first > out.back().last + 1) {
      out.push_back(next);
    } else {
      out.back().last = std::max(out.back().last, next.last);
    }
  }
  return out;
}

void add_port_elements(const Fields& port_and_class, const AllowedPorts& range,
                       std::vector<MapElement>& out) {
  for (uint32_t next = range.first; next <= range.last;) {
    Fields key = Fields(port_and_class).protocol(range.protocol);
    if (next % policy_rules::kBlockSize == 0 && next + policy_rules::kBlockSize - 1 <= range.last) {
      const std::array block{static_cast<uint8_t>(next / policy_rules::kBlockSize)};
      out.push_back(MapElement::make(policy_rules::kPortBlocks, key.add(block)));
      next += policy_rules::kBlockSize;
    } else {
      out.push_back(
          MapElement::make(policy_rules::kSinglePorts, key.port(static_cast<uint16_t>(next))));
      ++next;
    }
  }
}

bool differ_only_in_peers(const EndpointPolicy& a, const EndpointPolicy& b) {
  return a.audit == b.audit && a.restricted == b.restricted && a.replies_only == b.replies_only &&
         std::ranges::equal(a.rules, b.rules, {}, &InboundRule::ports, &InboundRule::ports);
}

}  // namespace

std::vector<Ip> peer_addresses(const AllowedPeer& peer, std::span<const HeldAddress> floating) {
  std::vector<Ip> out = peer.addresses;
  if (std::ranges::any_of(out, &Ip::is_v6)) out.push_back(link_local_of(peer.mac));
  for (const HeldAddress& held : floating) {
    if (held.mac == peer.mac) out.push_back(held.address);
  }
  return out;
}

MapElement PolicyPeers::forwarder_of(const Mac& mac) const {
  return MapElement::make(policy_rules::kForwarders, Fields(port_).mac(mac));
}

std::vector<MapElement> PolicyPeers::keys_of(const AllowedPeer& peer) const {
  if (peer.any_address) return {forwarder_of(peer.mac)};
  std::vector<MapElement> keys;
  for (const Ip& address : peer_addresses(peer, floating_)) {
    keys.push_back(MapElement::make(policy_rules::kPeers.of(address.family()),
                                    Fields(port_).mac(peer.mac).ip(address)));
  }
  return keys;
}

MapElement PolicyPeers::with_class(MapElement key, const RuleSet& rules) const {
  key.value = Fields().mark(classes_.at(rules).number).bytes();
  return key;
}

void PolicyPeers::render(const Fields& port, const EndpointPolicy& policy,
                         std::span<const HeldAddress> floating, std::vector<MapElement>& out) {
  using policy_rules::kForwarders;
  *this = {};
  if (!policy.restricted) return;
  port_ = port;
  policy_ = policy;
  floating_.assign(floating.begin(), floating.end());
  for (size_t index = 0; index < policy.rules.size(); ++index) {
    for (const AllowedPeer& peer : policy.rules[index].peers) {
      for (MapElement& key : keys_of(peer)) rules_of_[std::move(key)].push_back(index);
    }
  }
  // A peer's own addresses are looked up first, so they must not hide its rules for any address.
  for (auto& [element, rules] : rules_of_) {
    constexpr size_t kPortAndMac = 24;
    if (element.map == kForwarders) continue;
    const auto any = rules_of_.find(
        {kForwarders, {element.key.begin(), element.key.begin() + kPortAndMac}, {}, {}});
    if (any != rules_of_.end()) rules.insert(rules.end(), any->second.begin(), any->second.end());
  }
  // Classes are numbered in the order of their rules, so a peer that comes or goes rarely
  // renumbers them.
  for (const auto& [element, rules] : rules_of_) ++classes_[rules].peers;
  std::map<std::vector<AllowedPorts>, uint32_t> numbers = {{{}, policy_rules::kEverythingClass}};
  for (auto& [rules, each] : classes_) {
    const auto [found, added] =
        numbers.try_emplace(merged_ports_of(policy, rules), static_cast<uint32_t>(numbers.size()));
    each.number = found->second;
    if (!added) continue;
    for (const AllowedPorts& range : found->first) {
      add_port_elements(Fields(port).mark(each.number), range, out);
    }
  }
  for (const auto& [element, rules] : rules_of_) out.push_back(with_class(element, rules));
}

std::optional<PolicyPeers::RulesByPeer> PolicyPeers::find_changes(
    const EndpointPolicy& policy) const {
  RulesByPeer changes;
  const auto change = [&](const AllowedPeer& peer, size_t rule, bool added) {
    if (peer.any_address || rules_of_.contains(forwarder_of(peer.mac))) return false;
    for (const MapElement& key : keys_of(peer)) {
      const auto [entry, is_first] = changes.try_emplace(key);
      RuleSet& rules = entry->second;
      if (is_first && rules_of_.contains(key)) rules = rules_of_.at(key);
      const auto position = std::ranges::lower_bound(rules, rule);
      added ? rules.insert(position, rule) : rules.erase(position);
    }
    return true;
  };
  for (size_t rule = 0; rule < policy.rules.size(); ++rule) {
    const auto [removed, added] = list_changes(policy_.rules[rule].peers, policy.rules[rule].peers);
    for (const AllowedPeer* const peer : removed) {
      if (!change(*peer, rule, false)) return std::nullopt;
    }
    for (const AllowedPeer* const peer : added) {
      if (!change(*peer, rule, true)) return std::nullopt;
    }
  }
  return changes;
}

bool PolicyPeers::keeps_classes(const RulesByPeer& changes) const {
  std::map<RuleSet, int> growth;
  for (const auto& [key, rules] : changes) {
    if (const auto before = rules_of_.find(key); before != rules_of_.end())
      --growth[before->second];
    if (!rules.empty()) ++growth[rules];
  }
  return std::ranges::all_of(growth, [this](const auto& item) {
    const auto known = classes_.find(item.first);
    return known != classes_.end() && known->second.peers + item.second > 0;
  });
}

bool PolicyPeers::edit(const EndpointPolicy& policy, std::span<const HeldAddress> floating,
                       SharedList<MapElement>& elements) {
  if (!policy_.restricted || !differ_only_in_peers(policy_, policy)) return false;
  if (!std::ranges::equal(floating, floating_)) return false;
  const std::optional<RulesByPeer> changes = find_changes(policy);
  if (!changes || !keeps_classes(*changes)) return false;
  for (const auto& [key, rules] : *changes) {
    if (const auto before = rules_of_.extract(key)) {
      elements.erase_sorted(with_class(key, before.mapped()));
      --classes_.at(before.mapped()).peers;
    }
    if (rules.empty()) continue;
    elements.insert_sorted(with_class(key, rules));
    ++classes_.at(rules).peers;
    rules_of_.emplace(key, rules);
  }
  policy_ = policy;
  return true;
}

}  // namespace shoal::vxlan
