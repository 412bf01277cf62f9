// Shoal's nftables tables in a real kernel: how nft(8) lists them, whether it can load that listing
// again, and which changes by other programs are detected.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <regex>

#include "tests/netns/lab.h"
#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/guard_table.h"
#include "vxlan/filter/ingress_return.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/filter/nft_encode.h"
#include "vxlan/filter/source_table.h"
#include "vxlan/filter/untracked.h"

namespace shoal::testing {
namespace {

namespace nft = vxlan::nft;
using ::testing::HasSubstr;
using vxlan::Fields;
using vxlan::TableFamily;

vxlan::HostTable busy_host() {
  vxlan::BridgeRules routed{.bridge = "br-a"};
  routed.subnets = routed.masquerade = {prefix("172.18.0.0/16"), prefix("fd00::/64")};
  routed.mode_v4 = routed.mode_v6 = vxlan::GatewayMode::kRouted;
  routed.trusted = {"eth7"};
  vxlan::BridgeRules open{.bridge = "br-b"};
  open.subnets = open.masquerade = {prefix("172.19.0.0/16")};
  open.mode_v4 = vxlan::GatewayMode::kNatUnprotected;
  open.sources = {ip("192.0.2.1")};
  open.trusts_all = true;
  vxlan::BridgeRules closed{.bridge = "br-c"};
  closed.internal = closed.deaf = true;
  vxlan::HostTable table{.bridges = {routed, open, closed}};
  table.open = {{ip("172.18.0.2"), nft::kTcp, 80, 90}, {ip("fd00::2"), nft::kUdp, 53, 53}};
  table.accepted = vxlan::PacketMark{2, 3};
  table.guard_v4 = table.guard_v6 = true;
  table.foreign_bridges = table.runtime_bridges = {"docker0"};
  table.replies.marks = true;
  table.replies.uplinks = {{ip("192.0.2.1"), 0x04000000}, {ip("2001:db8::1"), 0x05000000}};
  table.replies.other_subnets = {{ip("172.18.0.2"), prefix("10.0.0.0/24")}};
  return table;
}

class Nft : public ::testing::Test {
 protected:
  Nft() {
    lab_.add_namespace("e");
    lab_.in("e", "ip link add br0 type bridge");
  }

  const vxlan::NamespaceFd& space() { return lab_.space("e"); }
  std::string run_nft(const std::string& command) { return lab_.in("e", "nft '" + command + "'"); }
  void write(const nft::Transaction& transaction) {
    const auto written = vxlan::run_rules(space(), transaction, {});
    EXPECT_TRUE(written.ok()) << written.error().message;
  }
  void write(const nft::Table& table) { write(nft::Transaction::replacing(table)); }

  // Saves the ruleset and loads it again, as nftables.service does. Returns the saved text.
  std::string reload() {
    std::string saved = run_nft("list ruleset");
    const std::string path = lab_.path("e") + ".nft";
    std::ofstream(path) << "flush ruleset\n" << saved;
    lab_.in("e", "nft -f " + path);
    std::remove(path.c_str());
    // nft adds this flag to a set that a rule fills. The DNAT record omits it (dnat_record.cc).
    const std::regex flag(R"((set dnat[46] \{\s+type \w+\s+size 65535\n)\s+flags dynamic\n)");
    EXPECT_EQ(std::regex_replace(run_nft("list ruleset"), flag, "$1"), saved);
    return saved;
  }

  // Adds a set with the user data of nft 1.1.3, on which libnftables 1.0.6 crashes.
  void add_newer_set(std::string_view table) {
    const Bytes user_data = {0, 4, 2, 0, 0, 0, 3, 8, 0, 4, 4, 0, 0, 0, 1, 0};
    vxlan::NetfilterWriter out;
    out.begin_batch(1);
    out.begin_table(NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_ACK, 2);
    out.put_string(NFTA_TABLE_NAME, table);
    out.begin_table(NFT_MSG_NEWSET, NLM_F_CREATE, 3);
    out.put_string(NFTA_SET_TABLE, table);
    out.put_string(NFTA_SET_NAME, "newer");
    out.put_number(NFTA_SET_KEY_TYPE, 7);
    out.put_number(NFTA_SET_KEY_LEN, 4);
    out.put_number(NFTA_SET_ID, 1);
    out.put(NFTA_SET_USERDATA, user_data.data(), user_data.size());
    out.end_batch(4);
    ASSERT_TRUE(vxlan::NetfilterSocket::open(space())->commit(out.take(), table).ok());
  }

  bool has_user_table() {
    const vxlan::TableId id = vxlan::render_user_table().id;
    return !vxlan::list_rules(space(), {&id, 1})->empty();
  }

  Lab lab_{0};
};

TEST_F(Nft, ListsEachStepAsItsCommentSays) {
  using namespace nft;
  const std::vector<std::pair<Rule, std::string>> rules = {
      {Rule().is(kIifname, "lo").protocol(kUdp).is(kDport, 53).drop(),
       "iifname \"lo\" udp dport 53 drop"},
      {Rule().within(kIpSaddr, prefix("10.128.0.0/9")).leave(), "ip saddr 10.128.0.0/9 return"},
      {Rule().within(kIp6Daddr, prefix("fd00::/64")).accept(), "ip6 daddr fd00::/64 accept"},
      {Rule().has(kCtState, kEstablished | kRelated).has(kCtStatus, kDnatted).jump("next"),
       "ct state established,related ct status dnat jump next"},
      {Rule().masked(kMark, 0xff00, 0x5300).set_from(kCtMark, Copied{kMark}),
       "meta mark & 0x0000ff00 == 0x00005300 ct mark set meta mark"},
      {Rule().protocol(kUdp).outside(kSport, 50, 51).count("seen"),
       "udp sport != 50-51 counter name \"seen\""},
      {Rule().one_of(kL4proto, {kTcp, kUdp}).is(kDaddrType, kLocal).notrack(),
       "meta l4proto { tcp, udp } fib daddr type local notrack"},
      {Rule().vmap(kMark, {{1, "next"}}), "meta mark vmap { 0x00000001 : goto next }"},
      {Rule().clamp_mss(), "tcp flags syn / syn,rst tcp option maxseg size set rt mtu"},
      {Rule().clamp_mss(1200), "tcp flags syn / syn,rst tcp option maxseg size set 1200"},
      {Rule().snat(Family::kV4, Value(ip("192.0.2.1"))), "meta nfproto ipv4 snat ip to 192.0.2.1"}};
  for (const auto& [rule, text] : rules) {
    write(Table{{TableFamily::kInet, "t"}, {"seen"}, {}, {{"next"}, {"c", {}, {rule}}}});
    const std::string listed = run_nft("list chain inet t c");
    run_nft("flush chain inet t c; add rule inet t c " + text);
    EXPECT_EQ(listed, run_nft("list chain inet t c"));
  }
}

TEST_F(Nft, StoresIntervalsThatTouchOverlapOrEndAtTheLastAddress) {
  nft::Set set{.name = "s", .key = {nft::kIpSaddr}, .interval = true};
  for (const char* text :
       {"255.0.0.0/8", "10.0.1.0/24", "10.0.0.0/24", "10.0.0.128/25", "0.0.0.0/8"}) {
    set.add_interval(Fields().ip(prefix(text).first()), Fields().ip(prefix(text).last()));
  }
  write(nft::Table{.id = {TableFamily::kInet, "t"}, .sets = {set}});
  EXPECT_EQ(lab_.in("e", "nft list set inet t s | grep -o '[0-9.]*/[0-9]*' | xargs"),
            "0.0.0.0/8 10.0.0.0/24 10.0.1.0/24 255.0.0.0/8\n");
}

TEST_F(Nft, ReloadsTheTablesOfAHost) {
  const std::vector<vxlan::PortForward> forwards = {
      {nft::kTcp, ip("0.0.0.0"), 80, 80, ip("172.18.0.2"), 81},
      {nft::kUdp, ip("fd00::9"), 80, 90, ip("fd00::2"), 80}};
  const std::string written = *vxlan::replace_host_table(space(), busy_host());
  write(vxlan::render_ports_table(forwards));
  write(vxlan::render_barrier(4789, {Vni{4097}}));
  write(vxlan::render_esp_table());
  write(vxlan::render_untracked(
      {vxlan::untracked_port(4789, Vni{4097}), vxlan::untracked_port(4789, Vni{Vni::kMax})}));
  const nft::Table sources = vxlan::render_source_table({ip("192.0.2.1"), 4789}, {});
  write(sources);
  EXPECT_TRUE(*vxlan::has_table(space(), sources)) << "it has an anonymous set";
  write(vxlan::render_ingress_table(
      vxlan::elements_of(vxlan::IngressLead{nft::kTcp, 8080, 80, {ip("10.0.0.2")}})));
  write(vxlan::render_gate_table(vxlan::EgressHook::kMissing));
  const std::string saved = reload();
  for (const char* part :
       {"\"br-a\" . 172.18.0.0/16", "172.19.0.0/16 : 192.0.2.1", "172.18.0.2 . tcp . 80-90",
        "tcp . 80 : 172.18.0.2 . 81", "fd00::9 . udp . 80-90 : fd00::2", "elements = { 0x1001 }",
        "udp dport 4789 @th,96,24 != @vnis accept", "tcp . 8080 . 5300:0 : 10.0.0.2 . 80",
        "dnat ip6 to meta l4proto . th dport . meta priority map @lot6"}) {
    EXPECT_THAT(saved, HasSubstr(part));
  }
  // nft places some family matches differently, so the daemon rewrites a reloaded table once.
  EXPECT_EQ(*vxlan::replace_host_table(space(), busy_host()), written);
  EXPECT_EQ(*vxlan::list_host_table(space()), written);
  // What nft wrote is what release 0.1.0 left behind. The cleartext drop rules need no rewrite.
  EXPECT_TRUE(*vxlan::has_barrier(space(), 4789));
  EXPECT_TRUE(*vxlan::has_esp_table(space()));
}

TEST_F(Nft, ReloadsTheSpoofCheckOfAHostAndOfAnOverlay) {
  const vxlan::GuardMember member{"ve1", Mac({2, 0, 0, 0, 0, 7}), {ip("10.0.0.5"), ip("fd00::5")}};
  for (const auto& rules :
       {vxlan::GuardRules{.isolation = true}, vxlan::GuardRules{true, "vxlan0", 1000, 1500}}) {
    nft::Table table = vxlan::render_guard_table(rules);
    for (nft::Set& set : table.sets) {
      set.add_own(vxlan::guard_elements(rules, 9));
      set.add_own(vxlan::guard_elements(rules, 9, member));
    }
    write(table);
    EXPECT_TRUE(*vxlan::has_table(space(), table));
    EXPECT_THAT(reload(), HasSubstr("\"ve1\" . 02:00:00:00:00:07 . 10.0.0.5"));
  }
}

TEST_F(Nft, ReloadsTheTablesOfATask) {
  const std::vector<vxlan::IngressGate> gates = {{ip("10.0.1.2"), Mac({2, 0, 0, 0, 0, 7})}};
  write(vxlan::render_return_tables({"br0", ip("10.0.0.5"), ip("fd00::5")}, gates, true,
                                    vxlan::EgressHook::kMissing));
  write(vxlan::render_dns_table(5300));
  std::vector<vxlan::ElementChange> changes;
  vxlan::add_vip_changes({ip("10.0.0.2"), {}, 2, {{0, ip("10.0.0.7")}, {1, ip("10.0.0.8")}}},
                         changes);
  const Bytes vips = vxlan::encode_vip_batch(true, {{Family::kV4, 2}}, changes);
  ASSERT_TRUE(vxlan::NetfilterSocket::open(space())->commit(vips, vxlan::kVipTable).ok());
  const std::string saved = reload();
  for (const char* part : {"02:00:00:00:00:07 : 0x53000102", "02:00:00:00:00:07 : 258",
                           "timeout 3m", "10.0.0.2 . 1 : 10.0.0.8"}) {
    EXPECT_THAT(saved, HasSubstr(part));
  }
}

TEST_F(Nft, EveryChangeOfOurTableIsDetected) {
  for (const std::string change :
       {"delete table inet shoal", "add table inet shoal { flags dormant; }",
        "flush chain inet shoal led", "add chain inet shoal more",
        "add chain inet shoal closed { type filter hook input priority 0; policy drop; }",
        "chain inet shoal forward { policy drop; }", "insert rule inet shoal forward counter drop",
        "add rule inet shoal led meta mark 1 limit rate 1/second quota 1 bytes log",
        "delete element inet shoal bridges { \"br-a\" }",
        "add element inet shoal masquerade4 { 10.0.0.0/8 }", "flush map inet shoal source4",
        "add counter inet shoal mine", "add flowtable inet shoal f { hook ingress priority 0; }"}) {
    const std::string written = *vxlan::replace_host_table(space(), busy_host());
    ASSERT_EQ(*vxlan::list_host_table(space()), written);
    // The kernel may have been built without a feature.
    if (!try_sh("nsenter --net=" + lab_.path("e") + " nft '" + change + "'")) {
      EXPECT_THAT(change, ::testing::ContainsRegex("flowtable|quota"));
      continue;
    }
    EXPECT_NE(*vxlan::list_host_table(space()), written) << change;
    EXPECT_EQ(*vxlan::replace_host_table(space(), busy_host()), written) << change;
  }
}

TEST_F(Nft, NewerSetsAreIgnoredInOtherTablesAndRemovedFromOurs) {
  add_newer_set("other");
  const std::string written = *vxlan::replace_host_table(space(), busy_host());
  EXPECT_TRUE(vxlan::replace_barrier(space(), 4789, {Vni{4097}}).ok());
  EXPECT_TRUE(*vxlan::apply_dns_redirect(space(), 5300));
  add_newer_set("shoal-other");
  EXPECT_EQ(*vxlan::list_host_table(space()), written);
  EXPECT_TRUE(*vxlan::has_barrier(space(), 4789));
  EXPECT_FALSE(*vxlan::apply_dns_redirect(space(), 5300));

  add_newer_set(vxlan::kHostTable);
  add_newer_set(vxlan::kBarrierTable);
  EXPECT_NE(*vxlan::list_host_table(space()), written);
  EXPECT_FALSE(*vxlan::has_barrier(space(), 4789));
  EXPECT_EQ(*vxlan::replace_host_table(space(), busy_host()), written);
}

TEST_F(Nft, TheUsersTableIsRemovedOnlyIfUntouched) {
  const auto keep = [&](bool wanted) {
    EXPECT_TRUE(vxlan::keep_user_table(space(), wanted).ok());
    return has_user_table();
  };
  EXPECT_TRUE(keep(true));
  EXPECT_FALSE(keep(false));
  EXPECT_FALSE(keep(false));
  const char* const with_comment =
      "delete table inet shoal-user; add table inet shoal-user { comment \"mine\"; chain forward "
      "{ type filter hook forward priority -1; }; }";
  for (const std::string change :
       {"add rule inet shoal-user forward drop", "add chain inet shoal-user mine",
        "chain inet shoal-user forward { policy drop; }", "add counter inet shoal-user mine",
        with_comment}) {
    EXPECT_TRUE(keep(true));
    run_nft(change);
    const std::string users = run_nft("list table inet shoal-user");
    EXPECT_TRUE(keep(true) && keep(false)) << change;
    EXPECT_EQ(run_nft("list table inet shoal-user"), users);
    run_nft("delete table inet shoal-user");
  }
  EXPECT_TRUE(keep(true));
  add_newer_set(vxlan::kUserTable);
  EXPECT_TRUE(keep(true) && keep(false));
}

TEST_F(Nft, ALargeTableIsOneTransaction) {
  std::vector<vxlan::MapElement> elements;
  const std::vector<Ip> backends(10, ip("fd00::2"));
  for (uint16_t port = 1; port <= 10'000; ++port) {
    for (auto& each : vxlan::elements_of(vxlan::IngressLead{nft::kUdp, port, port, backends})) {
      elements.push_back(std::move(each));
    }
  }
  auto socket = vxlan::NetfilterSocket::open(space());
  const uint32_t before = *socket->generation();
  write(vxlan::render_ingress_table(elements));
  EXPECT_EQ(*socket->generation(), before + 1);
  EXPECT_EQ(socket->list(vxlan::kIngressTable, "size6")->size(), 10'000U);
}

TEST_F(Nft, ARefusedTransactionChangesNothingAndLeavesTheSocketUsable) {
  write(vxlan::render_barrier(4789, {}));
  nft::Table broken = vxlan::render_barrier(4790, {});
  broken.chains[0].rules.assign(5000, nft::Rule().jump("missing"));
  auto socket = vxlan::NetfilterSocket::open(space());
  const Status refused = socket->commit(nft::encode(nft::Transaction::replacing(broken)), "t");
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorClass::kNotFound) << refused.error().message;
  EXPECT_TRUE(
      socket->read_table(broken.id)->matches(nft::Listing::of(vxlan::render_barrier(4789, {}))));
}

}  // namespace
}  // namespace shoal::testing
