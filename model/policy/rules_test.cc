#include "model/policy/rules.h"

#include <gmock/gmock.h>

#include "model/policy/match.h"

namespace shoal::policy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

template <typename Rules>
std::string shown(const Result<Rules>& rules) {
  return rules ? to_string(*rules) : "error: " + rules.error().message;
}

TEST(PolicyRulesTest, PrintsWhatItParses) {
  EXPECT_EQ(shown(parse_in_rules(" api:5432/tcp,self ,\n mon_*:1-9/udp, container:a.b:80,*\n")),
            "api:5432, self, mon_*:1-9/udp, container:a.b:80, *");
  EXPECT_EQ(shown(parse_in_rules(" none ")), "none");
  EXPECT_THAT(*parse_in_rules("self:80,container:self"),
              ElementsAre(PeerRule{PeerKind::kSelf, "", Ports{{80, 80}}},
                          PeerRule{PeerKind::kContainer, "self", {}}));
  EXPECT_EQ(shown(parse_out_rules("192.0.2.1/32:53/udp, 192.0.2.0/24, internet:443, internet")),
            "192.0.2.1:53/udp, 192.0.2.0/24, internet:443, internet");
  EXPECT_EQ(shown(parse_published_rules("[fd00::1]:80, [fd00::/8]:1-2, [fd00::]/8:53/udp, ::/0, "
                                        "fd00::/8:53/udp")),
            "[fd00::1]:80, [fd00::/8]:1-2, [fd00::/8]:53/udp, [::/0], [fd00::/8]:53/udp");
}

TEST(PolicyRulesTest, NamesTheRuleAndTheReason) {
  for (const auto& [text, reason] : std::map<std::string, std::string>{
           {"", "the list is empty"},
           {"api,", "a comma without a rule"},
           {"api db", "commas separate rules"},
           {"api, none", "none must be the whole list"},
           {"db, api:0", "rule \"api:0\": the port \"0\" must be a number"},
           {"api:65536", "from 1 to 65535"},
           {"api:9-1", "from 1 to 65535"},
           {"api:", "from 1 to 65535"},
           {"api:80:80", "from 1 to 65535"},
           {"api:80/sctp", "must be tcp or udp"},
           {"api/udp", "needs a peer and a port"},
           {"10.0.0.0/8", "not an address"},
           {"[fd00::1]", "not an address"},
           {":80", "expected a service name"},
           {"container:", "expected a service name"},
           {"a?", "expected a service name"}}) {
    EXPECT_THAT(shown(parse_in_rules(text)), HasSubstr(reason)) << text;
  }
  for (const auto& [text, reason] : std::map<std::string, std::string>{
           {"example.com:443", "\"example.com\" is not an IP address"},
           {"10.1.2.3/8", "write 10.0.0.0/8 for the subnet, or 10.1.2.3 for the address"},
           {"10.0.0.0/33", "is not an IP address"},
           {"fd00::1:443", "in brackets"},
           {"[fd00::1", "closing bracket"},
           {"[fd00::1]443", "expected a colon"},
           {"[internet]", "is not an IP address"}}) {
    EXPECT_THAT(shown(parse_out_rules(text)), HasSubstr(reason)) << text;
  }
  EXPECT_THAT(shown(parse_published_rules("internet")), HasSubstr("only to shoal.allow.out"));
}

TEST(PolicyRulesTest, TakesTenThousandRulesAndIsBounded) {
  std::string text = "self";
  for (int i = 1; i < 10'000; ++i) text += ", service_" + std::to_string(i) + ":54321/udp";
  EXPECT_EQ(parse_in_rules(text)->size(), 10'000U);
  EXPECT_THAT(shown(parse_in_rules(text + ", " + text)), HasSubstr("the limit is 262144"));
  text = "a";
  for (size_t i = 0; i < kMaxRules; ++i) text += ",a";
  EXPECT_THAT(shown(parse_in_rules(text)), HasSubstr("more than 16384 rules"));
}

TEST(PolicyRulesTest, AWorkerDeniesOnlyTheDirectionThatItCannotParse) {
  const manager::PolicyText text{.in = "api, ?", .out = "internet"};
  EXPECT_THAT(parse_policy(text).error().message, HasSubstr("invalid label shoal.allow.in"));
  const Policy parsed = parse_policy_or_deny(text);
  EXPECT_THAT(parsed.in, testing::Optional(IsEmpty()));
  EXPECT_THAT(parsed.out, testing::Optional(ElementsAre(AddressRule())));
  EXPECT_FALSE(parsed.published);
}

class PolicyMatchTest : public testing::Test {
 protected:
  PolicyMatchTest() {
    for (const char* name : {"shop_api", "shop_db", "shop_self"})
      index_.add(id(name), name, "shop");
    index_.add(id("mon_agent"), "mon_agent", "mon");
    for (const char* name : {"api", "Proxy", "shop_fake"}) index_.add(id(name), name, "");
  }
  static manager::ServiceId id(const std::string& name) { return manager::ServiceId(name); }
  std::vector<std::string> match(const std::string& rule, const std::string& owner) const {
    std::vector<std::string> out;
    for (const auto& each : index_.match(parse_in_rules(rule)->at(0), id(owner))) {
      out.push_back(each.str());
    }
    return out;
  }

  ServiceIndex index_;
};

TEST_F(PolicyMatchTest, ARemovedServiceNoLongerMatchesOrHidesAnother) {
  for (const char* name : {"shop_api", "mon_agent", "unknown"}) index_.remove(id(name));
  EXPECT_THAT(match("api", "shop_db"), ElementsAre("api"));
  EXPECT_THAT(match("mon_*", "shop_db"), IsEmpty());
}

TEST_F(PolicyMatchTest, AStacksOwnServicesComeFirst) {
  EXPECT_THAT(match("api", "shop_db"), ElementsAre("shop_api"));
  EXPECT_THAT(match("shop_api", "shop_db"), ElementsAre("shop_api"));
  EXPECT_THAT(match("*", "shop_db"), ElementsAre("shop_api", "shop_db", "shop_self"));
  EXPECT_THAT(match("mon_*", "shop_db"), ElementsAre("mon_agent"));
  EXPECT_THAT(match("proxy", "shop_db"), ElementsAre("Proxy"));
  EXPECT_THAT(match("self", "shop_db"), ElementsAre("shop_db"));
  EXPECT_THAT(match("fake", "shop_db"), IsEmpty()) << "a name alone makes no member of a stack";
  EXPECT_THAT(match("api", "mon_agent"), ElementsAre("api"));
  EXPECT_THAT(match("*api", ""), ElementsAre("api", "shop_api"));
  EXPECT_THAT(match("ap", ""), IsEmpty());
  EXPECT_THAT(match("self", ""), IsEmpty());
  EXPECT_THAT(match("container:api", ""), IsEmpty());
}

TEST_F(PolicyMatchTest, SuggestsOnlyNamesThatMatchThePeer) {
  const auto name = [this](const char* peer) {
    const auto rule = index_.rule_for(id(peer), id("shop_db"));
    return rule ? to_string(*rule) : "";
  };
  EXPECT_EQ(name("shop_api"), "api");
  EXPECT_EQ(name("shop_db"), "self");
  EXPECT_EQ(name("shop_self"), "shop_self");
  EXPECT_EQ(name("mon_agent"), "mon_agent");
  EXPECT_EQ(name("api"), "");
}

TEST_F(PolicyMatchTest, FindsTheRuleThatAllowsAConnection) {
  const auto rules = *parse_in_rules("api:80-81, container:job*:53/udp, proxy");
  const auto allowed_by = [&](const Peer& peer, Target target) {
    const PeerRule* rule = find_rule(rules, index_, id("shop_db"), peer, target);
    return rule == nullptr ? -1 : rule - rules.data();
  };
  EXPECT_EQ(allowed_by({id("shop_api")}, {6, 81}), 0);
  EXPECT_EQ(allowed_by({id("shop_api")}, {6, 82}), -1);
  EXPECT_EQ(allowed_by({id("shop_api")}, {17, 80}), -1);
  EXPECT_EQ(allowed_by({{}, "api"}, {6, 80}), -1);
  EXPECT_EQ(allowed_by({{}, "Job1"}, {17, 53}), 1);
  EXPECT_EQ(allowed_by({id("api"), "job1"}, {17, 53}), -1);
  EXPECT_EQ(allowed_by({id("Proxy")}, {1, 0}), 2);
}

TEST_F(PolicyMatchTest, TheInternetHasNoPrivateAddressesAndNoNodes) {
  const auto rules = *parse_out_rules("internet");
  const std::vector<Ip> nodes = {*Ip::parse("198.51.100.1")};
  for (const char* text : {"198.51.100.2", "172.32.0.1", "2001:db8::1"}) {
    EXPECT_NE(find_rule(rules, *Ip::parse(text), {6, 443}, nodes), nullptr) << text;
  }
  for (const char* text : {"198.51.100.1", "10.1.1.1", "172.31.0.1", "192.168.0.1", "100.64.0.1",
                           "169.254.0.1", "255.255.255.255", "fd00::1", "fe80::1", "::1"}) {
    EXPECT_EQ(find_rule(rules, *Ip::parse(text), {6, 443}, nodes), nullptr) << text;
  }
}

TEST_F(PolicyMatchTest, AStarMatchesAnyCharacters) {
  EXPECT_TRUE(matches_pattern("a*b*c", "abbcbc"));
  EXPECT_TRUE(matches_pattern("a**", "a"));
  EXPECT_FALSE(matches_pattern("a*b", "abc"));
  EXPECT_FALSE(matches_pattern("*b", ""));
}

}  // namespace
}  // namespace shoal::policy
