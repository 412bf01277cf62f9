#include "worker/service/balance/slot_list.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"

namespace shoal::worker {
namespace {

std::vector<Ip> slots_of(std::initializer_list<uint32_t> numbers) {
  std::vector<Ip> out;
  for (const uint32_t number : numbers) out.push_back(Ip::v4(number));
  return out;
}

TEST(SlotList, AnAddressThatStaysKeepsItsSlot) {
  SlotList list;
  for (const uint32_t number : {4, 2, 9, 3}) list.edit(slots_of({number}), {});
  EXPECT_EQ(list.assign(slots_of({2, 3, 4, 9})), SlotEdit{4});
  EXPECT_EQ(list.assign(slots_of({2, 3, 4, 1})), (SlotEdit{4, {{2, Ip::v4(1)}}, slots_of({9})}));
  list.assign(slots_of({2, 3}));
  EXPECT_EQ(list.slots(), slots_of({3, 2}));
  list.assign(slots_of({2, 2}));
  EXPECT_TRUE(list.edit({}, slots_of({2})).left.empty()) << "it has another slot";
  EXPECT_EQ(list.assign({}), (SlotEdit{0, {}, slots_of({2})}));
}

TEST(SlotList, EditsAddUpToTheListAndTouchNoMoreSlotsThanChanged) {
  SeededRng rng(1);
  SlotList list;
  std::multiset<Ip> wanted;
  std::vector<Ip> copy;
  for (int step = 0; step < 3000; ++step) {
    std::vector<Ip> added;
    std::vector<Ip> removed;
    std::set<Ip> left(wanted.begin(), wanted.end());
    for (const Ip& ip : list.slots()) {
      if (rng.below(8) == 0) removed.push_back(wanted.extract(ip).value());
    }
    for (uint64_t i = rng.below(4); i > 0; --i) {
      added.push_back(*wanted.insert(Ip::v4(static_cast<uint32_t>(rng.below(12)))));
    }
    std::erase_if(left, [&](const Ip& ip) { return wanted.contains(ip); });
    const SlotEdit edit = list.edit(added, removed);
    edit.apply_to(copy);
    ASSERT_EQ(copy, list.slots());
    ASSERT_EQ(std::multiset<Ip>(copy.begin(), copy.end()), wanted);
    ASSERT_EQ(edit.left, std::vector<Ip>(left.begin(), left.end()));
    ASSERT_LE(edit.slots.size(), std::max(added.size(), removed.size()));
    ASSERT_TRUE(std::is_sorted(edit.slots.begin(), edit.slots.end()));
  }
}

}  // namespace
}  // namespace shoal::worker
