#include <gtest/gtest.h>

#include <random>

#include "api/view/flow_view.h"
#include "diagnose/verdict/flows/combine.h"
#include "diagnose/verdict/flows/flow_book.h"
#include "diagnose/verdict/trace/policy_verdict.h"
#include "model/policy/match.h"

namespace shoal::diagnose::flows {
namespace {

using agent::Flow;
using agent::FlowPeer;
using manager::PolicyText;
using manager::ServiceId;
using namespace std::chrono_literals;
using Lines = std::vector<std::string>;

const End kDb{FlowPeer::SERVICE, "shop_db", "shop"};
const End kApi{FlowPeer::SERVICE, "shop_api", "shop"};
const End kWeb{FlowPeer::SERVICE, "shop_web", "shop"};
const End kMonitor{FlowPeer::SERVICE, "ops_monitor", "ops"};
const End kBackup{FlowPeer::CONTAINER, "backup"};

End address_end(const Ip& ip) {
  return {FlowPeer::ADDRESS, ip.str(), "", policy::is_internet(ip, {})};
}
End address_end(const char* text) { return address_end(*Ip::parse(text)); }

// A book whose only subject is kDb.
class Recording {
 public:
  explicit Recording(PolicyText text = {.audit = true}, FlowLimits limits = {}) : book(limits) {
    set_policy(std::move(text));
  }
  void set_policy(PolicyText text) {
    book.set_subjects({{kDb, {std::move(text), {Flow::IN, Flow::OUT, Flow::PUBLISHED}}}}, now);
  }
  void see(Direction direction, End peer, uint16_t port, Verdict verdict = Flow::ALLOWED,
           uint8_t protocol = kTcp) {
    now = now + 1s;
    const std::string endpoint = peer.name;
    book.add({kDb, direction, std::move(peer), protocol, port, verdict, 1, now, endpoint}, {});
  }
  diagnose::GetFlowsResponse ask(bool suggest, std::vector<NodeFlows> others = {}) const {
    diagnose::GetFlowsRequest request;
    request.set_suggest(suggest);
    others.push_back({"h1", book.list({})});
    return combine_flows(request, others);
  }
  Lines lines(const agent::ListFlowsRequest& request = {}) const {
    Lines out;
    const agent::ListFlowsResponse listed = book.list(request);
    for (const Flow& flow : listed.flows()) {
      out.push_back(cli::flow_peer_text(peer_of(flow)) + " " + cli::flow_port_text(flow) + " " +
                    std::to_string(flow.count()));
    }
    return out;
  }
  std::string label(const char* key) const { return ask(true).suggestions(0).labels().at(key); }
  Lines notes() const {
    const auto suggestion = ask(true).suggestions(0);
    return {suggestion.notes().begin(), suggestion.notes().end()};
  }

  FlowBook book;
  WallTime now = WallTime() + 1000h;
};

TEST(FlowRecords, CountersBecomeIncreases) {
  RecordCounters counters;
  const auto read = [&](uint64_t count) {
    const uint64_t increase = counters.increase("a", count);
    counters.finish_read();
    return increase;
  };
  EXPECT_EQ(read(3), 3U);
  EXPECT_EQ(read(3), 0U);
  EXPECT_EQ(read(5), 2U);
  EXPECT_EQ(read(1), 1U) << "the record was created again";
  counters.finish_read();
  EXPECT_EQ(read(1), 1U) << "the record had expired";
}

TEST(FlowRecords, FiltersMatchEitherEndAndStacks) {
  Recording recording;
  recording.see(Flow::IN, kMonitor, 9187);
  recording.see(Flow::IN, kMonitor, 9187);
  recording.see(Flow::IN, kBackup, 5432, Flow::WOULD_DENY);
  agent::ListFlowsRequest request;
  for (const char* name : {"ops", "ops_monitor"}) {
    request.set_name(name);
    EXPECT_EQ(recording.lines(request), Lines{"ops_monitor 9187/tcp 2"});
  }
  for (const char* name : {"backup", "container:backup"}) {
    request.set_name(name);
    EXPECT_EQ(recording.lines(request), Lines{"container:backup 5432/tcp 1"});
  }
  request.set_name("shop");
  EXPECT_EQ(recording.lines(request).size(), 2U);
  request.set_denied(true);
  EXPECT_EQ(recording.lines(request), Lines{"container:backup 5432/tcp 1"});
}

TEST(FlowRecords, AScanDisplacesOnlyDenialsAndIsReported) {
  Recording recording({.in = "api:5432"}, {.list = 10});
  recording.see(Flow::IN, kApi, 5432);
  EXPECT_TRUE(recording.ask(true).warnings().empty());
  for (uint16_t port = 1; port <= 100; ++port) recording.see(Flow::IN, kWeb, port, Flow::DENIED);
  EXPECT_EQ(recording.book.size(), 11U);
  EXPECT_EQ(recording.book.dropped(), 90U);
  EXPECT_EQ(recording.label(policy::kInLabel), "api:5432");
  EXPECT_TRUE(cli::suggestions_yaml(recording.ask(true))
                  .starts_with("# WARNING: h1 had no room for all flows of shop_db"));
}

TEST(FlowRecords, TheBookIsBoundedAndForgetsRemovedPolicies) {
  Recording recording({.audit = true}, {.flows = 5});
  for (uint16_t port = 1; port <= 20; ++port) recording.see(Flow::IN, kApi, port);
  EXPECT_EQ(recording.lines().front(), "shop_api 16/tcp 1");
  recording.book.set_subjects({}, recording.now);
  EXPECT_EQ(recording.book.size(), 5U);
  EXPECT_TRUE(recording.ask(true).suggestions().empty());
  recording.book.set_subjects({}, recording.now + 1h);
  EXPECT_TRUE(recording.book.empty());
  EXPECT_EQ(recording.book.size(), 0U);
  EXPECT_NE(recording.ask(false).notices(0).find("shoal.policy=audit"), std::string::npos);
}

TEST(FlowRecords, OnlyTheProbesAreIgnored) {
  Recording recording;
  agent::IgnoreProbesRequest probes;
  probes.set_duration_ms(1000);
  probes.add_endpoint_ids(kWeb.name);
  probes.add_tcp_ports(5432);
  recording.book.ignore_probes(probes, {});
  recording.see(Flow::IN, kWeb, 5432);
  recording.see(Flow::IN, kWeb, 0, Flow::ALLOWED, kIcmp);
  recording.see(Flow::IN, kWeb, 80);
  recording.see(Flow::IN, kApi, 5432);
  EXPECT_EQ(recording.lines(), (Lines{"shop_web 80/tcp 1", "shop_api 5432/tcp 1"}));
  probes.set_duration_ms(0);
  recording.book.ignore_probes(probes, {});
  recording.book.add({kDb, Flow::IN, kWeb, kTcp, 5432, Flow::ALLOWED, 1, {}, kWeb.name, true, true},
                     {});
  EXPECT_EQ(recording.book.size(), 2U) << "the server has not closed the probe's socket yet";
  recording.see(Flow::IN, kWeb, 5432);
  EXPECT_EQ(recording.book.size(), 3U);
}

TEST(FlowRecords, ARestoredBookCountsNothingTwice) {
  Recording before;
  before.see(Flow::IN, kApi, 5432);
  before.see(Flow::OUT, address_end("192.0.2.1"), 53, Flow::DENIED, kUdp);
  FlowBook book;
  book.restore(before.book.list({}), before.now, false);
  book.set_subjects({{kDb, {{.audit = true}, {}}}}, before.now);
  book.add({kDb, Flow::IN, kApi, kTcp, 5432, Flow::ALLOWED, 1, {}, "", true}, {});
  EXPECT_EQ(book.list({}).flows(0).count(), 1U);
  EXPECT_EQ(book.list({}).DebugString(), before.book.list({}).DebugString());
}

TEST(FlowRecords, NodesAreAddedUpAndSilentOnesAreNamed) {
  Recording recording;
  recording.see(Flow::IN, kApi, 5432);
  const auto all = recording.ask(
      false, {{"h2", recording.book.list({})}, {"h3", deadline_exceeded("no answer in time")}});
  ASSERT_EQ(all.flows_size(), 1);
  EXPECT_EQ(all.flows(0).count(), 2U);
  EXPECT_EQ(all.flows(0).nodes_size(), 2);
  ASSERT_EQ(all.warnings_size(), 1);
  EXPECT_EQ(all.warnings(0), "The flows of h3 are missing: no answer in time.");
  EXPECT_EQ(cli::flows_document(all, false).find("Complete")->text(), "false");
}

TEST(FlowSuggestions, AreAStackFile) {
  Recording recording;
  for (const End& client : {kApi, kDb, kBackup, kMonitor}) recording.see(Flow::IN, client, 5432);
  recording.see(Flow::IN, kApi, 5433);
  recording.see(Flow::IN, kWeb, 0, Flow::ALLOWED, kIcmp);
  for (uint32_t i = 1; i <= 500; ++i)
    recording.see(Flow::OUT, address_end(Ip::v4(0xcb000000 + i)), 443);
  recording.see(Flow::OUT, address_end("10.1.1.1"), 123, Flow::ALLOWED, kUdp);
  EXPECT_LT(recording.book.size(), 50U);
  EXPECT_EQ(cli::suggestions_yaml(recording.ask(true)), R"(# Stack shop
version: "3.8"
services:
  # Not allowed, because a rule for ICMP alone would open all ports: from shop_web on icmp.
  db:
    deploy:
      labels:
        shoal.allow.in: "api:5432-5433, ops_monitor:5432, self:5432, container:backup:5432"
        shoal.allow.out: "internet:443, 10.1.1.1:123/udp"
        shoal.allow.published: "none"
        shoal.policy: "enforce"
)");
}

TEST(FlowSuggestions, NeverWidenAnEnforcedPolicy) {
  Recording recording;
  recording.see(Flow::IN, kApi, 5432);
  recording.see(Flow::IN, kWeb, 5432);
  recording.set_policy({.in = "api, ops_*", .out = "203.0.113.0/24:443, 192.0.2.1"});
  recording.see(Flow::IN, kApi, 0, Flow::ALLOWED, kIcmp);
  recording.see(Flow::IN, kBackup, 22, Flow::DENIED);
  for (uint32_t i = 1; i <= 99; ++i)
    recording.see(Flow::OUT, address_end(Ip::v4(0xcb007100 + i)), 443);
  EXPECT_EQ(recording.label(policy::kInLabel), "api:5432");
  EXPECT_EQ(recording.label(policy::kOutLabel).find("internet"), std::string::npos);
  EXPECT_TRUE(recording.label(policy::kOutLabel).starts_with("203.0.113.0/24:443"));
  EXPECT_FALSE(recording.ask(true).suggestions(0).labels().contains(policy::kPublishedLabel));
  EXPECT_EQ(recording.notes(), Lines{"Not allowed, because the enforced policy denied it: from "
                                     "container:backup on 22/tcp, from shop_web on 5432/tcp."});
}

TEST(FlowSuggestions, SayWhatTheyAllowOrCannotName) {
  Recording recording;
  recording.see(Flow::IN, kApi, 80, Flow::DENIED);
  recording.see(Flow::IN, kApi, 80, Flow::WOULD_DENY);
  recording.see(Flow::IN, {FlowPeer::SERVICE, "api"}, 81);
  recording.see(Flow::IN, {FlowPeer::CONTAINER, "a, *"}, 82);
  EXPECT_EQ(recording.label(policy::kInLabel), "api:80");
  EXPECT_EQ(recording.notes(),
            (Lines{"Allowed, although a policy has denied it: from shop_api on 80/tcp.",
                   "Not allowed, because no rule can name the client: from api on 81/tcp, from "
                   "container:a, * on 82/tcp."}));
}

TEST(FlowSuggestions, NamesStayText) {
  diagnose::GetFlowsResponse response;
  for (const char* key : {"no", "007", "a\"\n\x1b: b"}) {
    diagnose::PolicySuggestion& suggestion = *response.add_suggestions();
    *suggestion.mutable_subject() = End{FlowPeer::SERVICE, key, "x\ny: 1\xe2\x80\xa8"}.message();
    suggestion.set_key(key);
  }
  const std::string yaml = cli::suggestions_yaml(response);
  for (const char* line : {"# Stack x\\ny: 1\\u2028\n", "  \"no\":\n", "  \"007\":\n",
                           "  \"a\\\"\\n\\u001b: b\":\n"}) {
    EXPECT_NE(yaml.find(line), std::string::npos) << line << " in " << yaml;
  }
}

TEST(FlowSuggestions, ParseAndAllowEveryFlowThatWasSeen) {
  const std::vector<End> clients = {kDb,
                                    kApi,
                                    kWeb,
                                    kMonitor,
                                    kBackup,
                                    {FlowPeer::SERVICE, "shop_none", "shop"},
                                    {FlowPeer::SERVICE, "shop_self", "shop"},
                                    {FlowPeer::SERVICE, "plain"}};
  policy::ServiceIndex services;
  for (const End& each : clients) {
    if (each != kBackup) services.add(ServiceId(each.name), each.name, each.stack);
  }
  for (uint32_t seed = 0; seed < 60; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const auto below = [&](size_t limit) { return static_cast<uint32_t>(random() % limit); };
    Recording recording({.audit = true}, {.addresses = 1 + below(8)});
    const uint32_t ports = 1 + below(seed % 2 == 0 ? 3 : 90);
    std::vector<std::tuple<Direction, End, Ip, policy::Target>> seen;
    for (uint32_t left = below(400); left > 0; --left) {
      const Ip base = *Ip::parse(
          std::array{"10.0.0.0", "192.168.0.0", "198.51.0.0", "2001:db8::", "fd00::"}.at(below(5)));
      const Ip ip = base.plus(below(seed % 3 == 0 ? 3 : 60'000));
      const auto direction = static_cast<Direction>(below(3));
      const End peer = direction == Flow::IN ? clients[below(clients.size())] : address_end(ip);
      const uint8_t common = below(3) == 0 ? kUdp : kTcp;
      const policy::Target target{below(300) == 0 ? uint8_t{132} : common,
                                  static_cast<uint16_t>(1 + below(ports))};
      recording.see(direction, peer, target.port, below(2) == 0 ? Flow::ALLOWED : Flow::WOULD_DENY,
                    target.protocol);
      seen.emplace_back(direction, peer, ip, target);
    }
    const auto labels = recording.ask(true).suggestions(0).labels();
    const auto in = policy::parse_in_rules(labels.at(policy::kInLabel));
    const auto out = policy::parse_out_rules(labels.at(policy::kOutLabel));
    const auto published = policy::parse_published_rules(labels.at(policy::kPublishedLabel));
    ASSERT_TRUE(in && out && published);
    for (const auto& [direction, peer, ip, target] : seen) {
      const policy::Peer client{ServiceId(peer == kBackup ? "" : peer.name), peer.name};
      ASSERT_TRUE(direction == Flow::IN
                      ? policy::find_rule(*in, services, ServiceId(kDb.name), client, target) !=
                            nullptr
                      : policy::find_rule(direction == Flow::OUT ? *out : *published, ip, target) !=
                            nullptr)
          << direction << " " << peer.name << " " << target.port;
    }
  }
}

TEST(PolicyHop, NamesTheLabelAndTheCommand) {
  const PolicyParty db{ServiceId("1"), "shop_db", "shop"};
  const PolicyParty web{ServiceId("2"), "shop_web", "shop"};
  policy::ServiceIndex services;
  for (const auto& each : {db, web}) services.add(each.service, each.name, each.stack);
  policy::Policy rules =
      *policy::parse_policy({.in = "web:80", .out = "none", .published = "192.0.2.0/24:8080"});
  const auto inbound = [&](uint16_t port) {
    return judge_inbound_policy(db, rules, services, web, {kTcp, port});
  };
  EXPECT_EQ(inbound(80).result(), diagnose::Hop::PASSED);
  EXPECT_EQ(judge_inbound_policy(db, rules, services, web, {kIcmp, 0}).result(),
            diagnose::Hop::PASSED);
  EXPECT_EQ(inbound(81).finding().code(), "policy-denied");
  EXPECT_EQ(inbound(81).finding().remedy(),
            "if the connection should be allowed, run `shoal service update --label-add "
            "'shoal.allow.in=web:80, web:81' shop_db`, and make the same change in the stack file");
  EXPECT_EQ(judge_outbound_policy({.name = "c"}, rules, *Ip::parse("2001:db8::1"), {kUdp, 53}, {})
                .finding()
                .remedy(),
            "if the connection should be allowed, recreate the container with `--label "
            "'shoal.allow.out=[2001:db8::1]:53/udp'`");
  const auto published = [&](const std::optional<Ip>& client, uint16_t port) {
    return judge_published_policy(db, rules, client, {kTcp, port}).result();
  };
  EXPECT_EQ(published(*Ip::parse("192.0.2.9"), 8080), diagnose::Hop::PASSED);
  EXPECT_EQ(published(*Ip::parse("192.0.3.9"), 8080), diagnose::Hop::FAILED);
  EXPECT_EQ(published(std::nullopt, 8080), diagnose::Hop::SKIPPED);
  EXPECT_EQ(published(std::nullopt, 8081), diagnose::Hop::FAILED);
  rules.audit = true;
  EXPECT_EQ(inbound(81).result(), diagnose::Hop::PASSED);
  EXPECT_NE(inbound(81).detail().find("would deny"), std::string::npos);
}

}  // namespace
}  // namespace shoal::diagnose::flows
