#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>

#include "diagnose/verdict/trace/listener_verdict.h"
#include "diagnose/verdict/trace/name_verdict.h"
#include "diagnose/verdict/trace/overlay_hops.h"
#include "diagnose/verdict/trace/path_hops.h"

namespace shoal::diagnose {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Ip ip(const char* text) { return *Ip::parse(text); }

std::string verdict(const Hop& hop) {
  if (hop.result() == Hop::FAILED) return hop.finding().code();
  return hop.result() == Hop::PASSED ? "passed" : "skipped";
}

agent::ListeningSocket listener(const char* address, bool dual_stack = false) {
  agent::ListeningSocket out;
  out.set_address(address);
  out.set_port(80);
  out.set_dual_stack(dual_stack);
  return out;
}

TEST(Listeners, AFlowNeedsItsPortProtocolFamilyAndAddress) {
  const auto judge = [](const std::vector<agent::ListeningSocket>& sockets, const char* to) {
    return verdict(judge_listeners(sockets, *HostPort::parse(to), false, "web"));
  };
  EXPECT_EQ(judge({listener("0.0.0.0")}, "10.0.0.2:80"), "passed");
  EXPECT_EQ(judge({listener("::", true)}, "10.0.0.2:80"), "passed");
  EXPECT_EQ(judge({listener("127.0.0.1"), listener("10.0.0.2")}, "10.0.0.2:80"), "passed");
  EXPECT_EQ(judge({listener("0.0.0.0")}, "10.0.0.2:81"), "nothing-listening");
  EXPECT_EQ(judge({listener("::")}, "10.0.0.2:80"), "nothing-listening");
  EXPECT_EQ(judge({listener("0.0.0.0")}, "[fd00::2]:80"), "nothing-listening");
  EXPECT_EQ(judge({listener("127.0.0.1"), listener("10.0.1.2")}, "10.0.0.2:80"),
            "nothing-listening");
  EXPECT_EQ(judge({listener("127.0.0.1"), listener("::1")}, "10.0.0.2:80"),
            "listening-on-loopback");
  agent::ListeningSocket socket = listener("0.0.0.0");
  socket.set_queued(1);
  EXPECT_EQ(judge({socket}, "10.0.0.2:80"), "accept-queue-full");
  EXPECT_EQ(judge({socket, listener("0.0.0.0")}, "10.0.0.2:80"), "passed");
  socket.set_udp(true);
  EXPECT_EQ(judge({socket}, "10.0.0.2:80"), "nothing-listening");
}

class OverlayTrace : public testing::Test {
 protected:
  OverlayTrace() {
    const vxlan::PortConfig port{"br0"};
    state_.links = {
        {.name = "br0", .running = true},
        {.name = "vxlan0", .vxlan = vxlan::VxlanConfig{}, .port = port, .running = true},
        {.name = vxlan::port_name(own_.id), .port = port, .running = true}};
    state_.neighs = {{"vxlan0", ip("10.0.0.3"), mac_}};
    state_.fdb = {{"vxlan0", mac_, ip("192.0.2.2")}, {vxlan::port_name(own_.id), own_.mac}};
    subject_.owners = {{own_.network, "net", ip("10.0.0.3"), "db", mac_, {}, ip("192.0.2.2")}};
    subject_.nodes = {{ip("192.0.2.2"), "h2"}};
  }

  // Returns the last hop's name, verdict and evidence.
  std::string last(const char* address = "10.0.0.3") const {
    const Hop hop = follow_overlay(subject_, own_, state_, ip(address)).hops.back();
    return hop.name() + " " + verdict(hop) + ": " +
           (hop.has_finding() ? hop.finding().evidence(0) : hop.detail());
  }

  const Mac mac_ = *Mac::parse("02:00:00:00:00:01");
  TracedEndpoint own_{.id = EndpointId("aaaaaaaaaaaaaaaaaaaaaaaaa"),
                      .driver = "overlay",
                      .mac = *Mac::parse("02:00:00:00:00:02")};
  TraceSubject subject_;
  vxlan::NamespaceState state_;
};

TEST_F(OverlayTrace, NamesTheNodeBehindAnAddress) {
  EXPECT_THAT(last(), HasSubstr("goes to h2 (192.0.2.2)"));
  EXPECT_THAT(last("10.0.0.4"), HasSubstr("neighbor unknown-address"));
}

TEST_F(OverlayTrace, NamesTheFirstDamagedEntry) {
  state_.fdb[0].vtep = ip("192.0.2.9");
  EXPECT_THAT(last(), HasSubstr("to 192.0.2.9 instead of h2"));
  state_.fdb.erase(state_.fdb.begin());
  EXPECT_THAT(last(), HasSubstr("fdb kernel-state-wrong: the VXLAN device has no entry"));
  state_.fdb.push_back({"other", mac_});
  EXPECT_THAT(last(), HasSubstr("to other instead of vxlan0"));
  state_.links[1].running = false;
  EXPECT_THAT(last(), HasSubstr("vxlan0 is down"));
  state_.neighs[0].mac = own_.mac;
  EXPECT_THAT(last(), HasSubstr("neighbor kernel-state-wrong: the entry has"));
  state_.neighs.clear();
  EXPECT_THAT(last(), HasSubstr("neighbor kernel-state-wrong: gossip announced"));
}

TEST_F(OverlayTrace, TheTunnelNeedsAnEntryOfTheBridge) {
  own_.encryption = "tunnel";
  state_.links[1].name = "tunnel0";
  EXPECT_THAT(last(), HasSubstr("the bridge has no FDB entry"));
  state_.fdb = {{"tunnel0", mac_}};
  EXPECT_THAT(last(), HasSubstr("into the tunnel to h2"));
}

TEST_F(OverlayTrace, AnEndpointNeedsItsPortAndItsEntry) {
  const auto judge = [&] { return verdict(judge_bridge_port(subject_, own_, state_)); };
  EXPECT_EQ(judge(), "passed");
  state_.links[0].up = false;
  EXPECT_EQ(judge(), "kernel-state-wrong");
  state_.links[0].up = true;
  state_.fdb.pop_back();
  EXPECT_EQ(judge(), "kernel-state-wrong");
  own_.driver = "bridge";
  EXPECT_EQ(judge(), "passed");
}

TEST(NameFiles, AreReadAsTheCLibraryReadsThem) {
  const std::string conf = "# nameserver 1.1.1.1\nnameserver 192.0.2.1\nsearch a\nsearch b c\n";
  EXPECT_THAT(plan_lookups(conf, "db").servers, ElementsAre(ZonedIp(ip("192.0.2.1"))));
  EXPECT_THAT(plan_lookups(conf, "db").names, ElementsAre("db.b", "db.c", "db"));
  EXPECT_THAT(plan_lookups(conf + "options ndots:0", "db").names,
              ElementsAre("db", "db.b", "db.c"));
  EXPECT_THAT(plan_lookups(conf, "db.").names, ElementsAre("db."));
  EXPECT_THAT(find_in_hosts("10.0.0.1 a DB # b\n::1 db\nbad db", "db"),
              ElementsAre(ip("10.0.0.1"), ip("::1")));
  EXPECT_TRUE(find_in_hosts("10.0.0.1 a # b", "b").empty());
}

TEST(NameVerdict, TellsUnknownNamesFromDeadServers) {
  using enum DnsReply::Kind;
  const DnsReply silent;
  const DnsReply empty{kAnswered, 0};
  const DnsReply servfail{kAnswered, 2};
  const DnsReply nxdomain{kAnswered, 3};
  const DnsReply refused{kAnswered, 5};
  const TraceSubject subject{.endpoints = {{.network_name = "front"}}};
  NameEvidence evidence{.has_resolver = true, .uses_resolver = true, .resolver = refused};
  const auto judge = [&](const char* name, const DnsReply& reply, const DnsReply& upstream,
                         const DnsReply& root) {
    evidence.name = name;
    evidence.lookups = {{name, embedded_resolver(), reply}};
    evidence.upstreams = {{ip("192.0.2.1"), upstream, root}};
    return verdict(judge_name(subject, evidence).hop());
  };
  EXPECT_EQ(judge("a.example", {kAnswered, 0, {ip("192.0.2.7")}}, silent, silent), "passed");
  EXPECT_EQ(judge("a.example", nxdomain, silent, silent), "unknown-name");
  EXPECT_EQ(judge("a.example", silent, silent, silent), "dns-upstream-dead");
  EXPECT_EQ(judge("a.example", servfail, refused, empty), "dns-upstream-dead");
  EXPECT_EQ(judge("a.example", servfail, servfail, servfail), "dns-upstream-dead");
  EXPECT_EQ(judge("a.example", servfail, servfail, empty), "unknown-name");
  EXPECT_EQ(judge("a.example", silent, silent, empty), "skipped");
  EXPECT_EQ(judge("a.example", servfail, empty, empty), "skipped");
  evidence.shared_resolver = true;
  EXPECT_EQ(judge("a.example", servfail, empty, empty), "unknown-name");
  evidence.shared_resolver = false;
  for (const char* name : {"db", "tasks.db", "db.Front"}) {
    EXPECT_EQ(judge(name, silent, silent, silent), "unknown-name") << name;
  }
  evidence.forwards = false;
  EXPECT_EQ(judge("a.example", servfail, silent, silent), "unknown-name");
  evidence.resolver = {kError, ECONNREFUSED};
  EXPECT_EQ(judge("db", evidence.resolver, silent, silent), "kernel-state-wrong");
  evidence.resolver = {kError, EPERM};
  EXPECT_EQ(judge("db", evidence.resolver, silent, silent), "firewall-drops-traffic");
}

TEST(NameVerdict, OnlyTheDefaultBridgeIsMeantToBypassTheResolver) {
  const auto summary = [](const char* network) {
    const TraceSubject subject{.endpoints = {{.network_name = network}}};
    return judge_name(subject, {.name = "db", .has_resolver = true}).hop().finding().summary();
  };
  EXPECT_THAT(summary("front"), HasSubstr("does not use Shoal's resolver"));
  EXPECT_THAT(summary("bridge"), HasSubstr("has no address"));
}

TEST(Probes, APingDoesNotOverruleARuleForAPort) {
  agent::DestinationTrace trace;
  trace.mutable_flow()->set_port(80);
  for (const char* name : {"fdb", "host firewall"}) {
    *trace.add_hops() = TraceSubject().damaged(name, "summary", "evidence");
  }
  trace.mutable_ping()->set_outcome(agent::ProbeResult::ANSWERED);
  overrule_by_probes(trace);
  EXPECT_EQ(trace.hops(0).result(), Hop::SKIPPED);
  EXPECT_EQ(trace.hops(1).result(), Hop::FAILED);
  trace.mutable_connect()->set_outcome(agent::ProbeResult::ANSWERED);
  overrule_by_probes(trace);
  EXPECT_EQ(trace.hops(1).result(), Hop::SKIPPED);
}

}  // namespace
}  // namespace shoal::diagnose
