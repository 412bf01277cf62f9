#include "vxlan/filter/input_verdict.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "vxlan/filter/foreign_advice.h"

namespace shoal::vxlan {
namespace {

Ip verdict_ip(const char* text) { return *Ip::parse(text); }

PortSpan tcp_span(uint16_t first, uint16_t last, const char* address = "0.0.0.0") {
  return {kSampleTcp, verdict_ip(address), first, last};
}

// TCP ports from 1000 on are closed, except to 10.0.0.0/8. The interface wg0 is open.
InputVerdict sample_verdict() {
  const Ip last = verdict_ip("255.255.255.255");
  InputVerdict out;
  out.causes.push_back({"the policy", "ufw allow %:/tcp"});
  out.inlets = {{"eth0", verdict_ip("192.0.2.1")}, {"wg0", verdict_ip("10.9.0.1")}};
  out.closed["wg0"] = {};
  out.closed[""] = {{kSampleTcp, Ip(), last, 1000, 65535, Ip(), verdict_ip("9.255.255.255"), 0},
                    {kSampleTcp, Ip(), last, 1000, 65535, verdict_ip("11.0.0.0"), last, 0}};
  return out;
}

TEST(InputVerdicts, SpansMergeAndLosePortNumbers) {
  EXPECT_EQ(merged_spans({tcp_span(85, 90), tcp_span(80, 84), tcp_span(92, 65535)}),
            (PortSpans{tcp_span(80, 90), tcp_span(92, 65535)}));
  EXPECT_EQ(without_numbers({tcp_span(80, 90, "192.0.2.1")}, PortSpans{tcp_span(82, 83)}),
            (PortSpans{tcp_span(80, 81, "192.0.2.1"), tcp_span(84, 90, "192.0.2.1")}));
}

TEST(InputVerdicts, NamesTheClosedPartOfARangeWithItsCommand) {
  const auto closed = sample_verdict().closed_ports(
      {tcp_span(990, 1009), tcp_span(2000, 2000, "127.0.0.1"), tcp_span(3000, 3000, "10.9.0.1")},
      InputVerdict::Inlets::kMain);
  ASSERT_EQ(closed.size(), 1U);
  EXPECT_EQ(closed[0].name, "1000-1009/tcp");
  EXPECT_EQ(closed[0].remedy(), "to open 1000-1009/tcp, run `ufw allow 1000:1009/tcp`");
}

TEST(InputVerdicts, TellsClientsAndInterfacesApart) {
  const InputVerdict verdict = sample_verdict();
  const PortSpan port = tcp_span(5432, 5432, "192.0.2.1");
  EXPECT_TRUE(verdict.closed_to(verdict_ip("11.0.0.1"), "eth0", port).has_value());
  EXPECT_FALSE(verdict.closed_to(verdict_ip("10.0.0.1"), "eth0", port).has_value());
  EXPECT_FALSE(verdict.closed_to(verdict_ip("11.0.0.1"), "wg0", port).has_value());
  EXPECT_FALSE(verdict.refuses_everyone("eth0", port));
  EXPECT_FALSE(verdict.restricts(tcp_span(443, 443)));
}

TEST(InputVerdicts, RulesThatWereNeverReadCloseEverything) {
  const InputVerdict verdict = InputVerdict::closing_all({});
  EXPECT_TRUE(verdict.refuses_everyone("eth0", tcp_span(443, 443, "192.0.2.1")));
  EXPECT_TRUE(verdict.refuses_everyone("eth0", {kSampleSctp, verdict_ip("2001:db8::1"), 1, 1}));
}

TEST(InputVerdicts, ItsTextIsReadOnlyIfItIsWhole) {
  const std::string text = sample_verdict().str();
  EXPECT_TRUE(InputVerdict::parse(text) == sample_verdict());
  for (size_t size = 0; size + 1 < text.size(); ++size) {
    EXPECT_FALSE(InputVerdict::parse(text.substr(0, size)).has_value()) << size;
  }
}

TEST(InputVerdicts, TheCommandThatOpensAPortSuitsTheFirewall) {
  ForeignDrop base{.family = "ip", .table = "filter", .chain = "INPUT", .input = true};
  EXPECT_EQ(advise_on_ports(base, {"WALL", 3}, kSampleUdp, false),
            "iptables -I WALL 3 -p udp --dport %: -j ACCEPT");
  base.has_ufw = true;
  EXPECT_EQ(advise_on_ports(base, {}, kSampleTcp, false), "ufw allow %:/tcp");
  EXPECT_EQ(advise_on_ports(base, {"ufw-user-input", 1}, kSampleTcp, false),
            "ufw prepend allow %:/tcp && ufw allow %:/tcp");
  EXPECT_THAT(advise_on_ports(base, {}, kSampleSctp, false), ::testing::StartsWith("iptables -A"));
  const ForeignDrop own{.family = "inet", .table = "wall", .chain = "in", .input = true};
  EXPECT_EQ(advise_on_ports(own, {}, kSampleTcp, false),
            "nft add rule inet wall in tcp dport %- accept");
}

}  // namespace
}  // namespace shoal::vxlan
