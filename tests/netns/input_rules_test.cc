// What Shoal concludes from real rules of nftables, iptables-nft and iptables-legacy.
#include <string>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "tests/netns/lab.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/firewall_table.h"
#include "vxlan/filter/foreign_check.h"

namespace shoal::testing {
namespace {

class InputRules : public ::testing::Test {
 protected:
  void load_rules(const std::string& script) {
    const std::string file = lab_.path("h1") + ".sh";
    ASSERT_TRUE(write_file_atomic(file, script).ok());
    lab_.in("h1", "sh -e " + file);
    ASSERT_TRUE(remove_file(file).ok());
    const Status read = vxlan::run_in_namespace(lab_.space("h1"), [&]() -> Status {
      const std::vector<vxlan::HostInlet> inlets = SHOAL_TRY(vxlan::find_inlets({}));
      verdict_ = SHOAL_TRY(vxlan::read_input_verdict(inlets));
      return ok_status();
    });
    ASSERT_TRUE(read.ok()) << read.error().message;
  }

  // Returns the ports from 1 to 20 that are open.
  std::string open_ports(const std::string& client = "203.0.113.9",
                         const std::string& link = "eth0", uint8_t protocol = vxlan::kSampleTcp) {
    const Ip host = ip(client.contains(':') ? "fd90::11" : "192.168.90.11");
    std::string out;
    for (uint16_t port = 1; port <= 20; ++port) {
      if (verdict_.closed_to(ip(client), link, {protocol, host, port, port})) continue;
      out += format("{}{}", out.empty() ? "" : " ", port);
    }
    return out;
  }

  Lab lab_{1};
  vxlan::InputVerdict verdict_;
};

TEST_F(InputRules, OfNftables) {
  load_rules(R"(nft 'table inet wall {
    set banned { type ipv4_addr; elements = { 203.0.113.9, 198.51.100.83 }; }
    set knocked { type ipv4_addr; flags dynamic, timeout; timeout 1m; }
    chain early { type filter hook prerouting priority mangle;
      fib saddr . iif oif missing drop; ip frag-off & 0x1fff != 0 drop
      tcp dport 9 meta mark set 7; tcp dport 10 ct mark set 5; }
    chain in { type filter hook input priority 0; policy drop;
      ct state vmap { established : accept, invalid : drop }; iif lo accept
      ip saddr @banned drop; meta mark 7 drop; ct mark 5 accept
      tcp dport { 1, 3-4, 9 } accept; udp dport 2 accept
      ip saddr 10.1.0.0/20 tcp dport 5 accept; ip6 saddr 2001:db8:1::/48 tcp dport 5 accept
      ip saddr 10.0.0.0/8 tcp dport 6 drop; tcp dport 6 limit rate 10/second accept
      tcp dport 7 ip saddr @knocked accept; iifname eth0 tcp dport 8 accept
      ip daddr 192.0.2.1 tcp dport 11 accept; ip saddr . tcp dport { 10.1.0.1 . 12 } accept
      tcp dport 13 ether saddr != 02:00:00:00:00:01 drop; tcp dport 13 accept
      tcp dport 14 ct count over 9 reject; fib daddr type local tcp dport vmap { 14 : accept }; }
  }')");
  EXPECT_EQ(open_ports(), "1 3 4 6 8 10 14");
  EXPECT_EQ(open_ports("10.1.0.1"), "1 3 4 5 8 10 12 14");
  EXPECT_EQ(open_ports("10.1.16.0", "eth9"), "1 3 4 10 14");
  EXPECT_EQ(open_ports("2001:db8:1::1"), "1 3 4 5 6 8 10 14");
  EXPECT_EQ(open_ports("2001:db8:2::1", "eth0", vxlan::kSampleUdp), "2");

  const vxlan::PortSpans ports = {{vxlan::kSampleTcp, Ip(), 1, 20},
                                  {vxlan::kSampleUdp, ip("fd90::11"), 7, 7}};
  const auto table = vxlan::render_firewall_table(verdict_, ports, {{"shoal0"}, {}});
  const auto written =
      vxlan::run_rules(lab_.space("h1"), vxlan::nft::Transaction::replacing(table), {});
  ASSERT_TRUE(written.ok()) << written.error().message;
  // An administrator may save the whole ruleset, and load it at the next boot.
  lab_.in("h1", "sh -c 'nft list table inet shoal-firewall | unshare -n nft -f -'");
}

TEST_F(InputRules, OfIptables) {
  for (const std::string_view program : {"iptables-nft", "iptables-legacy"}) {
    SCOPED_TRACE(program);
    load_rules(format("nft flush ruleset; i={}", program) + R"(
      $i -P INPUT DROP; $i -N LOCAL; $i -A INPUT -i lo -j ACCEPT
      $i -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
      $i -A LOCAL -m addrtype --dst-type LOCAL -j RETURN; $i -A LOCAL -j DROP; $i -A INPUT -j LOCAL
      $i -A INPUT -s 203.0.113.9 -j REJECT
      $i -t mangle -A PREROUTING -p tcp --dport 9 -j MARK --set-mark 0x10/0xf0
      $i -A INPUT -m mark --mark 0x10/0xf0 -j DROP
      $i -A INPUT -p tcp -m multiport --dports 1,3:4,9 -j ACCEPT
      $i -A INPUT -p udp --dport 2 -j ACCEPT; $i -A INPUT -s 10.1.0.0/20 -p tcp --dport 5 -j ACCEPT
      $i -A INPUT -s 10.0.0.0/8 -p tcp --dport 6 -j DROP
      $i -A INPUT -p tcp --syn --dport 6 -m limit --limit 10/second -j ACCEPT
      $i -A INPUT ! -s 10.1.0.1 -p tcp --dport 7 -j DROP; $i -A INPUT -p tcp --dport 7 -j ACCEPT
      $i -A INPUT -i eth0 -p tcp --dport 8 -j ACCEPT
      $i -A INPUT -p tcp --dport 10 -m recent --update --seconds 9 --hitcount 6 -j DROP
      $i -A INPUT -p tcp --dport 10 -j ACCEPT
    )");
    EXPECT_EQ(open_ports(), "1 3 4 6 8 10");
    EXPECT_EQ(open_ports("10.1.0.1"), "1 3 4 5 7 8 10");
    EXPECT_EQ(open_ports("10.1.16.0", "eth9"), "1 3 4 10");
    EXPECT_EQ(open_ports("10.1.0.1", "eth0", vxlan::kSampleUdp), "2");
    EXPECT_FALSE(verdict_.restricts({vxlan::kSampleTcp, ip("::"), 1, 65535}));
  }
}

TEST_F(InputRules, ThousandsOfBansCloseNoPort) {
  std::string rules = "nft -f - <<END\ntable ip f { chain in { type filter hook input priority 0\n";
  for (int i = 0; i < 2000; ++i) {
    rules +=
        format("ip saddr 198.18.{0}.{1} drop; ip saddr 10.{0}.{1}.0/25 drop\n", i / 250, i % 250);
  }
  load_rules(rules + "tcp dport 3-65535 drop; }; }\nEND\n");
  EXPECT_EQ(open_ports(), "1 2");
}

}  // namespace
}  // namespace shoal::testing
