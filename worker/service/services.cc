#include "worker/service/services.h"

#include <algorithm>

#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

Services::Services(ClusterView& context, Sandboxes& sandboxes, Balance& balance,
                   DepartedBackends::Exists exists)
    : context_(context),
      names_(sandboxes.names()),
      balance_(balance),
      timer_(context.make_timer()),
      exists_(std::move(exists)),
      map_(context.catalogue(), context.self) {
  const auto on_change = [this, &sandboxes](const AssignmentChange& change,
                                            const AssignmentFeed::Acknowledge& acknowledge) {
    if (!acknowledge) return follow(change, {});
    // The round also waits until the resolvers have received the new DNS records.
    follow(change, context_.lifetime.guard([&sandboxes, acknowledge] {
      sandboxes.resolvers().when_redirected(acknowledge);
    }));
  };
  context.assignments.subscribe(AssignmentStage::kServices, "services", RoundKind::kServices,
                                on_change);
}

void Services::follow(const ServiceDelta& delta, std::function<void()> done) {
  map_.follow(delta);
  apply(std::move(done));
  departed_.follow(delta.backends);
  reset_lost_later();
  if (std::exchange(known_, true)) return;
  for (const auto& [key, space] : spaces_) tell(key);
}

void Services::set_missing(const NodeId& node, bool missing) {
  map_.set_missing(node, missing);
  apply({});
}

void Services::set_reach(PeerReach reach) {
  map_.set_reach(std::move(reach));
  apply({});
  ++reach_revision_;
  context_.notify_change();
}

void Services::lead(const NamespaceRef& space, std::map<NetworkId, std::string> networks) {
  const std::string key = space_key(space);
  const auto [at, is_new] = spaces_.try_emplace(key);
  Space& here = at->second;
  here.ref = space;
  std::vector<NetworkId> now;
  for (const auto& [id, name] : networks) now.push_back(id);
  const std::vector<NetworkId> before = std::exchange(here.networks, now);
  for (const auto& [id, name] : networks) {
    if (!std::binary_search(before.begin(), before.end(), id)) ++users_[id];
    map_.join(id, name);
  }
  // The VIPs are known before the namespace that is led to them, and as long.
  apply({});
  if (known_ && (is_new || before != now)) tell(key);
  for (const NetworkId& id : before) {
    if (networks.contains(id) || --users_[id] != 0) continue;
    users_.erase(id);
    map_.leave(id);
  }
  apply({});
}

void Services::when_led(const NamespaceRef& space, std::function<void(Status)> done) {
  const auto here = spaces_.find(space_key(space));
  const bool waits = here != spaces_.end() && here->second.pending > 0 &&
                     (here->second.networks.empty() ||
                      std::any_of(here->second.networks.begin(), here->second.networks.end(),
                                  [this](const NetworkId& id) { return map_.has_vips(id); }));
  if (waits) {
    here->second.waiting.push_back(std::move(done));
  } else {
    done(here == spaces_.end() ? ok_status() : here->second.last);
  }
}

void Services::tell(const std::string& key) {
  Space& here = spaces_.at(key);
  ++here.pending;
  balance_.lead(here.ref, here.networks,
                lifetime_.guard([this, key](Status status) { told(key, std::move(status)); }));
}

void Services::told(const std::string& key, Status status) {
  Space& here = spaces_.at(key);
  here.last = std::move(status);
  if (--here.pending > 0) return;
  const auto waiting = std::exchange(here.waiting, {});
  const Status last = here.last;
  if (here.networks.empty()) spaces_.erase(key);
  for (const auto& done : waiting) done(last);
}

void Services::apply(std::function<void()> done) {
  ServiceChanges changes = map_.take();
  for (dns::NameChange& change : changes.names) names_.apply(std::move(change));
  // Also without any: what was told before may be under way.
  if (changes.vips.empty() && !done) return;
  balance_.change(std::move(changes.vips), std::move(done));
}

void Services::reset_lost_later() {
  if (departed_.empty() || std::exchange(timer_set_, true)) return;
  timer_->wake_at(context_.clock.now() + kLostInterval, lifetime_.guard([this] {
    timer_set_ = false;
    reset_lost();
    reset_lost_later();
  }));
}

void Services::reset_lost() {
  LostBackends lost = departed_.take_lost(map_.missing(), exists_);
  if (!lost.empty()) balance_.reset_flows(std::move(lost));
}

}  // namespace shoal::worker
