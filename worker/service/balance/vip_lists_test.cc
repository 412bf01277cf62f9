#include "worker/service/balance/vip_lists.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "tests/fakes/counted_work.h"

namespace shoal::worker {
namespace vip_lists_test {

const NetworkId kNetwork("front");
Ip vip(uint32_t number) { return Ip::v4(0x0a000000 + number); }
Ip task(uint32_t number) { return Ip::v4(0x0a010000 + number); }

using Lists = std::map<Ip, std::vector<Ip>>;

Lists lists_of(const VipLists& lists) {
  Lists out;
  for (const auto& [address, list] : lists.on_network(kNetwork)) out[address] = list.slots();
  return out;
}

// Applies the edit to a copy of the lists, as a namespace's table does.
void apply_edit(const VipEdit& edit, Lists& table) {
  const auto held = table.find(edit.vip);
  const std::vector<Ip> before = held == table.end() ? std::vector<Ip>() : held->second;
  EXPECT_EQ(edit.size_before, held == table.end() ? std::nullopt : std::optional(before.size()));
  std::vector<Ip>& now = table[edit.vip];
  now.resize(edit.list == nullptr ? 0 : edit.list->slots().size());
  for (const auto& [index, backend] : edit.slots) {
    EXPECT_NE(std::exchange(now.at(index), backend), backend) << "the slot did not change";
  }
  std::set<Ip> left(before.begin(), before.end());
  for (const Ip& backend : now) left.erase(backend);
  EXPECT_EQ(edit.left, std::vector<Ip>(left.begin(), left.end()));
  if (edit.list == nullptr) table.erase(edit.vip);
}

TEST(VipLists, EditsAddUpToTheWholeLists) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    std::map<Ip, SlotList> wanted;
    VipLists lists;
    Lists table;
    std::map<Ip, Ip> chosen;  // by one client
    for (int step = 0; step < 200; ++step) {
      // A batch may change, remove and recreate one VIP.
      std::vector<VipChange> batch;
      for (size_t left = 1 + random() % 4; left > 0; --left) {
        const Ip address = vip(random() % 3);
        const bool removed = random() % 8 == 0;
        std::vector<Ip> tasks = removed ? std::vector<Ip>() : wanted[address].slots();
        std::erase_if(tasks, [&](const Ip&) { return random() % 5 == 0; });
        while (!removed && random() % 2 == 0) tasks.push_back(task(random() % 8));
        batch.push_back({wanted[address].assign(tasks), kNetwork, address, removed});
        if (removed) wanted.erase(address);
      }
      for (const VipEdit& edit : lists.apply(batch)) {
        apply_edit(edit, table);
        const auto before = chosen.extract(edit.vip);
        if (edit.list == nullptr || edit.list->slots().empty()) continue;
        chosen[edit.vip] = edit.list->backend_of(seed);
        if (!before || edit.reduced.contains(before.mapped())) continue;
        EXPECT_EQ(edit.list->backend_of(seed, before.mapped(), edit.arrived), chosen[edit.vip]);
      }
      Lists whole;
      for (const auto& [address, list] : wanted) whole[address] = list.slots();
      ASSERT_EQ(table, whole) << "seed " << seed << ", step " << step;
      ASSERT_EQ(lists_of(lists), whole) << "seed " << seed << ", step " << step;
    }
  }
}

// The network has `size` VIPs, and the first of them has as many backends.
uint64_t cost_of_ten_replacements(uint32_t size) {
  SlotList slots;
  std::vector<Ip> tasks;
  std::vector<VipChange> all;
  for (uint32_t i = 0; i < size; ++i) {
    tasks.push_back(task(i));
    all.push_back({{}, kNetwork, vip(i)});
  }
  all.push_back({slots.assign(tasks), kNetwork, vip(0)});
  VipLists lists;
  lists.apply(all);
  std::vector<VipChange> steps;
  for (uint32_t i = 0; i < 10; ++i) {
    steps.push_back({slots.edit({}, {task(i)}), kNetwork, vip(0)});
    steps.push_back({slots.edit({task(size + i)}, {}), kNetwork, vip(0)});
  }
  return count_instructions([&] {
    for (const VipChange& step : steps) EXPECT_EQ(lists.apply({&step, 1}).size(), 1U);
  });
}

TEST(VipLists, AChangeCostsTheSameWithTenTimesTheBackendsAndVips) {
  SHOAL_RUN_COUNTED();
  const uint64_t few = cost_of_ten_replacements(200);
  EXPECT_LE(cost_of_ten_replacements(2000), 2 * few);
}

}  // namespace vip_lists_test
}  // namespace shoal::worker
