#include "manager/dispatcher/identity_feed.h"

#include <algorithm>

#include "model/assignment_parts.h"
#include "model/ingress.h"

namespace shoal::manager {
namespace {

// This leaves room for the rounds that begin between two raft entries.
constexpr int kIdentityRoundBits = 20;

EndpointIdentity identity_of(const Store& store, const Endpoint& endpoint) {
  EndpointIdentity out{endpoint.id, endpoint.network_id, endpoint.node_id,  endpoint.mac,
                       {},          endpoint.service_id, endpoint.spec.name};
  for (const Prefix& address : endpoint.addresses) out.addresses.push_back(address.ip);
  if (endpoint.service_id.empty() && out.name == ingress_endpoint_name(endpoint.node_id)) {
    const Network* const network = store.network(endpoint.network_id);
    out.ingress = network != nullptr && network->spec.ingress;
  }
  return out;
}

// Returns whether that was the node's last endpoint.
bool uncount_endpoint(std::map<NodeId, size_t>& counts, const NodeId& node) {
  return --counts.at(node) == 0 && counts.erase(node) != 0;
}

}  // namespace

void IdentityFeed::begin() {
  clear();
  round_ = next_round();
}

void IdentityFeed::load(const EndpointId& id) {
  std::set<NodeId> greeted;
  review(id, greeted);
}

void IdentityFeed::clear() {
  changed_.clear();
  guarded_.clear();
  feeds_.clear();
  receivers_.clear();
  due_.clear();
}

uint64_t IdentityFeed::next_round() const {
  return std::max(round_ + 1, store_.applied_index() << kIdentityRoundBits);
}

std::set<NodeId> IdentityFeed::renew(const std::set<ServiceId>& policies) {
  std::set<NodeId> due;
  if (changed_.empty() && policies.empty()) return due;
  round_ = next_round();
  for (const ServiceId& service : policies) {
    for (const Task* task : store_.tasks_of(service)) {
      for (const Endpoint* endpoint : store_.endpoints_of_task(task->id)) review(endpoint->id, due);
    }
  }
  for (const auto& [id, network] : changed_) review(id, due);
  std::set<NetworkId> networks;
  for (const auto& [id, network] : std::exchange(changed_, {})) {
    const auto found = feeds_.find(network);
    if (found == feeds_.end()) continue;
    Feed& feed = found->second;
    networks.insert(network);
    feed.log.emplace_back(round_, id);
    if (feed.log.size() <= kMaxLoggedChanges) continue;
    feed.logged_after = feed.log.front().first;
    feed.log.pop_front();
  }
  for (const NetworkId& network : networks) {
    Feed& feed = feeds_.at(network);
    feed.everything.clear();
    feed.tails.clear();
    for (const auto& [node, endpoints] : feed.hosts) due.insert(node);
  }
  due_.insert(due.begin(), due.end());
  return due;
}

std::optional<IdentityFeed::Guarded> IdentityFeed::guard_of(const EndpointId& id) const {
  const Endpoint* const endpoint = store_.endpoint(id);
  if (endpoint == nullptr || endpoint->is_vip()) return std::nullopt;
  const PolicyText* policy = &endpoint->spec.policy;
  if (!endpoint->service_id.empty()) {
    const ServiceView* const view = views_.view(endpoint->service_id);
    if (view == nullptr) {  // The tasks of a removed service keep their policy while they stop.
      const auto known = guarded_.find(id);
      return known == guarded_.end() ? std::nullopt : std::optional(known->second);
    }
    policy = &view->policy;
  }
  if (policy->empty()) return std::nullopt;
  return Guarded{endpoint->network_id, endpoint->node_id, policy->in.has_value()};
}

void IdentityFeed::review(const EndpointId& id, std::set<NodeId>& due) {
  const std::optional<Guarded> after = guard_of(id);
  const auto known = guarded_.find(id);
  if (known == guarded_.end() ? !after : after == known->second) return;
  if (after) {
    const auto [entry, is_new] = feeds_.try_emplace(after->network);
    Feed& feed = entry->second;
    if (is_new) feed.logged_after = round_;
    if (++feed.hosts[after->node] == 1) due.insert(after->node);
    if (after->inbound) ++feed.enforcers[after->node];
  }
  if (known != guarded_.end()) {
    const Guarded before = guarded_.extract(known).mapped();
    Feed& feed = feeds_.at(before.network);
    if (before.inbound) uncount_endpoint(feed.enforcers, before.node);
    if (uncount_endpoint(feed.hosts, before.node)) due.insert(before.node);
    if (feed.hosts.empty()) feeds_.erase(before.network);
  }
  if (after) guarded_.emplace(id, *after);
}

IdentityFeed::Batch IdentityFeed::take(const NodeId& node, bool greeting) {
  Batch out;
  if (due_.erase(node) == 0 && !greeting) return out;
  Receiver had;
  if (auto known = receivers_.extract(node); known && !greeting) had = std::move(known.mapped());
  Receiver has{{}, round_};
  for (auto& [network, feed] : feeds_) {
    if (!feed.hosts.contains(node)) continue;
    has.networks.insert(network);
    const bool follows = had.networks.erase(network) != 0 && had.round >= feed.logged_after;
    const auto& parts = follows ? changes_after(had.round, feed) : everything(network, feed);
    out.parts.insert(out.parts.end(), parts.begin(), parts.end());
  }
  if (!had.networks.empty()) {
    Assignments forget;
    forget.reset_identities.assign(had.networks.begin(), had.networks.end());
    out.parts.push_back(std::make_shared<const Assignments>(std::move(forget)));
  }
  if (has.networks.empty()) return out;
  receivers_.emplace(node, std::move(has));
  out.round = round_;
  return out;
}

void IdentityFeed::session_ended(const NodeId& node) {
  receivers_.erase(node);
  due_.erase(node);
}

const IdentityFeed::Enforcers* IdentityFeed::enforcers(const NetworkId& network) const {
  const auto feed = feeds_.find(network);
  return feed == feeds_.end() || feed->second.enforcers.empty() ? nullptr : &feed->second.enforcers;
}

const std::vector<SharedNews>& IdentityFeed::everything(const NetworkId& network,
                                                        Feed& feed) const {
  if (feed.everything.empty()) {
    Assignments first;
    first.reset_identities.push_back(network);
    std::vector<const Endpoint*> endpoints = store_.endpoints_of(network);
    std::ranges::sort(endpoints, {}, &Endpoint::id);
    feed.everything = pack(std::move(first), endpoints);
  }
  return feed.everything;
}

const std::vector<SharedNews>& IdentityFeed::changes_after(uint64_t round, Feed& feed) const {
  const auto first = std::ranges::partition_point(
      feed.log, [round](const auto& change) { return change.first <= round; });
  const auto [tail, is_new] = feed.tails.try_emplace(static_cast<size_t>(first - feed.log.begin()));
  if (!is_new || first == feed.log.end()) return tail->second;
  std::set<EndpointId> ids;
  for (auto change = first; change != feed.log.end(); ++change) ids.insert(change->second);
  Assignments removals;
  std::vector<const Endpoint*> endpoints;
  for (const EndpointId& id : ids) {
    if (const Endpoint* const endpoint = store_.endpoint(id)) {
      endpoints.push_back(endpoint);
    } else {
      removals.removed_identities.push_back(id);
    }
  }
  tail->second = pack(std::move(removals), endpoints);
  return tail->second;
}

std::vector<SharedNews> IdentityFeed::pack(Assignments first,
                                           const std::vector<const Endpoint*>& all) const {
  std::vector<SharedNews> out;
  Assignments part = std::move(first);
  for (const Endpoint* endpoint : all) {
    if (endpoint->is_vip()) continue;
    if (part.identities.size() == kIdentitiesPerMessage) {
      out.push_back(std::make_shared<const Assignments>(std::exchange(part, {})));
    }
    part.identities.push_back(identity_of(store_, *endpoint));
  }
  out.push_back(std::make_shared<const Assignments>(std::move(part)));
  return out;
}

}  // namespace shoal::manager
