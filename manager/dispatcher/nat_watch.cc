#include "manager/dispatcher/nat_watch.h"

#include <algorithm>
#include <utility>

#include "model/nat.h"

namespace shoal::manager {
namespace {

bool is_translated(const NodeDescription& description, const NodeAddresses& addresses,
                   const SessionOrigin& origin) {
  if (!origin.observed || !addresses.gossip) return false;
  const Ip& observed = *origin.observed;
  if (observed == addresses.gossip->ip || observed == addresses.data_path) return false;
  if (origin.source) return observed != *origin.source;
  return std::ranges::none_of(description.host_routes,
                              [&](const Prefix& route) { return route.contains(observed); });
}

// The search starts at a hash of the ID, so the address of a removed node is rarely used again.
std::optional<Ip> free_virtual_address(const NodeId& node, const std::set<Ip>& taken) {
  const Prefix range = virtual_range();
  const uint32_t usable = (1U << (32 - range.length)) - 2;
  uint32_t hash = 0x811c9dc5;  // FNV-1a
  for (const char c : node.view()) hash = (hash ^ static_cast<uint8_t>(c)) * 0x01000193;
  for (uint32_t i = 0; i < usable; ++i) {
    const Ip ip =
        Ip::v4(static_cast<uint32_t>(range.ip.number()) + 1 + (hash % usable + i) % usable);
    if (!taken.contains(ip)) return ip;
  }
  return std::nullopt;
}

}  // namespace

void NatWatch::registered(const NodeId& node, const NodeDescription& description,
                          const NodeAddresses& addresses, const SessionOrigin& origin,
                          Instant now) {
  const Node* stored = store_.node(node);
  if (stored == nullptr) return;
  session_ended(node);
  const bool joins_as_manager = stored->spec.role == Role::kManager && stored->raft_id == 0 &&
                                stored->status.state == NodeState::kUnknown;
  Verdict& verdict =
      verdicts_.try_emplace(node, Verdict{false, stored->addresses.nat_address, joins_as_manager})
          .first->second;
  const bool judged = !verdict.open && stored->status.state != NodeState::kUnknown &&
                      stored->addresses.gossip == addresses.gossip;
  if (origin.forwarded && judged) return;
  if (stored->raft_id == 0 && origin.observed && has_other_family(addresses)) {
    // No ping could reach it. A node that joins as a manager is refused like one behind NAT.
    const bool translated = is_translated(description, addresses, origin);
    return decide(node, translated ? origin.observed : addresses.data_path);
  }
  if (stored->raft_id != 0 || !is_translated(description, addresses, origin)) {
    return decide(node, std::nullopt);
  }
  verdict.open = true;
  if (verdict.nat_address) decide(node, origin.observed);
  Check& check = checks_[node];
  check = {*addresses.gossip, *origin.observed, now, now + kSilentNatCheckTime, now};
  schedule(node, check, now);
}

bool NatWatch::has_other_family(const NodeAddresses& addresses) const {
  bool differs = false;
  for (const auto& [raft_id, id] : store_.raft_members()) {
    const std::optional<HostPort>& theirs = store_.node(id)->addresses.gossip;
    if (!theirs || !addresses.gossip) continue;
    if (theirs->ip.family() == addresses.gossip->ip.family()) return false;
    differs = true;
  }
  return differs;
}

void NatWatch::session_ended(const NodeId& node) {
  const auto check = checks_.find(node);
  if (check == checks_.end()) return;
  schedule_.erase({check->second.next, node});
  checks_.erase(check);
}

void NatWatch::node_changed(const NodeId& node) {
  allocation_due_ = true;
  const Node* stored = store_.node(node);
  if (stored == nullptr || stored->addresses.virtual_address) allocated_.erase(node);
  if (stored != nullptr && stored->raft_id == 0) {
    // The label shoal.remote may have changed.
    if (addresses_of(*stored, stored->addresses).nat_address != stored->addresses.nat_address) {
      changed_.insert(node);
    }
    return;
  }
  session_ended(node);
  verdicts_.erase(node);
  if (stored != nullptr) verdicts_.emplace(node, Verdict());
}

void NatWatch::clear() {
  verdicts_.clear();
  checks_.clear();
  schedule_.clear();
  allocated_.clear();
  changed_.clear();
  allocation_due_ = true;
}

void NatWatch::decide(const NodeId& node, const std::optional<Ip>& nat_address) {
  Verdict& verdict = verdicts_.at(node);
  verdict.open = false;
  if (!nat_address) verdict.joins_as_manager = false;
  verdict.nat_address = nat_address;
  changed_.insert(node);
}

void NatWatch::schedule(const NodeId& node, Check& check, Instant when) {
  schedule_.erase({check.next, node});
  check.next = when;
  schedule_.insert({when, node});
}

std::vector<AddressCheck> NatWatch::due(Instant now) const {
  std::vector<AddressCheck> out;
  for (auto it = schedule_.begin(); it != schedule_.end() && it->first <= now; ++it) {
    out.push_back({it->second, checks_.at(it->second).address});
  }
  return out;
}

void NatWatch::observe(const NodeId& node, std::optional<Instant> heard,
                       std::optional<Instant> reached) {
  const auto found = checks_.find(node);
  if (found == checks_.end()) return;
  Check& check = found->second;
  if (reached && *reached >= check.since) check.reached = true;
  if (heard && *heard >= check.since) check.until = std::min(check.until, *heard + kNatCheckTime);
}

std::vector<AddressCheck> NatWatch::tick(Instant now) {
  std::vector<AddressCheck> pings;
  for (const AddressCheck& each : due(now)) {
    Check& check = checks_.at(each.node);
    if (check.reached) {
      decide(each.node, std::nullopt);
      session_ended(each.node);
      continue;
    }
    if (verdicts_.at(each.node).open) {
      // A leader that did not run has sent no pings and read no answers.
      if (now - check.next >= kNatCheckTime / 2) {
        check.until = std::max(check.until, now + kNatCheckTime);
      }
      if (now >= check.until) decide(each.node, check.observed);
    }
    pings.push_back(each);
    schedule(each.node, check, now + (now < check.until ? kNatCheckInterval : kNatRecheckInterval));
  }
  return pings;
}

Instant NatWatch::next_deadline() const {
  return schedule_.empty() ? Instant::max() : schedule_.begin()->first;
}

std::set<NodeId> NatWatch::take_changed() {
  if (std::exchange(allocation_due_, false) && may_allocate()) allocate();
  return std::exchange(changed_, {});
}

bool NatWatch::may_allocate() const {
  return std::ranges::any_of(store_.nodes(), [](const Node* node) { return is_behind_nat(*node); });
}

void NatWatch::allocate() {
  const std::vector<const Node*> nodes = store_.nodes();
  std::set<Ip> taken;
  for (const auto& [node, ip] : allocated_) taken.insert(ip);
  for (const Node* node : nodes) {
    if (node->addresses.virtual_address) taken.insert(*node->addresses.virtual_address);
  }
  for (const Node* node : nodes) {
    if (node->addresses.virtual_address || allocated_.contains(node->id)) continue;
    if (!node->addresses.gossip) continue;
    if (std::ranges::count(node->description.features, kTunnelFeature) == 0) continue;
    const std::optional<Ip> ip = free_virtual_address(node->id, taken);
    if (!ip) return;
    taken.insert(*ip);
    allocated_.emplace(node->id, *ip);
    changed_.insert(node->id);
  }
}

NodeAddresses NatWatch::addresses_of(const Node& stored, NodeAddresses advertised) const {
  advertised.nat_address = stored.addresses.nat_address;
  const auto verdict = verdicts_.find(stored.id);
  if (verdict != verdicts_.end() && !verdict->second.joins_as_manager) {
    advertised.nat_address = verdict->second.nat_address;
  }
  if (!advertised.nat_address && stored.spec.role == Role::kWorker &&
      has_remote_label(stored.spec.labels)) {
    advertised.nat_address = advertised.data_path;
  }
  advertised.virtual_address = stored.addresses.virtual_address;
  const auto allocated = allocated_.find(stored.id);
  if (allocated != allocated_.end()) advertised.virtual_address = allocated->second;
  return advertised;
}

bool NatWatch::is_checking(const Node& stored) const {
  const auto found = verdicts_.find(stored.id);
  if (found == verdicts_.end()) return false;
  const Verdict& verdict = found->second;
  return verdict.open ||
         addresses_of(stored, stored.addresses).nat_address != stored.addresses.nat_address;
}

std::optional<Ip> NatWatch::refused_manager(const NodeId& node) const {
  const auto found = verdicts_.find(node);
  if (found == verdicts_.end() || !found->second.joins_as_manager) return std::nullopt;
  return found->second.nat_address;
}

}  // namespace shoal::manager
