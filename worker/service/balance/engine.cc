#include "worker/service/balance/engine.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "vxlan/filter/client_lots.h"

namespace shoal::worker {
namespace {

constexpr char kComponent[] = "balancer";
constexpr char kBootId[] = "/proc/sys/kernel/random/boot_id";

std::string name_of(const NamespaceRef& space) {
  return space.path.empty() ? "process " + std::to_string(space.pid) : space.path;
}

// What is over needs nothing.
Status unless_gone(Status done) {
  return !done.ok() && done.error().code == ErrorClass::kNotFound ? ok_status() : done;
}

}  // namespace

Result<std::unique_ptr<BalanceEngine>> BalanceEngine::open() {
  const std::string boot = SHOAL_TRY(read_file(kBootId));
  return std::unique_ptr<BalanceEngine>(
      new BalanceEngine(SHOAL_TRY(WatchSet::make()), std::hash<std::string>()(boot)));
}

// The same as long as both are there, also for another process.
Backends BalanceEngine::backends_for(const Space& space, const Vip& vip) const {
  if (!vip.client_affinity || !vip.backends || vip.backends->size() < 2) return vip.backends;
  return std::make_shared<const std::vector<Ip>>(
      1, vxlan::backend_of(salt_ ^ space.ref.inode, *vip.backends));
}

Status BalanceEngine::lead(const NamespaceRef& space, std::vector<NetworkId> networks) {
  const std::string key = std::to_string(space.device) + ":" + std::to_string(space.inode);
  if (networks.empty()) {
    auto known = spaces_.extract(key);
    Space left = known.empty() ? Space{.key = key, .ref = space} : std::move(known.mapped());
    Status removed = unless_gone(take_away(left));
    close_table(left);
    pending_.erase(key);
    return removed;
  }
  Space& known = spaces_[key];
  known.key = key;
  known.ref = space;
  if (known.networks == networks) return ok_status();
  known.networks = std::move(networks);
  pending_.insert(key);
  const Result<size_t> made = make(known);
  return made ? ok_status() : unless_gone(made.error());
}

Status BalanceEngine::open_table(Space& space) {
  const OpenedNamespace opened = SHOAL_TRY(open_namespace(space.ref));
  space.table.emplace(SHOAL_TRY(SpaceTable::open(space.ref, opened.fd)));
  space.looked = true;
  rulesets_.add(space.key, opened.fd);
  return ok_status();
}

void BalanceEngine::close_table(Space& space) {
  rulesets_.remove(space.key);
  draining_.erase(space.key);
  expiring_.erase(space.key);
  if (space.table) closer_.close(std::move(*space.table));
  space.table.reset();
}

SpaceTable::Vips BalanceEngine::wanted(const Space& space) const {
  SpaceTable::Vips out;
  for (const NetworkId& id : space.networks) {
    const auto network = networks_.find(id);
    if (network == networks_.end()) continue;
    for (const auto& [ip, vip] : network->second) out.emplace(ip, backends_for(space, vip));
  }
  return out;
}

Result<size_t> BalanceEngine::make(Space& space) {
  const SpaceTable::Vips vips = wanted(space);
  if (!space.table && vips.empty()) return size_t{0};
  space.due = true;
  pending_.insert(space.key);
  if (!space.table) SHOAL_TRY(open_table(space));
  const size_t changed = SHOAL_TRY(space.table->make(vips));
  space.due = false;
  if (space.table->is_draining()) draining_.insert(space.key);
  return changed;
}

// An earlier process may have left a table where this one never needed any.
Status BalanceEngine::take_away(Space& space) {
  if (!space.table && !space.looked) SHOAL_TRY(open_table(space));
  if (!space.table || !space.table->is_there()) return ok_status();
  return space.table->remove();
}

void BalanceEngine::change(std::span<const VipChange> changes) {
  std::set<NetworkId> networks;
  for (const VipChange& change : changes) {
    std::map<Ip, Vip>& vips = networks_[change.network];
    if (change.backends) {
      vips.insert_or_assign(change.vip, Vip{change.backends, change.client_affinity});
    } else {
      vips.erase(change.vip);
    }
    if (vips.empty()) networks_.erase(change.network);
    networks.insert(change.network);
  }
  for (auto& [key, space] : spaces_) {
    const bool on = std::any_of(space.networks.begin(), space.networks.end(),
                                [&](const NetworkId& id) { return networks.contains(id); });
    if (on) change(space, changes);
  }
}

void BalanceEngine::change(Space& space, std::span<const VipChange> changes) {
  if (space.table && !space.due) {
    std::vector<SpaceTable::Change> here;
    for (const VipChange& change : changes) {
      const auto on = std::find(space.networks.begin(), space.networks.end(), change.network);
      if (on == space.networks.end()) continue;
      const Vip vip{change.backends, change.client_affinity};
      here.push_back({change.vip, backends_for(space, vip), change.missing});
    }
    const Status changed = space.table->change(here);
    if (space.table->is_draining()) draining_.insert(space.key);
    if (changed) return;
  }
  const Result<size_t> made = make(space);
  if (made) return;
  // It is tried again by the next passes, which also tell if it stays so.
  log::debug(kComponent, "cannot update load balancing rules, will retry netns={} error={}",
             name_of(space.ref), made.error().message);
}

void BalanceEngine::reset_flows(const LostBackends& lost) {
  for (auto& [key, space] : spaces_) {
    std::set<Ip> here;
    for (const NetworkId& network : space.networks) {
      const auto found = lost.find(network);
      if (found != lost.end()) here.insert(found->second.begin(), found->second.end());
    }
    if (space.table && !here.empty()) space.table->reset_flows(here);
  }
}

Result<size_t> BalanceEngine::check(Space& space) {
  if (!space.looked) {
    SHOAL_TRY(open_table(space));
    if (space.table && !space.table->is_there()) close_table(space);
    return make(space);
  }
  // If the table could not be opened, make() tries again.
  if (!space.table) return space.due ? make(space) : size_t{0};
  if (!SHOAL_TRY(space.table->look()) && !space.due) return size_t{0};
  const size_t changed = SHOAL_TRY(make(space));
  if (changed > 0) {
    log::info(kComponent,
              "restored nftables table changed by another process table=shoal-vip netns={}",
              name_of(space.ref));
  }
  return changed;
}

BalanceEngine::Pass BalanceEngine::pass(Look look, bool) {
  Pass out;
  pending_.merge(rulesets_.take_changed());
  // The loop repeats an interrupted pass at once, which must not count as another period.
  if (look == Look::kEverywhere && !interrupted_) {
    for (std::string& key : round_.next(spaces_).keys) pending_.insert(std::move(key));
    expiring_ = std::exchange(draining_, {});
    pending_.insert(expiring_.begin(), expiring_.end());
  }
  for (const std::string& key : std::set(pending_)) {
    out.interrupted = hurried_ && hurried_();
    if (out.interrupted) break;
    Space& space = spaces_.at(key);
    if (expiring_.erase(key) != 0 && space.table) {
      space.table->expire_flows();
      if (space.table->is_draining()) draining_.insert(key);
    }
    ++out.checked;
    pending_.erase(key);
    const Result<size_t> changed = check(space);
    if (changed) {
      out.ops += *changed;
    } else if (changed.error().code != ErrorClass::kNotFound) {
      pending_.insert(key);
      out.problems.insert("cannot configure service load balancing in " + name_of(space.ref) +
                          ": " + changed.error().message);
    }
  }
  interrupted_ = out.interrupted;
  return out;
}

}  // namespace shoal::worker
