#include "worker/service/balance/engine.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"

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

// The result points into vips_ and `space`.
SpaceTable::Vips BalanceEngine::wanted(Space& space) const {
  SpaceTable::Vips out;
  space.chosen.clear();
  for (const NetworkId& network : space.networks) {
    for (const auto& [vip, list] : vips_.on_network(network)) {
      std::span<const Ip> backends = list.slots();
      if (list.client_affinity() && !backends.empty()) {
        backends = {&space.chosen.emplace(vip, list.backend_of(client_of(space))).first->second, 1};
      }
      out.emplace(vip, backends);
    }
  }
  return out;
}

Result<size_t> BalanceEngine::make(Space& space, const std::set<Ip>& missing) {
  const SpaceTable::Vips vips = wanted(space);
  if (!space.table && vips.empty()) return size_t{0};
  space.due = true;
  pending_.insert(space.key);
  if (!space.table) SHOAL_TRY(open_table(space));
  const size_t changed = SHOAL_TRY(space.table->make(vips, missing));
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
  const std::vector<VipEdit> edits = vips_.apply(changes);
  if (edits.empty()) return;
  std::map<NetworkId, std::vector<const VipEdit*>> by_network;
  std::set<Ip> missing;
  for (const VipEdit& edit : edits) {
    by_network[edit.network].push_back(&edit);
    missing.insert(edit.missing.begin(), edit.missing.end());
  }
  for (auto& [key, space] : spaces_) {
    std::vector<const VipEdit*> here;
    for (const NetworkId& network : space.networks) {
      const auto found = by_network.find(network);
      if (found == by_network.end()) continue;
      here.insert(here.end(), found->second.begin(), found->second.end());
    }
    if (here.empty() || edit_table(space, here, missing).ok()) continue;
    const Result<size_t> made = make(space, missing);
    if (made) continue;
    // The next passes try again, and report the error if it stays.
    log::debug(kComponent, "cannot update load balancing rules, will retry netns={} error={}",
               name_of(space.ref), made.error().message);
  }
}

// With client affinity, the namespace's table has only one backend of the VIP.
SpaceTable::Change BalanceEngine::choose(Space& space, const VipEdit& edit) const {
  const auto held = space.chosen.extract(edit.vip);
  const std::optional<Ip> before = held ? std::optional(held.mapped()) : std::nullopt;
  std::optional<Ip> now;
  if (edit.list != nullptr && !edit.list->slots().empty()) {
    now = before && !edit.reduced.contains(*before)
              ? edit.list->backend_of(client_of(space), *before, edit.arrived)
              : edit.list->backend_of(client_of(space));
    space.chosen.emplace(edit.vip, *now);
  }
  SpaceTable::Change change{{.vip = edit.vip}, {}};
  if (edit.size_before) change.slots.size_before = before ? 1 : 0;
  if (edit.list != nullptr) change.slots.size = now ? 1 : 0;
  if (now && now != before) change.slots.changed.emplace_back(0, *now);
  if (before && now != before) change.left.push_back(*before);
  return change;
}

Status BalanceEngine::edit_table(Space& space, std::span<const VipEdit* const> edits,
                                 const std::set<Ip>& missing) {
  if (!space.table || space.due) return conflict("the table is not up to date");
  std::vector<SpaceTable::Change> changes;
  for (const VipEdit* const edit : edits) {
    const bool affinity = edit->list ? edit->list->client_affinity() : edit->affinity_before;
    if (edit->size_before && affinity != edit->affinity_before) {
      return conflict("the client affinity of a service has changed");
    }
    const auto size = edit->list ? std::optional(edit->list->slots().size()) : std::nullopt;
    changes.push_back(
        affinity
            ? choose(space, *edit)
            : SpaceTable::Change{{edit->vip, edit->size_before, size, edit->slots}, edit->left});
  }
  SHOAL_TRY(space.table->change(changes, missing));
  if (space.table->is_draining()) draining_.insert(space.key);
  return ok_status();
}

void BalanceEngine::reset_flows(const LostBackends& lost) {
  for (auto& [key, space] : spaces_) {
    std::set<Ip> here;
    for (const NetworkId& network : space.networks) {
      const auto found = lost.find(network);
      if (found != lost.end()) here.insert(found->second.begin(), found->second.end());
    }
    if (space.table && !here.empty()) space.table->reset_flows(std::move(here));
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
  if (!SHOAL_TRY(space.table->was_changed()) && !space.due) return size_t{0};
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
