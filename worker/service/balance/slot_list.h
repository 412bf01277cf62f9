// SlotList is the list of backends that the kernel indexes with a counter or a hash. An address
// has as many slots as its weight says.
//
// An edit changes as few slots as it can: new addresses take the slots of those that left, and the
// remaining gaps are filled from the end. It visits only these slots. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "base/types/ip.h"

namespace shoal::worker {

struct SlotEdit {
  uint32_t size = 0;  // of the list after the edit
  // The slots below `size` that are new or have another address, in ascending order.
  std::vector<std::pair<uint32_t, Ip>> slots{};
  std::vector<Ip> left{};  // These addresses have no slot any more. They are sorted.

  void apply_to(std::vector<Ip>& list) const {
    list.resize(size);
    for (const auto& [index, address] : slots) list[index] = address;
  }
  friend bool operator==(const SlotEdit&, const SlotEdit&) = default;
};

class SlotList {
 public:
  // Both lists name an address once for each slot. `removed` must be a part of slots().
  SlotEdit edit(std::vector<Ip> added, std::vector<Ip> removed);
  // Makes the list a permutation of `wanted`. This visits every slot.
  SlotEdit assign(std::vector<Ip> wanted) { return edit(std::move(wanted), slots_); }

  const std::vector<Ip>& slots() const { return slots_; }

 private:
  std::vector<Ip> slots_;
  std::set<std::pair<Ip, uint32_t>> positions_;
};

}  // namespace shoal::worker
