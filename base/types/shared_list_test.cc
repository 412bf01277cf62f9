#include "base/types/shared_list.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

#include "base/types/list_changes.h"

namespace shoal {
namespace {

TEST(SharedList, BehavesLikeASortedVectorAndLeavesItsCopiesAlone) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed)
  SharedList<unsigned> list;
  std::vector<unsigned> plain;
  for (int step = 0; step < 3000; ++step) {
    const SharedList<unsigned> copy = list;
    const std::vector<unsigned> before = plain;
    const auto value = static_cast<unsigned>(random() % 400);
    const auto at = std::ranges::lower_bound(plain, value);
    const bool present = at != plain.end() && *at == value;
    if (present) {
      list.erase(list.lower_bound(value));
      plain.erase(at);
    } else {
      list.insert(list.lower_bound(value), value);
      plain.insert(at, value);
    }
    ASSERT_TRUE(std::ranges::equal(list, plain) && list.size() == plain.size());
    ASSERT_TRUE(std::ranges::equal(copy, before));
    const auto [removed, added] = list_changes(copy, list);
    ASSERT_EQ(removed.size() + added.size(), 1U);
    ASSERT_EQ(*(present ? removed : added).at(0), value);
  }
}

TEST(SharedList, BehavesLikeAMapAndCopiesNothingWithoutAChange) {
  using Item = std::pair<uint64_t, uint64_t>;
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed)
  SharedList<Item> list;
  std::map<uint64_t, uint64_t> plain;
  for (int step = 0; step < 1000; ++step) {
    const SharedList<Item> copy = list;
    const auto before = plain;
    const Item item(random() % 200, random() % 3);
    const bool erases = item.second == 0;
    const bool changed =
        erases ? list.erase_key(item.first, &Item::first) : list.put(item, &Item::first);
    plain.erase(item.first);
    if (!erases) plain.insert(item);
    ASSERT_EQ(changed, plain != before);
    ASSERT_EQ(list.find(item.first, &Item::first) == nullptr, erases);
    ASSERT_TRUE(std::ranges::equal(list, plain, std::equal_to<Item>()));
    ASSERT_TRUE(std::ranges::equal(copy, before, std::equal_to<Item>()));
    ASSERT_TRUE(changed || list.unshared(copy).empty());
  }
}

}  // namespace
}  // namespace shoal
