#include <gtest/gtest.h>

#include "vxlan/netlink/announce.h"
#include "worker/assembly/worker_test_host.h"
#include "worker/overlay/lan/claims.h"
#include "worker/overlay/lan/floating_plan.h"
#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace lan_test {

using namespace std::chrono_literals;

const Ip kVip = Ip::v4(0x0a0001c8);
const Ip kVip6 = *Ip::parse("fd00::200");
const Mac kOwnMac({2, 0, 0, 0, 0, 1});
const Mac kVirtualMac({0, 0, 0x5e, 0, 1, 7});

Bytes patched(Bytes frame, size_t offset, std::initializer_list<uint8_t> bytes) {
  std::ranges::copy(bytes, frame.begin() + static_cast<ptrdiff_t>(offset));
  return frame;
}

TEST(LanWire, AcceptsOnlyAnnouncements) {
  const Bytes arp = vxlan::render_announcement(kVip, kOwnMac);
  const Bytes na = vxlan::render_announcement(kVip6, kOwnMac);
  const Bytes other_target = patched(arp, 41, {1});
  const std::vector<std::tuple<const char*, Bytes, bool>> cases = {
      {"gratuitous reply", arp, true},
      {"gratuitous request", patched(arp, 21, {1}), true},
      {"broadcast reply to another target", other_target, true},
      {"ordinary reply", patched(other_target, 0, {2}), false},
      {"ordinary request", patched(other_target, 21, {1}), false},
      {"RARP", patched(arp, 21, {3}), false},
      {"other hardware", patched(arp, 15, {6}), false},
      {"group MAC as sender", patched(arp, 22, {3}), false},
      {"zero MAC as sender", patched(arp, 22, {0, 0, 0, 0, 0, 0}), false},
      {"unsolicited NA", na, true},
      {"NA without an option", patched(na, 19, {24}), true},
      {"solicited NA", patched(na, 58, {0x60}), false},
      {"routed NA", patched(na, 21, {254}), false},
      {"solicitation", patched(na, 54, {135}), false},
      {"option of length 0", patched(na, 79, {0}), false},
      {"option beyond the end", patched(na, 79, {2}), false}};
  for (const auto& [name, frame, accepted] : cases) {
    const Announcement expected{frame.size() == arp.size() ? kVip : kVip6, kOwnMac};
    EXPECT_EQ(parse_announcement(frame), accepted ? std::optional(expected) : std::nullopt) << name;
  }
  for (const Bytes& frame : {arp, na}) {
    for (size_t size = 0; size < frame.size(); ++size) {
      EXPECT_FALSE(parse_announcement(ByteView(frame).first(size))) << size;
    }
  }
}

TEST(LanWire, MutatedInputYieldsOnlyValidValues) {
  ByteWriter claim;
  write_claim_entry(claim, {Claim{EndpointId(id_text("e")), kOwnMac, true, true, 5}, 9, false});
  const GroupSet groups{false, {Mac({1, 0, 0x5e, 0, 0, 18})}};
  SeededRng rng(3);
  for (const Bytes& valid :
       {claim.view(), encode_groups(groups), vxlan::render_announcement(kVip, kOwnMac),
        vxlan::render_announcement(kVip6, kOwnMac)}) {
    for (int round = 0; round < 20'000; ++round) {
      Bytes bytes = valid;
      for (int i = 0; i < 2; ++i) bytes[rng.below(bytes.size())] = static_cast<uint8_t>(rng.next());
      bytes.resize(bytes.size() - rng.below(3));
      if (const auto found = parse_announcement(bytes)) {
        ASSERT_EQ(found->mac.bytes()[0] & 1, 0);
      }
      if (const auto found = decode_groups(bytes)) {
        ASSERT_EQ(decode_groups(encode_groups(*found)), found);
      }
      ByteReader in(bytes);
      const ClaimEntry entry = read_claim_entry(in);
      if (!in.ok()) continue;
      ByteWriter out;
      write_claim_entry(out, entry);
      ByteReader again(out.view());
      ASSERT_EQ(read_claim_entry(again), entry);
      ASSERT_TRUE(again.done());
    }
  }
}

TEST(LanWire, GroupsFitIntoOneEntry) {
  GroupSet groups;
  for (uint8_t i = 0; i < GroupSet::kMaxGroups; ++i) groups.macs.insert(Mac({1, 0, 0x5e, 0, 1, i}));
  EXPECT_LE(encode_groups(groups).size(), gossip::kMaxValueSize);
  EXPECT_EQ(decode_groups(encode_groups(groups)), groups);
  groups.macs.insert(Mac({1, 0, 0x5e, 0, 2, 0}));
  EXPECT_EQ(decode_groups(encode_groups(groups)), (GroupSet{true, {}}));
  EXPECT_FALSE(decode_groups(encode_groups({false, {kOwnMac}})));
}

TEST(LanWire, TheReportTableIsAnotherValidId) {
  const NetworkId id(id_text("az9"));
  EXPECT_NE(report_table(id), id);
  EXPECT_TRUE(is_id(report_table(id).view()));
  EXPECT_EQ(report_table(report_table(id)), id);
}

// Three nodes a, b and c with the same reserved address. An endpoint's name begins with its node's.
class ClaimsOfThree : public testing::Test {
 protected:
  // The wall clocks differ by a day, and the node that claims later mostly has the slower one.
  ClaimsOfThree() {
    for (const char name : {'a', 'b', 'c'}) boot(name);
  }
  static NodeId node(char name) { return NodeId(id_text(std::string(1, name))); }
  void boot(char name) {
    const WallTime wall = WallTime() + 24h * ('z' - name);
    nodes_.insert_or_assign(name, Claims(node(name), {kVip}, now_, wall));
  }
  void see(const std::string& endpoint, bool announces, bool has, bool adopted = false) {
    Sighting sighting{.endpoint = EndpointId(id_text(endpoint)), .adopted = adopted};
    if (announces) sighting.announced[kVip] = kOwnMac;
    if (has) sighting.configured[kVip] = kOwnMac;
    nodes_.at(endpoint[0]).observe(sighting, now_);
    run(1ms);
  }
  void take(const std::string& endpoint) { see(endpoint, true, true); }
  // Gossip delivers only the newest entry of each node, and only to nodes on its side of the cut.
  void run(Duration duration) {
    now_ = now_ + duration;
    for (int round = 0; round < 4; ++round) {
      for (auto& [from, claims] : nodes_) {
        FailedNodes failed;
        for (const auto& [other, unused] : nodes_) {
          if (apart(from, other)) failed[node(other)] = cut_at_;
        }
        for (const auto& [address, entry] : claims.flush(failed, now_).publish) {
          ++published_;
          for (const auto& [to, unused] : nodes_) {
            if (to != from) in_flight_[{from, to}] = entry;
          }
        }
      }
      std::erase_if(in_flight_, [&](const auto& item) {
        const auto [from, to] = item.first;
        if (!apart(from, to)) nodes_.at(to).receive(node(from), kVip, item.second, now_);
        return !apart(from, to);
      });
    }
  }
  bool apart(char x, char y) const { return (x == cut_) != (y == cut_); }
  void cut(char name) {
    cut_ = name;
    cut_at_ = now_;
  }
  // The holder as a, b and c see it.
  std::string holders() const {
    std::string out;
    for (const auto& [name, claims] : nodes_) {
      const auto winners = claims.winners([](const NodeId&, const EndpointId&) { return true; });
      out += winners.empty() ? "--" : winners[0].claim.endpoint.str().substr(kIdLength - 2);
    }
    return out;
  }

  Instant now_ = Instant() + 1h;
  std::map<char, Claims> nodes_;
  std::map<std::pair<char, char>, ClaimEntry> in_flight_;
  char cut_ = 0;
  Instant cut_at_;
  int published_ = 0;
};

TEST_F(ClaimsOfThree, TheLatestClaimWinsAndTheOneBeforeReturns) {
  for (const std::string endpoint : {"a1", "b1", "b2", "a1", "c1", "b1"}) {
    take(endpoint);
    EXPECT_EQ(holders(), std::string(endpoint).append(endpoint).append(endpoint));
  }
  see("b1", false, false);
  EXPECT_EQ(holders(), "c1c1c1");
  nodes_.at('c').keep_endpoints([](const EndpointId&) { return false; });
  run(1ms);
  EXPECT_EQ(holders(), "a1a1a1");
}

TEST_F(ClaimsOfThree, TheLatestClaimWinsAfterAPartitionEvenIfTheClocksNeverMet) {
  cut('c');
  for (const char* endpoint : {"a1", "b1", "a1", "c1"}) {
    take(endpoint);
    run(1s);
  }
  EXPECT_EQ(holders(), "a1a1c1");
  run(1min);
  cut(0);
  run(1ms);
  EXPECT_EQ(holders(), "c1c1c1");
}

TEST_F(ClaimsOfThree, AnEarlierClaimBehindAPartitionLoses) {
  take("b1");
  cut('a');
  take("a1");
  run(1s);
  take("b1");
  cut(0);
  run(1s);
  EXPECT_EQ(holders(), "b1b1b1");
}

TEST_F(ClaimsOfThree, AnOldEntryDoesNotHideThatAClockLags) {
  nodes_.insert_or_assign('a', Claims(node('a'), {kVip}, now_, WallTime() + 5s));
  nodes_.insert_or_assign('b', Claims(node('b'), {kVip}, now_, WallTime()));
  nodes_.insert_or_assign('c', Claims(node('c'), {kVip}, now_, WallTime()));
  take("b1");
  cut('a');
  take("a1");
  run(1s);
  take("b1");
  run(20s);
  cut(0);
  run(1ms);
  EXPECT_EQ(holders(), "b1b1b1");
}

TEST_F(ClaimsOfThree, HalfAClaimWinsOnlyWithoutAWholeOne) {
  see("a1", true, false);
  EXPECT_EQ(holders(), "a1a1a1");
  see("b1", false, true);
  EXPECT_EQ(holders(), "b1b1b1");
  take("c1");
  see("a1", true, false);
  see("b2", false, true);
  EXPECT_EQ(holders(), "c1c1c1");
}

TEST_F(ClaimsOfThree, AnAddressOnTheLoopbackInterfaceIsNoClaim) {
  nodes_.at('a').observe({.endpoint = EndpointId(id_text("a1")), .configured = {{kVip, Mac()}}},
                         now_);
  run(1ms);
  EXPECT_EQ(holders(), "------");
}

TEST_F(ClaimsOfThree, AnotherHolderStandsInUntilAFailedNodeReturns) {
  take("b1");
  take("a1");
  cut('a');
  run(Claims::kStandInDelay - 1s);
  EXPECT_EQ(holders(), "a1a1a1");
  run(1s);
  EXPECT_EQ(holders(), "a1b1b1");
  cut(0);
  run(1ms);
  EXPECT_EQ(holders(), "a1a1a1");
  see("b1", false, false);
  cut('a');
  see("c1", false, true);
  EXPECT_EQ(holders(), "a1c1c1");
}

TEST_F(ClaimsOfThree, ARestartKeepsTheOrderAndFindsANewAddress) {
  take("b1");
  take("a1");
  for (const char name : {'a', 'b', 'c'}) {
    const Bytes saved = nodes_.at(name).save();
    boot(name);
    nodes_.at(name).restore(saved, now_);
    if (name != 'c') see(std::string(1, name) + "1", false, true, true);
    EXPECT_EQ(holders(), "a1a1a1") << name;
  }
  see("c1", false, true, true);
  EXPECT_EQ(holders(), "c1c1c1");
}

TEST_F(ClaimsOfThree, ALoopIsSilentAndAFightIsLimited) {
  take("b1");
  take("a1");
  published_ = 0;
  for (int i = 0; i < 1000; ++i) take("a1");
  EXPECT_EQ(published_, 0);
  for (int i = 0; i < 10'000; ++i) take(i % 2 == 0 ? "a1" : "b1");
  EXPECT_LE(published_, 2 * (Claims::kBurst + 10s / Claims::kInterval));
  run(Claims::kInterval);
  EXPECT_EQ(holders(), "b1b1b1");
}

// A Worker with one local endpoint, and one remote endpoint of kOther.
class LanOfWorker : public testing::Test {
 protected:
  void SetUp() override {
    host_.managers.networks.at("front").subnets[0].aux_addresses = {{"vip", kVip}};
    host_.connect();
    ASSERT_TRUE(host_.attach("front", "/ns/a", "near").ok());
    observer().on_entry(front_, far_.str(), kOther,
                        encode_record({"far", {}, {Ip::v4(0x0a000163)}, kOwnMac, kOtherVtep}));
  }
  gossip::Observer& observer() const { return *host_.gossip.observer; }
  void claim_remotely(const Mac& mac) {
    ByteWriter out;
    write_claim_entry(out, {Claim{far_, mac, true, true, 5}, 5, false});
    observer().on_entry(table_, claim_key(kVip), kOther, out.view());
    host_.loop.advance(1ms);
  }
  void set_state(gossip::MemberState state) {
    observer().on_member({.id = kOther, .state = state});
  }
  const WorkerState& state() const { return host_.kernel.state; }

  Host host_;
  const NetworkId front_{id_text("front")};
  const NetworkId table_ = report_table(front_);
  const EndpointId far_{id_text("far")};
};

TEST_F(LanOfWorker, ReportsStayOutOfTheEndpointTableAndEndWithTheNetwork) {
  const LocalEndpoint near = state().local.at(0);
  host_.worker->lan().on_groups(front_, {});
  host_.worker->lan().on_sightings({{front_, near.id, {{kVip, near.mac}}, {{kVip, near.mac}}}});
  host_.loop.advance(1ms);
  EXPECT_EQ(host_.gossip.entries.at(front_).size(), 1U);
  EXPECT_EQ(host_.gossip.entries.at(table_).size(), 2U);
  EXPECT_TRUE(state().floating.at(0).local);
  ASSERT_TRUE(host_.detach("near").ok());
  host_.expect_clean();
}

TEST_F(LanOfWorker, TheLastOfManyGroupChangesIsGossipedLater) {
  GroupSet groups;
  for (uint8_t i = 0; i < 100; ++i) {
    groups.macs = {Mac({1, 0, 0x5e, 0, 1, i})};
    host_.worker->lan().on_groups(front_, groups);
  }
  const Bytes& entry = host_.gossip.entries.at(table_).at(std::string(kGroupsKey));
  EXPECT_NE(decode_groups(entry), groups);
  host_.loop.advance(LanChannel::kGroupsInterval);
  EXPECT_EQ(decode_groups(entry), groups);
}

TEST_F(LanOfWorker, ReportsOutliveAFailureButNotAReturnWithoutThem) {
  observer().on_entry(table_, std::string(kGroupsKey), kOther, encode_groups({true, {}}));
  claim_remotely(kOwnMac);
  set_state(gossip::MemberState::kFailed);
  observer().on_entry_removed(table_, std::string(kGroupsKey), kOther);
  observer().on_entry_removed(table_, claim_key(kVip), kOther);
  host_.loop.advance(1h);
  set_state(gossip::MemberState::kAlive);
  host_.loop.advance(kReportGrace - 1s);
  EXPECT_EQ(state().groups.size(), 1U);
  EXPECT_EQ(state().floating.size(), 1U);
  host_.loop.advance(1s);
  EXPECT_TRUE(state().groups.empty());
  EXPECT_TRUE(state().floating.empty());
}

TEST_F(LanOfWorker, AClaimEndsWithItsEndpoint) {
  claim_remotely(kOwnMac);
  EXPECT_EQ(state().floating.at(0).name, "far");
  observer().on_entry_removed(front_, far_.str(), kOther);
  host_.loop.run();
  EXPECT_TRUE(state().floating.empty());
}

TEST_F(LanOfWorker, AClaimCannotTakeAnotherMac) {
  for (const Mac& taken : {state().local.at(0).mac, probe_mac(kThird)}) {
    claim_remotely(taken);
    EXPECT_EQ(state().floating.at(0).mac, kOwnMac);
  }
  claim_remotely(kVirtualMac);
  EXPECT_EQ(state().floating.at(0).mac, kVirtualMac);
}

TEST_F(LanOfWorker, AVirtualMacIsForwardedLikeItsHolder) {
  claim_remotely(kVirtualMac);
  const ModelSnapshot wanted = reconcile(state(), 1500);
  const vxlan::DesiredOverlay& overlay = wanted.overlays.at(0);
  const vxlan::Fdb remote{"vxlan0", kVirtualMac, kOtherVtep};
  EXPECT_EQ(std::ranges::count(overlay.space.fdb, remote), 1);
  EXPECT_EQ(std::ranges::count(overlay.space.neighs, vxlan::Neigh{"vxlan0", kVip, kVirtualMac}), 1);
  vxlan::NamespaceState seen = overlay.space;
  EXPECT_TRUE(plan_displaced(state().floating, overlay, seen).empty());
  seen.fdb.push_back({"ve0123456789", kVirtualMac, {}});
  EXPECT_EQ(plan_displaced(state().floating, overlay, seen).size(), 1U);
}

}  // namespace lan_test
}  // namespace shoal::worker
