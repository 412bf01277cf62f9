#include "vxlan/filter/vip_table.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "vxlan/filter/nft_listing.h"
#include "vxlan/filter/vip_flows.h"

namespace shoal::vxlan {
namespace {

Ip ip(const std::string& text) { return *Ip::parse(text); }

void add_changes(const Ip& vip, const std::vector<Ip>* before, const std::vector<Ip>* after,
                 std::vector<ElementChange>& out) {
  const std::span<const Ip> view = after == nullptr ? std::span<const Ip>() : *after;
  add_vip_changes(slots_between(vip, before, after == nullptr ? nullptr : &view), out);
}

// A table that takes changes as the kernel does: nothing twice, nothing that is not there.
class Elements {
 public:
  void take(const std::vector<ElementChange>& changes) {
    for (const bool add : {false, true}) {
      for (const ElementChange& change : changes) {
        if (change.add != add) continue;
        const std::pair place(change.element.map, change.element.key);
        if (add) {
          EXPECT_TRUE(all_.emplace(place, change.element).second);
        } else {
          EXPECT_EQ(all_.erase(place), 1U);
        }
      }
    }
  }
  std::vector<MapElement> list() const {
    std::vector<MapElement> out;
    for (const auto& [place, element] : all_) out.push_back(element);
    return out;
  }

 private:
  std::map<std::pair<std::string_view, Bytes>, MapElement> all_;
};

TEST(VipTable, ChangesAddUpToWhatIsWanted) {
  Elements table;
  std::map<Ip, std::vector<Ip>> held;
  const std::vector<std::vector<Ip>> steps = {
      {}, {ip("10.0.0.4")}, {ip("10.0.0.4"), ip("10.0.0.5")}, {ip("10.0.0.5")}, {}};
  for (const std::vector<Ip>& step : steps) {
    for (const Ip& vip : {ip("10.0.0.2"), ip("10.0.0.3")}) {
      std::vector<ElementChange> changes;
      const auto before = held.find(vip);
      add_changes(vip, before == held.end() ? nullptr : &before->second, &step, changes);
      table.take(changes);
      held[vip] = step;
    }
    const auto read = parse_vips(table.list());
    ASSERT_TRUE(read.ok());
    EXPECT_EQ(*read, held);
  }
  std::vector<ElementChange> changes;
  for (const auto& [vip, backends] : held) add_changes(vip, &backends, nullptr, changes);
  table.take(changes);
  EXPECT_TRUE(table.list().empty());
}

TEST(VipTable, AnotherBackendIsTwoElements) {
  std::vector<Ip> before;
  for (uint32_t i = 0; i < 100; ++i) before.push_back(Ip::v4(0x0a000100U + i));
  std::vector<Ip> after = before;
  after.push_back(ip("10.0.9.9"));
  std::vector<ElementChange> changes;
  add_changes(ip("10.0.0.2"), &before, &after, changes);
  EXPECT_EQ(std::count_if(changes.begin(), changes.end(), [](const auto& c) { return c.add; }), 2);
  changes.clear();
  add_changes(ip("10.0.0.2"), &before, &before, changes);
  EXPECT_TRUE(changes.empty());
}

TEST(VipTable, WhatSomebodyElseWroteIsNoTableOfOurs) {
  const std::vector<Ip> backends = {ip("fd00::4"), ip("fd00::5")};
  std::vector<ElementChange> changes;
  add_changes(ip("fd00::2"), nullptr, &backends, changes);
  std::vector<MapElement> elements;
  for (const ElementChange& change : changes) elements.push_back(change.element);
  ASSERT_TRUE(parse_vips(elements).ok());
  for (size_t i = 0; i < elements.size(); ++i) {
    auto fewer = elements;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(i));
    EXPECT_FALSE(parse_vips(fewer).ok()) << i;
    for (const size_t size : {0U, 3U, 30U}) {
      auto bent = elements;
      bent[i].key.resize(size);
      EXPECT_FALSE(parse_vips(bent).ok()) << i << " key of " << size;
      bent = elements;
      bent[i].value.resize(size);
      EXPECT_FALSE(parse_vips(bent).ok()) << i << " value of " << size;
    }
  }
}

TEST(VipTable, ItsChainsAreFoundByTheirNames) {
  const std::set<VipChain> chains = {{Family::kV4, 3}, {Family::kV4, 10}, {Family::kV6, 1}};
  std::vector<std::string> names = nft::Listing::of(render_vip_table(chains)).chain_names();
  EXPECT_EQ(vip_chains_of(names), chains);
  names.insert(names.end(), {"ipv4-of-x", "mine"});
  EXPECT_EQ(vip_chains_of(names), chains);
}

TEST(VipFlows, WhatIsShortIsNoFlow) {
  const Bytes message = encode_flows_dump(false, 1);
  for (size_t size = 0; size <= message.size(); ++size) {
    EXPECT_FALSE(parse_flow(ByteView(message).first(size)));
    EXPECT_FALSE(parse_flow_count(ByteView(message).first(size)));
  }
}

}  // namespace
}  // namespace shoal::vxlan
