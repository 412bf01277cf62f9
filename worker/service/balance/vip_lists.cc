#include "worker/service/balance/vip_lists.h"

#include "base/types/check.h"
#include "vxlan/filter/client_lots.h"

namespace shoal::worker {

Ip VipList::backend_of(uint64_t client) const { return vxlan::backend_of(client, slots_); }

Ip VipList::backend_of(uint64_t client, const Ip& before, const std::set<Ip>& arrived) const {
  std::vector<Ip> candidates(shares_.at(before), before);
  for (const Ip& backend : arrived) {
    if (backend != before) candidates.insert(candidates.end(), shares_.at(backend), backend);
  }
  return vxlan::backend_of(client, candidates);
}

struct VipLists::Pending {
  VipEdit edit;
  bool removed = false;
  // The slots that the batch has touched, each with the backend that it had before, if any.
  std::map<size_t, std::optional<Ip>> touched;
};

void VipLists::edit(VipList& list, const VipChange& change, Pending& pending) {
  std::vector<Ip>& slots = list.slots_;
  const size_t size = change.removed ? 0 : change.size;
  for (size_t i = size; i < slots.size(); ++i) pending.touched.try_emplace(i, slots[i]);
  for (size_t i = slots.size(); i < size; ++i) pending.touched.try_emplace(i);
  slots.resize(size);
  pending.removed = change.removed;
  pending.edit.missing.insert(change.missing.begin(), change.missing.end());
  if (change.removed) return;
  list.client_affinity_ = change.client_affinity;
  for (const auto& [index, backend] : change.slots) {
    SHOAL_CHECK(index < size, "a changed slot is within the list");
    pending.touched.try_emplace(index, slots[index]);
    slots[index] = backend;
  }
}

void VipLists::finish(VipList& list, Pending& pending) {
  VipEdit& edit = pending.edit;
  std::map<Ip, int> gained;
  for (const auto& [index, before] : pending.touched) {
    const bool exists = index < list.slots_.size();
    if (exists && before == list.slots_[index]) continue;
    if (before) --gained[*before];
    if (!exists) continue;
    ++gained[list.slots_[index]];
    edit.slots.emplace_back(index, list.slots_[index]);
  }
  for (const auto& [backend, slots] : gained) {
    if (slots == 0) continue;
    (slots > 0 ? edit.arrived : edit.reduced).insert(backend);
    if ((list.shares_[backend] += static_cast<uint32_t>(slots)) != 0) continue;
    list.shares_.erase(backend);
    edit.left.push_back(backend);
  }
}

std::vector<VipEdit> VipLists::apply(std::span<const VipChange> changes) {
  std::map<std::pair<NetworkId, Ip>, Pending> batch;
  for (const VipChange& change : changes) {
    const auto [list, is_new] = networks_[change.network].try_emplace(change.vip);
    const auto [pending, is_first] = batch.try_emplace({change.network, change.vip});
    if (is_first) {
      VipEdit& begun = pending->second.edit;
      begun.network = change.network;
      begun.vip = change.vip;
      begun.affinity_before = list->second.client_affinity_;
      if (!is_new) begun.size_before = list->second.slots_.size();
    }
    edit(list->second, change, pending->second);
  }
  std::vector<VipEdit> edits;
  for (auto& [key, pending] : batch) {
    std::map<Ip, VipList>& lists = networks_.at(key.first);
    VipList& list = lists.at(key.second);
    finish(list, pending);
    if (pending.removed) {
      lists.erase(key.second);
      if (lists.empty()) networks_.erase(key.first);
    } else {
      pending.edit.list = &list;
    }
    if (!pending.removed || pending.edit.size_before) edits.push_back(std::move(pending.edit));
  }
  return edits;
}

const std::map<Ip, VipList>& VipLists::on_network(const NetworkId& network) const {
  static const std::map<Ip, VipList> kNone;
  const auto found = networks_.find(network);
  return found == networks_.end() ? kNone : found->second;
}

}  // namespace shoal::worker
