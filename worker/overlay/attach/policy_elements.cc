#include "worker/overlay/attach/policy_elements.h"

#include <algorithm>
#include <utility>

#include "base/types/list_changes.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::worker {

using vxlan::kPolicyTable;

Result<bool> PolicyElements::refresh(const vxlan::NamespaceFd& space, bool thorough) {
  if (!socket_) socket_ = SHOAL_TRY(vxlan::NetfilterSocket::open(space));
  const uint32_t generation = SHOAL_TRY(socket_->generation());
  if (known() && generation == (thorough ? elements_generation_ : rules_generation_)) return false;
  const State believed = std::exchange(state_, State::kUnknown);
  const auto wanted = vxlan::nft::Listing::of(vxlan::policy_table());
  const auto listed = SHOAL_TRY(socket_->read_table(kPolicyTable, false, wanted.chain_names()));
  const State found = listed.matches(wanted) ? State::kIntact
                      : listed.exists()      ? State::kDamaged
                                             : State::kAbsent;
  bool changed = found != believed;
  if (thorough || changed) {
    std::map<std::string, Elements> dumped;
    const std::vector<std::string> names = listed.set_names(false);
    for (const vxlan::nft::Set& set : vxlan::policy_table().sets) {
      if (set.timeout_ms != 0 || std::ranges::count(names, set.name) == 0) continue;
      for (vxlan::MapElement& element : SHOAL_TRY(list(set.name))) {
        dumped[vxlan::port_in_key(element.key)].push_back(std::move(element));
      }
    }
    ByPort ports;
    for (auto& [port, elements] : dumped) {
      // A dump repeats elements if the kernel resizes the set meanwhile.
      std::sort(elements.begin(), elements.end());
      elements.erase(std::unique(elements.begin(), elements.end()), elements.end());
      ports.emplace(port, std::move(elements));
    }
    changed = changed || ports != held_;
    // Equal lists are kept, because they share their chunks with the next ones to be written.
    if (changed) held_ = std::move(ports);
    elements_generation_ = generation;
  }
  rules_generation_ = generation;
  state_ = found;
  return changed;
}

Result<PolicyElements::Elements> PolicyElements::list(std::string_view set) {
  return socket_->list(kPolicyTable.name, set, kPolicyTable.family);
}

Status PolicyElements::write(ByPort&& ports, const Elements& timed) {
  std::vector<vxlan::ElementChange> changes;
  for (auto& [port, elements] : ports) {
    PortElements& before = held_[port];
    const auto [removed, added] = list_changes(before, elements);
    for (const vxlan::MapElement* const element : removed) changes.push_back({false, *element});
    for (const vxlan::MapElement* const element : added) changes.push_back({true, *element});
    before = std::move(elements);
    if (before.empty()) held_.erase(port);
  }
  for (const vxlan::MapElement& element : timed) changes.push_back({true, element});
  if (held_.empty() ? state_ == State::kAbsent : intact() && changes.empty()) return ok_status();
  Status written = intact() && !held_.empty()
                       ? socket_->change(kPolicyTable.name, changes, kPolicyTable.family)
                       : write_table(held_, timed);
  if (!written) {
    state_ = State::kUnknown;
    held_.clear();
    return written;
  }
  state_ = held_.empty() ? State::kAbsent : State::kIntact;
  ++rules_generation_;
  ++elements_generation_;
  return ok_status();
}

Status PolicyElements::write_table(const ByPort& ports, const Elements& timed) {
  vxlan::nft::Transaction transaction;
  // Any removal costs an RCU grace period, even that of a table that does not exist.
  if (state_ != State::kAbsent) transaction.removed.push_back(kPolicyTable);
  if (!ports.empty()) {
    Elements all = timed;
    for (const auto& [port, own] : ports) all.insert(all.end(), own.begin(), own.end());
    for (vxlan::nft::Set& set : transaction.added.emplace_back(vxlan::policy_table()).sets) {
      set.add_own(all);
    }
  }
  return socket_->commit(vxlan::nft::encode(transaction), kPolicyTable.str());
}

}  // namespace shoal::worker
