#include "worker/kernel/edge_filter.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "vxlan/filter/edge_sets.h"
#include "vxlan/filter/edge_table.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::worker {
namespace {

using EdgeElements = std::vector<vxlan::MapElement>;

EdgeElements edge_difference(const EdgeElements& from, const EdgeElements& taken) {
  EdgeElements out;
  std::ranges::set_difference(from, taken, std::back_inserter(out));
  return out;
}

// Moves the elements of allow lists out of `elements`.
EdgeElements take_list_elements(EdgeElements& elements) {
  const auto in_list = [](const vxlan::MapElement& each) { return vxlan::is_list_set(each.map); };
  EdgeElements out;
  std::ranges::copy_if(elements, std::back_inserter(out), in_list);
  std::erase_if(elements, in_list);
  return out;
}

// The kernel rebuilds a set of ranges for each one that is removed: 10,000 take many seconds.
bool is_slow_to_remove(const EdgeElements& elements) {
  constexpr ptrdiff_t kMaxRemovedRanges = 256;
  const auto is_range = [](const vxlan::MapElement& each) { return !each.key_end.empty(); };
  return std::ranges::count_if(elements, is_range) > kMaxRemovedRanges;
}

// Whether the element names something that a list applies to, such as a workload's address.
bool is_edge_subject(const vxlan::MapElement& element) {
  return element.value.empty() && !vxlan::is_list_set(element.map);
}

bool has_edge_set(const vxlan::nft::Table& table, std::string_view name) {
  return std::ranges::count(table.sets, name, &vxlan::nft::Set::name) > 0;
}

}  // namespace

void EdgeFilter::want(std::vector<vxlan::MapElement> elements, Trust trust) {
  std::ranges::sort(elements);
  // Two bridges can have the same link-local address, and a map cannot have both values.
  const auto same_key = [](const vxlan::MapElement& a, const vxlan::MapElement& b) {
    return a.map == b.map && a.key == b.key;
  };
  elements.erase(std::unique(elements.begin(), elements.end(), same_key), elements.end());
  if (trust == trust_ && elements == wanted_) return;
  wanted_ = std::move(elements);
  trust_ = trust;
  phase_ = Phase::kWanted;
}

Result<bool> EdgeFilter::extend(const vxlan::NamespaceFd& host, bool look) {
  if (!socket_) socket_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host)));
  const bool damaged = observed_ && SHOAL_TRY(check(look));
  if (!observed_) SHOAL_TRY(observe());
  if (phase_ != Phase::kWanted) return false;
  const Elements stale = edge_difference(held_, wanted_);
  const bool swaps_long_list = trust_ != Trust::kNothing && is_slow_to_remove(stale) &&
                               std::ranges::none_of(stale, is_edge_subject);
  if (!wanted_.empty() && (!intact_ || swaps_long_list || !add_missing())) SHOAL_TRY(replace());
  phase_ = Phase::kExtended;
  return damaged;
}

Result<bool> EdgeFilter::check(bool look) {
  if (!exists_) return false;
  const uint32_t generation = SHOAL_TRY(socket_->generation());
  if (generation == generation_) return false;
  // After a flush of the ruleset, any pass can be the one that restores the DNAT.
  if (!look && socket_->list(tables_.front().id.name, vxlan::edge::kAudited)) return false;
  const Elements believed = std::exchange(held_, {});
  const Phase phase = phase_;
  SHOAL_TRY(observe());
  if (!intact_ || held_ != believed) return true;
  phase_ = phase;
  return false;
}

Status EdgeFilter::observe() {
  observed_ = exists_ = false;
  intact_ = true;
  held_.clear();
  phase_ = Phase::kWanted;
  // A kernel without nftables has no generation, and needs none unless there is a policy.
  const Result<uint32_t> generation = socket_->generation();
  generation_ = generation ? *generation : 0;
  for (const vxlan::nft::Table& table : tables_) {
    const auto wanted = vxlan::nft::Listing::of(table);
    const auto found = SHOAL_TRY(socket_->read_table(table.id, false, wanted.chain_names()));
    exists_ = exists_ || found.exists();
    intact_ = intact_ && found.matches(wanted);
    if (!intact_) continue;
    for (const vxlan::nft::Set& set : table.sets) {
      if (set.timeout_ms != 0 || !set.elements.empty()) continue;
      Elements listed = SHOAL_TRY(socket_->list(table.id.name, set.name, table.id.family));
      std::ranges::move(listed, std::back_inserter(held_));
    }
  }
  std::ranges::sort(held_);
  observed_ = true;
  return ok_status();
}

Status EdgeFilter::add_missing() {
  Elements missing = edge_difference(wanted_, held_);
  SHOAL_TRY(change({}, take_list_elements(missing)));
  const auto key_of = [](const vxlan::MapElement& each) { return std::tie(each.map, each.key); };
  Elements replaced;
  Elements added;
  for (vxlan::MapElement& each : missing) {
    const auto old = std::ranges::equal_range(held_, key_of(each), {}, key_of);
    if (!old.empty() && trust_ == Trust::kNothing) continue;
    replaced.insert(replaced.end(), old.begin(), old.end());
    added.push_back(std::move(each));
  }
  return change(replaced, added);
}

Status EdgeFilter::replace() {
  Elements elements = wanted_;
  for (const vxlan::MapElement& each : held_) {
    if (trust_ == Trust::kNotNodes && vxlan::is_node_set(each.map)) elements.push_back(each);
  }
  std::ranges::sort(elements);
  elements.erase(std::unique(elements.begin(), elements.end()), elements.end());
  vxlan::nft::Transaction transaction;
  for (const vxlan::nft::Table& table : tables_) {
    transaction.removed.push_back(table.id);
    for (vxlan::nft::Set& set : transaction.added.emplace_back(table).sets) set.add_own(elements);
  }
  observed_ = false;
  const Status done = socket_->commit(vxlan::nft::encode(transaction), tables_.front().id.str());
  if (!done) return unimplemented("cannot enforce the network policy: " + done.error().message);
  observed_ = exists_ = intact_ = true;
  held_ = std::move(elements);
  return ok_status();
}

Status EdgeFilter::change(const Elements& removed, const Elements& added) {
  if (removed.empty() && added.empty()) return ok_status();
  observed_ = false;
  for (const vxlan::nft::Table& table : tables_) {
    std::vector<vxlan::ElementChange> changes;
    for (const Elements* elements : {&removed, &added}) {
      for (const vxlan::MapElement& each : *elements) {
        if (has_edge_set(table, each.map)) changes.push_back({elements == &added, each});
      }
    }
    SHOAL_TRY(socket_->change(table.id.name, changes, table.id.family));
  }
  observed_ = true;
  const Elements kept = edge_difference(held_, removed);
  held_.clear();
  std::ranges::merge(kept, added, std::back_inserter(held_));
  return ok_status();
}

Status EdgeFilter::prune() {
  if (phase_ != Phase::kExtended || trust_ == Trust::kNothing) return ok_status();
  if (wanted_.empty() && exists_) {
    vxlan::nft::Transaction transaction;
    for (const vxlan::nft::Table& table : tables_) {
      if (SHOAL_TRY(socket_->read_table(table.id)).exists())
        transaction.removed.push_back(table.id);
    }
    if (!transaction.removed.empty()) {
      SHOAL_TRY(socket_->commit(vxlan::nft::encode(transaction), tables_.front().id.str()));
    }
    exists_ = intact_ = false;
    held_.clear();
  }
  Elements removed = edge_difference(held_, wanted_);
  if (trust_ == Trust::kNotNodes) {
    std::erase_if(removed, [](const auto& each) { return vxlan::is_node_set(each.map); });
  }
  if (is_slow_to_remove(removed)) {
    SHOAL_TRY(replace());
    removed.clear();
  }
  const Elements lists = take_list_elements(removed);
  SHOAL_TRY(change(removed, {}));
  SHOAL_TRY(change(lists, {}));
  phase_ = Phase::kPruned;
  if (std::ranges::none_of(removed, is_edge_subject) || remove_records(removed)) return ok_status();
  // The removal fails as a whole if one of the records has just expired.
  return remove_records(removed);
}

// The next owner of an address or a port must not inherit its records.
Status EdgeFilter::remove_records(const Elements& removed) {
  const vxlan::nft::Table& table = tables_.front();
  std::vector<vxlan::ElementChange> changes;
  for (const vxlan::EdgeRecordSet& set : vxlan::edge_record_sets()) {
    if (!has_edge_set(table, set.name)) continue;
    for (vxlan::MapElement& each : SHOAL_TRY(socket_->list(table.id.name, set.name))) {
      const std::optional<vxlan::EdgeRecord> record = vxlan::parse_edge_record(each.key);
      const auto is_removed = [&](const auto& cause) {
        return std::ranges::binary_search(removed, cause);
      };
      if (record && std::ranges::any_of(vxlan::causes_of(table.id, set, *record), is_removed)) {
        changes.push_back({false, std::move(each)});
      }
    }
  }
  return socket_->change(table.id.name, changes);
}

}  // namespace shoal::worker
