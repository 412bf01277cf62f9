#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "diagnose/verdict/why/verdict.h"
#include "diagnose/why/arguments.h"
#include "diagnose/why/party.h"

namespace shoal::diagnose::why {
namespace {

using agent::Path;
using agent::ProbeResult;
using testing::ElementsAre;
using testing::HasSubstr;

std::string parsed(std::string_view text) {
  const Result<Destination> to = parse_destination(text);
  if (!to) return "invalid";
  return to->name + "|" + to->node + "|" + port_text(to->port, to->udp);
}

TEST(WhyArguments, ADestinationHasAnOptionalNodePortAndProtocol) {
  EXPECT_EQ(parsed("web"), "web||0/tcp");
  EXPECT_EQ(parsed("tasks.web:53/udp"), "tasks.web||53/udp");
  EXPECT_EQ(parsed("container/web@h2:80/tcp"), "web|h2|80/tcp");
  EXPECT_EQ(parsed("[FD00:0::1]:80"), "fd00::1||80/tcp");
  EXPECT_EQ(parsed("fd00::1:80"), "fd00::1:80||0/tcp");
  EXPECT_EQ(parsed("[fd00::1]"), "fd00::1||0/tcp");
  for (const char* text :
       {"", ":80", "web:", "web:0", "web:65536", "web:http", "web:80/sctp", "a b", "web:80:90",
        "http://web:80", "web@", "[web]:80", "0.0.0.0:80", "a\nb"}) {
    EXPECT_EQ(parsed(text), "invalid") << text;
  }
  EXPECT_FALSE(parse_source("web:80").ok());
  EXPECT_FALSE(parse_source("node/h1").ok());
}

TEST(WhyNames, OnlyPlausibleMistakesAreNear) {
  for (const char* tried : {"wbe", "we", "webb", "WEB"})
    EXPECT_TRUE(is_near(tried, "web")) << tried;
  for (const char* tried : {"web", "db", "nobody"}) EXPECT_FALSE(is_near(tried, "web")) << tried;
  EXPECT_TRUE(is_near("web", "shop_web"));
  EXPECT_EQ(shell_word("it's $HOME"), "'it'\\''s $HOME'");
}

TEST(WhyNetworks, TheRemedyJoinsANetworkThatTheDestinationCanJoin) {
  const Party client{.label = "container client",
                     .name = "client",
                     .node = "h1",
                     .networks = {{"1", "bridge", "bridge"}, {"2", "closed", "overlay", false}}};
  Party db{.label = "container db", .name = "db", .node = "h2"};
  db.networks = {{"1", "bridge", "bridge"}, {"3", "back", "overlay"}};
  EXPECT_EQ(shared_network(client, db), nullptr);
  EXPECT_EQ(no_shared_network(client, db).finding().remedy(),
            "Run `shoal network connect back client` on h1.");
  db.managed = true;
  EXPECT_THAT(no_shared_network(client, db).finding().remedy(),
              HasSubstr("--network-add closed db"));
}

TEST(WhyNetworks, TheRemedyMakesAnAliasResolve) {
  Party app{.name = "p_app", .managed = true, .networks = {{"1", "p_default", "overlay"}}};
  app.networks[0].aliases = {".project.p"};
  Party db{.name = "p_db", .managed = true, .networks = {{"2", "p_back", "overlay", false}}};
  db.networks[0].aliases = {"db"};
  const Finding finding = no_shared_network(app, db, "db").finding();
  EXPECT_THAT(finding.remedy(), HasSubstr("--network-add p_back p_app"));
  EXPECT_EQ(finding.compose_change(), "add `back` to its `networks`, and list `default` there too");
  app.managed = false;
  EXPECT_THAT(no_shared_network(app, db, "db").finding().remedy(),
              HasSubstr("--network-add 'name=p_default,alias=db' p_db"));
}

class WhyVerdict : public testing::Test {
 protected:
  WhyVerdict() {
    *leg_.trace.mutable_flow() = make_flow("10.0.0.3", 80, false);
    probes(ProbeResult::ANSWERED, ProbeResult::ANSWERED);
    arrival().set_listening(true);
    path(Path::HEALTHY);
  }

  agent::TraceTargetResponse& arrival() {
    return leg_.arrival ? *leg_.arrival : leg_.arrival.emplace();
  }
  void probes(ProbeResult::Outcome ping, ProbeResult::Outcome connect) {
    leg_.trace.mutable_ping()->set_outcome(ping);
    leg_.trace.mutable_full_size_ping()->set_outcome(ping);
    leg_.trace.mutable_connect()->set_outcome(connect);
  }
  void path(Path::State state, Path::Direction direction = Path::UNDETERMINED,
            const std::string& code = "path-broken") {
    agent::PathCheck& check = leg_.path.emplace();
    check.mutable_path()->set_port("4789/udp");
    check.mutable_path()->set_state(state);
    check.mutable_path()->set_direction(direction);
    check.mutable_path()->set_transport("vxlan");
    check.mutable_finding()->set_code(code);
    leg_.link = doctor::LinkReport{.open = {"7946/tcp"}};
  }
  // The overlay's probes have measured this loss.
  void lose(uint32_t percent) {
    path(Path::LOSSY, Path::UNDETERMINED, "packet-loss");
    leg_.path->mutable_path()->set_measured_probes(100);
    leg_.path->mutable_path()->set_lost_probes(percent);
  }
  static void count(ProbeResult* probe, uint32_t answered, uint32_t sent) {
    probe->set_outcome(answered == 0 ? ProbeResult::TIMED_OUT : ProbeResult::ANSWERED);
    probe->set_answered(answered);
    probe->set_sent(sent);
  }
  void leave_cluster() { leg_ = {.source_node = "h1", .trace = leg_.trace}; }
  void break_path() {
    probes(ProbeResult::TIMED_OUT, ProbeResult::TIMED_OUT);
    path(Path::BROKEN, Path::OUTBOUND);
  }
  static Hop fault(const std::string& name, const std::string& code) {
    return failed_hop(name, diagnose::make_finding(Finding::ERROR, WarningCode::received(code),
                                                   {.remedy = "fix " + name}));
  }
  std::string cause() const { return judge(leg_).cause().code(); }

  Leg leg_{
      .source_node = "h1", .target_node = "h2", .target = "task web.1", .crosses_underlay = true};
};

TEST_F(WhyVerdict, AWorkingConnectionOverrulesASuspectedRule) {
  *arrival().add_hops() = fault("host firewall", "firewall-drops-traffic");
  path(Path::BROKEN, Path::BOTH);
  const Report report = judge(leg_);
  EXPECT_FALSE(report.has_cause());
  for (const Hop& hop : report.hops()) EXPECT_EQ(hop.result(), Hop::PASSED) << hop.name();
  probes(ProbeResult::ANSWERED, ProbeResult::TIMED_OUT);
  EXPECT_EQ(cause(), "firewall-drops-traffic");
}

TEST_F(WhyVerdict, ABlockedPortHasItsDirectionAndTheFirewallsRemedy) {
  probes(ProbeResult::TIMED_OUT, ProbeResult::TIMED_OUT);
  path(Path::BROKEN, Path::INBOUND);
  *leg_.trace.add_hops() = fault("host firewall", "firewall-drops-traffic");
  *arrival().add_hops() = fault("listener", "nothing-listening");
  const Finding blocked = judge(leg_).cause();
  EXPECT_EQ(blocked.summary(), "4789/udp is blocked from h2 to h1.");
  EXPECT_THAT(blocked.nodes(), ElementsAre("h2", "h1"));
  EXPECT_EQ(blocked.remedy(), "fix host firewall");
}

TEST_F(WhyVerdict, ANodeThatAnswersNothingIsNotOneBlockedPort) {
  probes(ProbeResult::TIMED_OUT, ProbeResult::TIMED_OUT);
  path(Path::BROKEN, Path::BOTH);
  EXPECT_EQ(cause(), "port-blocked");
  leg_.node_silent = true;
  EXPECT_EQ(cause(), "path-broken");
}

TEST_F(WhyVerdict, BlockedGossipIsTheRootOfAMissingEntry) {
  probes(ProbeResult::TIMED_OUT, ProbeResult::TIMED_OUT);
  path(Path::BROKEN, Path::OUTBOUND);
  *arrival().add_hops() = fault("return fdb", "overlay-network");
  EXPECT_TRUE(lacks_peer_entry(leg_));
  EXPECT_EQ(cause(), "overlay-network");
  leg_.blocked_control_port = fault("gossip", "port-blocked").finding();
  EXPECT_EQ(judge(leg_).cause().remedy(), "fix gossip");
}

TEST_F(WhyVerdict, ABlackHoleFailsAlthoughASmallConnectionWorks) {
  path(Path::MTU_BLACK_HOLE, Path::BOTH, "mtu-black-hole");
  EXPECT_EQ(cause(), "") << "this workload's full-size packets pass";
  path(Path::HEALTHY);
  leg_.trace.mutable_full_size_ping()->set_outcome(ProbeResult::TIMED_OUT);
  EXPECT_EQ(cause(), "mtu-black-hole");
  leg_.trace.mutable_full_size_ping()->set_outcome(ProbeResult::TOO_BIG);
  EXPECT_EQ(cause(), "");
}

TEST_F(WhyVerdict, ACauseIsNamedOnlyIfTheEvidenceExcludesTheOthers) {
  const auto ping = [&](uint32_t answered, uint32_t sent) {
    count(leg_.trace.mutable_ping(), answered, sent);
  };
  const auto lose_large = [&](uint32_t sent) {
    count(leg_.trace.mutable_full_size_ping(), 0, sent);
  };
  const auto connect = [&](uint32_t answered, uint32_t sent) {
    count(leg_.trace.mutable_connect(), answered, sent);
  };
  const auto blame_link = [&](const char* code) {
    leg_.link->cause = fault("link", code).finding();
  };
  const struct {
    const char* name;
    std::function<void()> observe;
    const char* code;
  } cases[] = {
      {"loss", [&] { lose(36); }, "packet-loss"},
      {"slight loss", [&] { lose(2); }, ""},
      {"loss takes a few large pings",
       [&] {
         lose(36);
         lose_large(3);
       },
       "packet-loss"},
      {"loss takes a few connections",
       [&] {
         lose(36);
         connect(0, 3);
       },
       "packet-loss"},
      {"loss and a black hole",
       [&] {
         lose(36);
         lose_large(17);
       },
       "mtu-black-hole"},
      {"loss and no listener",
       [&] {
         lose(36);
         probes(ProbeResult::ANSWERED, ProbeResult::REFUSED);
         *arrival().add_hops() = fault("listener", "nothing-listening");
       },
       "nothing-listening"},
      {"one port fails", [&] { break_path(); }, "port-blocked"},
      {"no other port was tested",
       [&] {
         break_path();
         leg_.link.reset();
       },
       "path-broken"},
      {"the port is open",
       [&] {
         break_path();
         leg_.link->open.insert("4789/udp");
       },
       "path-broken"},
      {"NAT",
       [&] {
         break_path();
         leg_.path->mutable_path()->set_behind_nat(true);
       },
       "path-broken"},
      {"Shoal's own filter",
       [&] {
         break_path();
         blame_link("source-filter-drops");
       },
       "source-filter-drops"},
      {"a node that seems down has lost its address",
       [&] {
         break_path();
         leg_.if_silent = fault("node", "node-down");
         blame_link("address-conflict");
       },
       "address-conflict"},
      {"an outside host refuses",
       [&] {
         leave_cluster();
         probes(ProbeResult::ANSWERED, ProbeResult::REFUSED);
       },
       "connection-refused"},
      {"an outside host ignores large pings",
       [&] {
         leave_cluster();
         lose_large(17);
       },
       "large-pings-lost"},
      {"an outside host limits ICMP",
       [&] {
         leave_cluster();
         ping(5, 24);
         lose_large(17);
         connect(1, 1);
       },
       ""},
      {"loss on the way to an outside host",
       [&] {
         leave_cluster();
         ping(15, 24);
         connect(1, 9);
       },
       "packet-loss"},
  };
  const Leg healthy = leg_;
  for (const auto& each : cases) {
    leg_ = healthy;
    each.observe();
    EXPECT_EQ(cause(), each.code) << each.name;
  }
}

TEST_F(WhyVerdict, CorruptionNeedsEvidence) {
  probes(ProbeResult::ANSWERED, ProbeResult::TIMED_OUT);
  EXPECT_EQ(cause(), "connection-failed");
  leg_.checksum_errors = 2;
  EXPECT_EQ(cause(), "tcp-corrupted");
}

TEST_F(WhyVerdict, ARefusalMeansNoListenerUnlessOneWasSeen) {
  probes(ProbeResult::ANSWERED, ProbeResult::REFUSED);
  leg_.if_silent = fault("node", "node-down");
  EXPECT_EQ(cause(), "connection-failed");
  leg_.arrival.reset();
  EXPECT_EQ(cause(), "nothing-listening");
  probes(ProbeResult::TIMED_OUT, ProbeResult::TIMED_OUT);
  EXPECT_EQ(cause(), "node-down");
}

TEST_F(WhyVerdict, APingDoesNotProveAUdpListener) {
  leg_.trace.mutable_flow()->set_udp(true);
  probes(ProbeResult::ANSWERED, ProbeResult::NOT_SENT);
  EXPECT_EQ(cause(), "");
  *arrival().add_hops() = fault("listener", "nothing-listening");
  EXPECT_EQ(cause(), "nothing-listening");
}

TEST_F(WhyVerdict, OneBadBackendFailsTheService) {
  std::vector<Leg> legs(4, leg_);
  EXPECT_FALSE(judge_backends(legs).has_cause());
  probes(ProbeResult::ANSWERED, ProbeResult::REFUSED);
  *arrival().add_hops() = fault("listener", "listening-on-loopback");
  legs.push_back(leg_);
  const Finding finding = judge_backends(legs).cause();
  EXPECT_EQ(finding.code(), "listening-on-loopback");
  EXPECT_THAT(finding.evidence(), ElementsAre("1 of 5 examined backends fails."));
}

}  // namespace
}  // namespace shoal::diagnose::why
