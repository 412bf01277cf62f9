#include "worker/service/balance/slot_list.h"

#include <algorithm>
#include <iterator>

#include "base/types/check.h"

namespace shoal::worker {

SlotEdit SlotList::edit(std::vector<Ip> added, std::vector<Ip> removed) {
  std::sort(added.begin(), added.end());
  std::sort(removed.begin(), removed.end());
  std::vector<Ip> fresh;
  std::vector<Ip> leaving;
  std::set_difference(added.begin(), added.end(), removed.begin(), removed.end(),
                      std::back_inserter(fresh));
  std::set_difference(removed.begin(), removed.end(), added.begin(), added.end(),
                      std::back_inserter(leaving));
  SlotEdit out;
  std::set<uint32_t> gaps;
  for (const Ip& address : leaving) {
    auto at = positions_.lower_bound({address, 0});
    SHOAL_CHECK(at != positions_.end() && at->first == address, "the address has no slot");
    gaps.insert(at->second);
    at = positions_.erase(at);
    if (at == positions_.end() || at->first != address) out.left.push_back(address);
  }
  const auto fill = [&](const Ip& address) {
    if (gaps.empty()) {
      gaps.insert(static_cast<uint32_t>(slots_.size()));
      slots_.emplace_back();
    }
    const uint32_t index = gaps.extract(gaps.begin()).value();
    slots_[index] = address;
    positions_.emplace(address, index);
    out.slots.emplace_back(index, address);
  };
  for (const Ip& address : fresh) fill(address);
  while (!gaps.empty()) {
    const Ip last = slots_.back();
    slots_.pop_back();
    const auto index = static_cast<uint32_t>(slots_.size());
    if (gaps.erase(index) != 0) continue;
    positions_.erase({last, index});
    fill(last);
  }
  out.size = static_cast<uint32_t>(slots_.size());
  return out;
}

}  // namespace shoal::worker
