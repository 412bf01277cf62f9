#include "vxlan/filter/barrier.h"

#include <gtest/gtest.h>

#include "vxlan/filter/nft_listing.h"
#include "vxlan/filter/nft_testing.h"

namespace shoal::vxlan {
namespace {

bool is_barrier(const nft::Table& table, uint16_t port) {
  return nft::Listing::of(table).matches(nft::Listing::of(render_barrier(port, {})));
}

TEST(Barrier, TheWholeTableIsKnownAgainAndNothingLess) {
  const nft::Table whole = render_barrier(4789, {Vni{4096}});
  EXPECT_TRUE(is_barrier(whole, 4789));
  EXPECT_FALSE(is_barrier(whole, 478));
  EXPECT_FALSE(nft::Listing().matches(nft::Listing::of(whole)));
  const std::vector<void (*)(nft::Table&)> changes = {
      [](nft::Table& table) { table.counters.pop_back(); },
      [](nft::Table& table) { table.sets.clear(); },
      [](nft::Table& table) { table.sets[0].key = {nft::kMark}; },
      [](nft::Table& table) { table.chains.pop_back(); },
      [](nft::Table& table) { table.chains[0].hook.reset(); },
      [](nft::Table& table) {
        table.chains[0].hook = {nft::kFilter, nft::kForward, -350};
      },
      [](nft::Table& table) {
        table.chains[0].hook = {nft::kFilter, nft::kInput, 0};
      },
      [](nft::Table& table) { table.chains[0].rules.pop_back(); },
      [](nft::Table& table) { table.chains[1].rules.clear(); },
      [](nft::Table& table) { table.chains[0].rules[1] = nft::Rule().accept(); },
      [](nft::Table& table) { table.chains[0].rules.push_back(nft::Rule().accept()); },
      [](nft::Table& table) { std::swap(table.chains[0].rules[0], table.chains[0].rules[1]); }};
  for (size_t i = 0; i < changes.size(); ++i) {
    nft::Table changed = whole;
    changes[i](changed);
    EXPECT_FALSE(is_barrier(changed, 4789)) << i;
  }
}

TEST(Barrier, TheVnisAreElements) {
  EXPECT_EQ(render_barrier(4790, {Vni{4096}, Vni{0xABCDEF}}).sets.at(0).elements,
            (std::vector{barrier_element(Vni{4096}), barrier_element(Vni{0xABCDEF})}));
  EXPECT_TRUE(elements_in(render_barrier(4790, {}), kBarrierVnis).empty());
}

TEST(Barrier, TheTableOfEspIsKnownAgain) {
  using namespace nft;
  const Listing wanted = Listing::of(render_esp_table());
  Table table = render_esp_table();
  const auto drop_if = [](uint32_t by_ipsec) {
    return Rule().protocol(kUdp).is(kDport, 7948).is(kCameByIpsec, by_ipsec).count(kClearIn).drop();
  };
  table.chains[0].rules[0] = drop_if(0);
  EXPECT_TRUE(Listing::of(table).matches(wanted));
  table.chains[0].rules[0] = drop_if(1);
  EXPECT_FALSE(Listing::of(table).matches(wanted));
}

TEST(Barrier, AnElementIsTheVniAsItIsInThePacket) {
  const MapElement element = barrier_element(Vni{0xABCDEF});
  EXPECT_EQ(element.key, (Bytes{0xAB, 0xCD, 0xEF}));
  EXPECT_EQ(vni_of(element), Vni{0xABCDEF});
  EXPECT_EQ(vni_of({kBarrierVnis, {1, 2}, {}, {}}), std::nullopt);
}

}  // namespace
}  // namespace shoal::vxlan
