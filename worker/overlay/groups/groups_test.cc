// Tests of reading reports, tracking listeners and choosing the nodes that get a copy.
#include "vxlan/model/groups.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "worker/overlay/groups/listeners.h"
#include "worker/overlay/reconcile/replication.h"
#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace groups_test {
namespace {

using std::chrono::seconds;
using vxlan::group_mac;

Ip ip(std::string_view text) { return *Ip::parse(text); }
Mac host(uint8_t last) { return Mac({2, 0, 0, 0, 0, last}); }

Bytes unhex(const std::string& text) {
  Bytes bytes;
  for (size_t i = 0; i < text.size(); i += 2) {
    bytes.push_back(static_cast<uint8_t>(std::stoi(text.substr(i, 2), nullptr, 16)));
  }
  return bytes;
}
Bytes igmp(const std::string& message) {
  return unhex("01005e000016020000000001080046c0002800004000010200000a000001e000001694040000" +
               message);
}
Bytes mld(const std::string& message) {
  return unhex("33330000001602000000000186dd6000000000240001" + std::string(64, '0') +
               "3a00050200000100" + message);
}
GroupReport parsed(const Bytes& frame) { return parse_group_report(frame).value_or(GroupReport{}); }

const Ip kGroup = ip("239.1.2.3");
const Ip kGroup6 = ip("ff15::1234");
const std::string kGroup6Hex = "ff150000000000000000000000001234";

TEST(GroupReport, OldVersionsNameOneGroup) {
  EXPECT_EQ(parsed(igmp("12000000ef010203")).signal, LeaveSignal::kNever);
  const GroupReport report = parsed(igmp("16000000ef010203"));
  EXPECT_EQ(report.sender, host(1));
  EXPECT_EQ(report.signal, LeaveSignal::kLastReporter);
  EXPECT_EQ(report.joined, std::vector{kGroup});
  EXPECT_EQ(parsed(igmp("17000000ef010203")).left, std::vector{kGroup});
  EXPECT_EQ(parsed(mld("8300000000000000" + kGroup6Hex)).joined, std::vector{kGroup6});
  EXPECT_EQ(parsed(mld("8400000000000000" + kGroup6Hex)).left, std::vector{kGroup6});
}

TEST(GroupReport, AnySourceMakesAListener) {
  const Bytes frame = igmp(std::string("2200000000000005") + "04000000ef000002" +
                           "05010001e80000030a000009ffffffff" + "03000000ef000004" +
                           "06000001e80000050a000009" + "09000000ef000006");
  EXPECT_EQ(parsed(frame).joined, (std::vector{ip("239.0.0.2"), ip("232.0.0.3")}));
  EXPECT_EQ(parsed(frame).left, (std::vector{ip("239.0.0.4"), ip("232.0.0.5")}));
  EXPECT_EQ(parsed(mld("8f0000000000000104000000" + kGroup6Hex)).joined, std::vector{kGroup6});
}

TEST(GroupReport, QueriesAndTruncatedRecordsNameNoGroup) {
  for (const Family family : {Family::kV4, Family::kV6}) {
    EXPECT_FALSE(parse_group_report(render_group_query(family, host(1), host(2))));
  }
  for (Bytes frame : {igmp("16000000ef010203"), igmp("220000000000ffff04000000ef010203"),
                      mld("8f0000000000000104000000" + kGroup6Hex)}) {
    EXPECT_EQ(parsed(frame).joined.size(), 1U);
    while (!frame.empty()) {
      frame.pop_back();
      EXPECT_TRUE(parsed(frame).joined.empty());
    }
  }
}

TEST(KernelGroups, OnlyThoseOfOneInterfaceCount) {
  EXPECT_EQ(
      parse_proc_igmp("Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter\n"
                      "1\tlo        :     1      V3\n\t\t\t\t010000E0     1 0:00000000\t\t0\n"
                      "12\teth0      :     2      V3\n\t\t\t\tEF0101EF     1 0:00000000\t\t0\n",
                      12),
      std::vector{ip("239.1.1.239")});
  EXPECT_EQ(parse_proc_igmp6("1    lo              ff020000000000000000000000000001     1 C 0\n"
                             "12   eth0            " +
                                 kGroup6Hex + "     1 00000004 0\n",
                             12),
            std::vector{kGroup6});
}

class ListenersTest : public testing::Test {
 protected:
  // Every query in this time is answered with `answers`.
  size_t run(Duration time, const std::vector<GroupReport>& answers = {}) {
    const Instant end = now_ + time;
    size_t queries = 0;
    while (listeners_.next_deadline() <= end) {
      now_ = std::max(now_, listeners_.next_deadline());
      const size_t count = listeners_.tick(now_).size();
      queries += count;
      if (count == 0) continue;
      for (const GroupReport& answer : answers) listeners_.receive(answer, now_);
    }
    now_ = end;
    return queries;
  }
  GroupSet groups() {
    if (auto changed = listeners_.take_change()) groups_ = std::move(*changed);
    return groups_;
  }
  static GroupReport join(uint8_t sender, LeaveSignal signal = LeaveSignal::kAlways) {
    return {host(sender), signal, {kGroup}};
  }
  static GroupReport leave(uint8_t sender) { return {.sender = host(sender), .left = {kGroup}}; }

  const GroupSet joined_{false, {group_mac(kGroup)}};
  Instant now_;
  Listeners listeners_{{host(1), host(2)}, now_};
  GroupSet groups_;
};

TEST_F(ListenersTest, TheFirstResultWaitsForAnswersAndThenNothingPolls) {
  EXPECT_EQ(listeners_.tick(now_).size(), 3U);
  EXPECT_FALSE(listeners_.take_change());
  listeners_.receive(join(1), now_);
  run(seconds(1));
  EXPECT_EQ(groups(), joined_);
  EXPECT_EQ(listeners_.next_deadline(), Instant::max());
}

TEST_F(ListenersTest, AGroupEndsWithItsLastListener) {
  run(seconds(1), {join(1), join(2)});
  listeners_.receive(leave(1), now_);
  EXPECT_EQ(run(seconds(1)), 2U);
  EXPECT_EQ(groups(), joined_);
  listeners_.receive(leave(2), now_);
  run(seconds(1), {join(2)});
  EXPECT_EQ(groups(), joined_) << "another host behind that MAC still listens";
  listeners_.remove_endpoint(host(2), now_);
  EXPECT_EQ(groups(), GroupSet{});
}

TEST_F(ListenersTest, ALeaveDuringACheckIsNotLost) {
  run(Listeners::kAnswerTime, {join(1)});
  listeners_.receive(leave(1), now_);
  run(seconds(2));
  EXPECT_EQ(groups(), GroupSet{});
}

TEST_F(ListenersTest, OldVersionsMayLeaveSilently) {
  for (const LeaveSignal signal : {LeaveSignal::kLastReporter, LeaveSignal::kNever}) {
    run(seconds(1));
    listeners_.receive(join(1, signal), now_);
    run(seconds(60), {join(1, signal)});
    EXPECT_EQ(groups(), joined_);
    run(seconds(35));
    EXPECT_EQ(groups(), GroupSet{});
    EXPECT_EQ(listeners_.next_deadline(), Instant::max());
  }
}

TEST_F(ListenersTest, AnUnknownMacIsCheckedWhenAnEndpointGoes) {
  run(seconds(1), {join(9)});
  EXPECT_EQ(groups(), joined_);
  listeners_.remove_endpoint(host(2), now_);
  run(seconds(1));
  EXPECT_EQ(groups(), GroupSet{});
}

TEST_F(ListenersTest, GroupsThatNoNodeNeedsAreNotReported) {
  run(seconds(1), {{.sender = host(1),
                    .joined = {ip("224.0.0.1"), ip("ff02::1"), ip("ff02::1:ff00:7"), ip("ff01::9"),
                               ip("10.0.0.1")}}});
  EXPECT_EQ(listeners_.take_change(), GroupSet{});
}

TEST_F(ListenersTest, TooManyGroupsAndLostReportsMeanAllGroups) {
  GroupReport many{host(1)};
  for (uint32_t i = 0; i < 5000; ++i) many.joined.push_back(kGroup.plus(i));
  run(seconds(1), {many});
  EXPECT_EQ(groups(), GroupSet{.all = true});
  listeners_.receive(leave(1), now_);
  run(seconds(1), {join(1)});
  EXPECT_EQ(groups(), joined_);
  listeners_.lose_reports(now_);
  EXPECT_EQ(groups(), GroupSet{.all = true});
  run(Listeners::kLossDelay + seconds(1), {join(1)});
  EXPECT_EQ(groups(), joined_);
}

// This host is number 1. Hosts 2 and 3 have an endpoint each, and host 4 has none.
class ReplicationTest : public testing::Test {
 protected:
  using Hosts = std::set<int>;

  ReplicationTest() {
    state_.data_path_address = vtep(1);
    state_.networks = {{.id = id_, .vni = Vni{4096}}};
    state_.networks[0].subnets = {{ip("10.0.1.0"), 24}, {ip("fd01::"), 64}};
    state_.local = {
        {.id = EndpointId(std::string(kIdLength, 'e')), .network = id_, .mac = host(1)}};
    for (uint8_t i = 2; i <= 4; ++i) {
      if (i < 4) state_.remote.push_back({id_, {ip("fd01::").plus(i)}, host(i), vtep(i), node(i)});
      state_.tunnel_hosts.push_back({vtep(i), {i}, node(i)});
    }
  }
  static Ip vtep(uint8_t number) { return Ip::v4({192, 0, 2, number}); }
  static NodeId node(uint8_t number) {
    return NodeId(std::string(kIdLength, static_cast<char>('a' + number)));
  }
  void listen(uint8_t number, const Ip& group) {
    state_.groups.push_back({id_, node(number), {false, {reported_mac(group).value_or(Mac())}}});
  }
  vxlan::NamespaceState space() const { return reconcile(state_, 1500).overlays.at(0).space; }

  // Returns the hosts that get a frame, which must be the same on all three transports.
  Hosts receivers(const Mac& mac) const {
    WorkerState state = state_;
    Hosts hosts = by_vxlan(state, mac);
    state.networks[0].encrypted = true;
    const TunnelNetwork tunnel = reconcile(state, 1500).tunnels.at(id_);
    Hosts by_tunnel;
    const auto listed = tunnel.groups.find(mac);
    for (const TunnelKey& key : listed != tunnel.groups.end() ? listed->second : tunnel.unlisted) {
      by_tunnel.insert(key[0]);
    }
    EXPECT_EQ(by_tunnel, hosts);
    state.networks[0].esp = true;
    EXPECT_EQ(by_vxlan(state, mac), hosts);
    return hosts;
  }
  static Hosts by_vxlan(const WorkerState& state, const Mac& mac) {
    const ModelSnapshot wanted = reconcile(state, 1500);
    std::map<Mac, Hosts> table;
    for (const vxlan::Fdb& fdb : wanted.overlays.at(0).space.fdb) {
      if (fdb.vtep) table[fdb.mac].insert(fdb.vtep->bytes()[3]);
    }
    return table[table.contains(mac) ? mac : Mac()];
  }

  const NetworkId id_{std::string(kIdLength, 'n')};
  WorkerState state_;
};

TEST_F(ReplicationTest, BroadcastGoesToAllAndMulticastToListeners) {
  listen(2, kGroup);
  listen(4, kGroup);
  listen(3, ip("239.0.0.18"));
  listen(1, ip("224.0.0.251"));
  for (const Mac& mac : {vxlan::broadcast_mac(), group_mac(ip("224.0.0.1")),
                         group_mac(ip("ff02::1")), group_mac(ip("224.0.0.251"))}) {
    EXPECT_EQ(receivers(mac), (Hosts{2, 3})) << mac.str();
  }
  EXPECT_EQ(receivers(group_mac(kGroup)), Hosts{2});
  EXPECT_EQ(receivers(group_mac(ip("239.0.0.18"))), Hosts{3});
  EXPECT_EQ(receivers(group_mac(kGroup6)), Hosts{});
  EXPECT_EQ(receivers(host(9)), Hosts{});
}

TEST_F(ReplicationTest, ANodeWithTooManyGroupsGetsAllButNoUnknownUnicast) {
  listen(2, kGroup);
  state_.groups.push_back({id_, node(3), {.all = true}});
  EXPECT_EQ(receivers(group_mac(kGroup)), (Hosts{2, 3}));
  EXPECT_EQ(receivers(group_mac(kGroup6)), Hosts{3});
  const vxlan::NamespaceState wanted = space();
  EXPECT_EQ(wanted.find("vxlan0")->port, (vxlan::PortConfig{"br0", false, false}));
  EXPECT_EQ(std::ranges::count(wanted.fdb, vxlan::Fdb{"vxlan0", host(2), {}}), 1);
}

TEST_F(ReplicationTest, NeitherWithTheOptionOffNorOnIngress) {
  listen(2, kGroup);
  for (const bool ingress : {false, true}) {
    state_.networks[0].ingress = state_.networks[0].lan.multicast = ingress;
    EXPECT_EQ(receivers(vxlan::broadcast_mac()), Hosts{});
    EXPECT_EQ(receivers(group_mac(kGroup)), Hosts{});
  }
}

TEST_F(ReplicationTest, AHostWithoutAKeyGetsNothingOfAnEncryptedNetwork) {
  state_.networks[0].encrypted = state_.networks[0].esp = true;
  state_.tunnel_hosts.erase(state_.tunnel_hosts.begin());
  state_.groups.push_back({id_, node(2), {.all = true}});
  EXPECT_EQ(by_vxlan(state_, vxlan::broadcast_mac()), Hosts{3});
  EXPECT_EQ(by_vxlan(state_, group_mac(kGroup)), Hosts{});
}

TEST_F(ReplicationTest, LinkLocalAddressesAreAnswered) {
  const vxlan::Neigh wanted{"vxlan0", ip("fe80::ff:fe00:2"), host(2)};
  EXPECT_EQ(std::ranges::count(space().neighs, wanted), 1);
}

}  // namespace
}  // namespace groups_test
}  // namespace shoal::worker
