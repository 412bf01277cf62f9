#include "model/policy/match.h"

#include <algorithm>

#include "model/container/project.h"
#include "model/project_services.h"
#include "model/rules/rules.h"

namespace shoal::policy {
namespace {

using manager::folded;
using manager::ServiceId;

// Both arguments are in lower case. Only the last `*` is ever retried, so the time is at most the
// product of the two lengths.
bool matches_folded(std::string_view pattern, std::string_view name) {
  size_t next = 0;
  size_t star = std::string_view::npos;
  size_t retry = 0;
  for (size_t at = 0; at < name.size();) {
    if (next < pattern.size() && pattern[next] == '*') {
      star = next++;
      retry = at;
    } else if (next < pattern.size() && pattern[next] == name[at]) {
      ++next;
      ++at;
    } else if (star != std::string_view::npos) {
      next = star + 1;
      at = ++retry;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', next) == std::string_view::npos;
}

std::vector<ServiceId> find_names(const std::multimap<std::string, ServiceId>& names,
                                  const std::string& pattern) {
  const std::string start = pattern.substr(0, pattern.find('*'));
  const bool exact = start.size() == pattern.size();
  std::vector<ServiceId> out;
  for (auto it = names.lower_bound(start); it != names.end(); ++it) {
    if (exact ? it->first != start : !it->first.starts_with(start)) break;
    if (matches_folded(pattern, it->first)) out.push_back(it->second);
  }
  return out;
}

std::string_view name_in_stack(std::string_view name, std::string_view stack) {
  const bool prefixed = name.starts_with(std::string(stack) + '_');
  return prefixed ? name.substr(stack.size() + 1) : name;
}

}  // namespace

std::string stack_of(const manager::Labels& service_labels) {
  const auto label = service_labels.find(kStackLabel);
  return label == service_labels.end() ? std::string() : label->second;
}

bool matches_pattern(std::string_view pattern, std::string_view name) {
  return matches_folded(folded(pattern), folded(name));
}

void ServiceIndex::add(const ServiceId& id, std::string_view name, std::string_view stack) {
  if (!services_.emplace(id, Entry{std::string(name), std::string(stack)}).second) return;
  full_names_.emplace(folded(name), id);
  if (!stack.empty()) stacks_[std::string(stack)].emplace(folded(name_in_stack(name, stack)), id);
}

void ServiceIndex::remove(const ServiceId& id) {
  const auto known = services_.extract(id);
  if (known.empty()) return;
  const auto erase = [&id](Names& names, std::string_view name) {
    const auto [first, last] = names.equal_range(folded(name));
    names.erase(std::find_if(first, last, [&id](const auto& each) { return each.second == id; }));
  };
  const auto& [name, stack] = known.mapped();
  erase(full_names_, name);
  if (stack.empty()) return;
  erase(stacks_.at(stack), name_in_stack(name, stack));
  if (stacks_.at(stack).empty()) stacks_.erase(stack);
}

std::vector<ServiceId> ServiceIndex::match(const PeerRule& rule, const ServiceId& owner) const {
  if (rule.kind == PeerKind::kSelf && !owner.empty()) return {owner};
  if (rule.kind != PeerKind::kService) return {};
  const std::string pattern = folded(rule.name);
  const auto own = services_.find(owner);
  if (own != services_.end() && !own->second.stack.empty()) {
    std::vector<ServiceId> in_stack = find_names(stacks_.at(own->second.stack), pattern);
    if (!in_stack.empty()) return in_stack;
    // `shoal deploy` abbreviates a long name.
    const std::string& stack = own->second.stack;
    const std::string name = manager::project_service_name(stack, rule.name);
    if (name.size() <= stack.size() + rule.name.size()) {
      in_stack = find_names(stacks_.at(stack), folded(name_in_stack(name, stack)));
      if (!in_stack.empty()) return in_stack;
    }
  }
  return find_names(full_names_, pattern);
}

std::optional<PeerRule> ServiceIndex::rule_for(const ServiceId& peer,
                                               const ServiceId& owner) const {
  if (!peer.empty() && peer == owner) return PeerRule{.kind = PeerKind::kSelf};
  const auto found = services_.find(peer);
  if (found == services_.end()) return std::nullopt;
  const auto& [name, stack] = found->second;
  const auto own = services_.find(owner);
  const bool same_stack = !stack.empty() && own != services_.end() && own->second.stack == stack;
  const std::string_view full = name;
  for (const std::string_view text : {same_stack ? name_in_stack(name, stack) : full, full}) {
    const Result<std::vector<PeerRule>> rules = parse_in_rules(text);
    if (rules && rules->size() == 1 && match(rules->front(), owner) == std::vector{peer}) {
      return rules->front();
    }
  }
  return std::nullopt;
}

bool matches_container(const PeerRule& rule, std::string_view endpoint_name) {
  return rule.kind == PeerKind::kContainer && matches_pattern(rule.name, endpoint_name);
}

bool matches_ports(const std::optional<Ports>& ports, Target target) {
  return !ports || (static_cast<uint8_t>(ports->protocol) == target.protocol &&
                    ports->range.first <= target.port && target.port <= ports->range.last);
}

std::span<const Prefix> non_internet_ranges() {
  static const std::vector<Prefix> kRanges = [] {
    std::vector<Prefix> out;
    // The IPv6 ranges are everything but the global unicast addresses, 2000::/3.
    for (const char* text :
         {"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16",
          "172.16.0.0/12", "192.168.0.0/16", "224.0.0.0/3", "::/3", "4000::/2", "8000::/1"}) {
      out.push_back(*Prefix::parse(text));
    }
    return out;
  }();
  return kRanges;
}

bool is_internet(const Ip& address, std::span<const Ip> node_addresses) {
  const auto contains = [&](const Prefix& range) { return range.contains(address); };
  return std::ranges::none_of(non_internet_ranges(), contains) &&
         std::ranges::find(node_addresses, address) == node_addresses.end();
}

const PeerRule* find_rule(std::span<const PeerRule> rules, const ServiceIndex& services,
                          const ServiceId& owner, const Peer& peer, Target target) {
  const auto found = std::ranges::find_if(rules, [&](const PeerRule& rule) {
    if (!matches_ports(rule.ports, target)) return false;
    if (peer.service.empty()) return matches_container(rule, peer.endpoint_name);
    const std::vector<ServiceId> matched = services.match(rule, owner);
    return std::ranges::find(matched, peer.service) != matched.end();
  });
  return found == rules.end() ? nullptr : &*found;
}

const AddressRule* find_rule(std::span<const AddressRule> rules, const Ip& address, Target target,
                             std::span<const Ip> node_addresses) {
  const auto found = std::ranges::find_if(rules, [&](const AddressRule& rule) {
    return matches_ports(rule.ports, target) &&
           (rule.prefix ? rule.prefix->contains(address) : is_internet(address, node_addresses));
  });
  return found == rules.end() ? nullptr : &*found;
}

}  // namespace shoal::policy
