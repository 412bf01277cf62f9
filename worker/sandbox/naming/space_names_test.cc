#include "worker/sandbox/naming/space_names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using dns::Name;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string refusal(const manager::NameSettings& names, bool host_known = true) {
  const Status checked = check_names(names, host_known);
  if (checked) return "";
  EXPECT_EQ(checked.error().code, ErrorClass::kInvalidArgument);
  return checked.error().message;
}

TEST(Links, AsDockers) {
  EXPECT_EQ(*parse_link("db"), (LinkSpec{"db", "db"}));
  EXPECT_EQ(*parse_link("db:sql.internal"), (LinkSpec{"db", "sql.internal"}));
  for (const char* text : {"", ":", "db:", ":sql", "a:b:c", "d b", "db:s/l", "-x", "a..b"}) {
    EXPECT_FALSE(parse_link(text).ok()) << text;
  }
}

TEST(Hosts, AsDockers) {
  EXPECT_EQ(*parse_host("db:10.0.0.9"), (HostSpec{"db", *Ip::parse("10.0.0.9")}));
  EXPECT_EQ(*parse_host("db:fd00::9"), (HostSpec{"db", *Ip::parse("fd00::9")}));
  EXPECT_EQ(*parse_host("db:[fd00::9]"), (HostSpec{"db", *Ip::parse("fd00::9")}));
  EXPECT_EQ(*parse_host("db=::1"), (HostSpec{"db", *Ip::parse("::1")}));
  EXPECT_EQ(*parse_host("ads.example:0.0.0.0"), (HostSpec{"ads.example", Ip()}));
  EXPECT_EQ(*parse_host("host.docker.internal:host-gateway"),
            (HostSpec{"host.docker.internal", std::nullopt}));
  for (const char* text : {"", "db", "db:", ":10.0.0.1", "db:10.0.0", "d b:10.0.0.1", "db:[::1",
                           "db\t:10.0.0.1", "db:gateway"}) {
    EXPECT_FALSE(parse_host(text).ok()) << text;
  }
}

TEST(CheckNames, SaysWhatIsWrong) {
  EXPECT_EQ(refusal({}), "");
  EXPECT_EQ(refusal({.hostname = "web-1.example.org",
                     .links = {"db"},
                     .servers = {*Ip::parse("10.0.0.53")},
                     .search = {"example.org", "."},
                     .options = {"ndots:2", "rotate"},
                     .hosts = {"db:host-gateway"}}),
            "");
  EXPECT_THAT(refusal({.hostname = "a b"}), HasSubstr("\"a b\""));
  EXPECT_THAT(refusal({.hostname = std::string(64, 'a')}), HasSubstr("1 to 63"));
  EXPECT_THAT(refusal({.servers = {*Ip::parse("127.0.0.11")}}), HasSubstr("embedded DNS"));
  EXPECT_THAT(refusal({.servers = {*Ip::parse("ff02::1")}}), HasSubstr("ff02::1"));
  EXPECT_THAT(refusal({.servers = {Ip()}}), HasSubstr("0.0.0.0"));
  EXPECT_THAT(refusal({.search = {"a\nnameserver 10.0.0.1"}}), HasSubstr("\"a?nameserver"));
  EXPECT_THAT(refusal({.options = {"ndots:1\n"}}), HasSubstr("ndots:1?"));
  EXPECT_THAT(refusal({.hosts = {"db:host-gateway"}}, false), HasSubstr("attach the namespace"));
  EXPECT_THAT(refusal({.links = std::vector<std::string>(65, "db")}), HasSubstr("limit is 64"));
}

class AddNames : public ::testing::Test {
 protected:
  AddNames() {
    network_.id = NetworkId("a");
    network_.spec.driver = "bridge";
    network_.subnets = {
        {.prefix = *Prefix::parse("10.0.0.0/24"), .gateway = *Ip::parse("10.0.0.1")},
        {.prefix = *Prefix::parse("fd00::/64"), .gateway = *Ip::parse("fd00::1")}};
    endpoint_.addresses = {*Prefix::parse("10.0.0.7/24"), *Prefix::parse("fd00::7/64")};
  }
  SpaceNames names() const {
    SpaceNames out;
    add_names(out, endpoint_, network_);
    return out;
  }

  manager::Network network_;
  manager::Endpoint endpoint_;
};

TEST_F(AddNames, NothingAskedIsNothing) { EXPECT_EQ(names(), SpaceNames()); }

TEST_F(AddNames, EachSettingHasItsPlace) {
  endpoint_.spec.aliases = {"www"};
  endpoint_.spec.names = {.hostname = "web1",
                          .links = {"db:sql"},
                          .servers = {*Ip::parse("10.0.0.53")},
                          .search = {"example.org"},
                          .options = {"ndots:1"},
                          .hosts = {"host:host-gateway", "x:192.0.2.1"}};
  const SpaceNames seen = names();
  EXPECT_EQ(seen.hostname, "web1");
  const Name db = *Name::from_text("db");
  EXPECT_THAT(seen.resolver.links,
              ElementsAre(dns::LinkedName{*Name::from_text("sql"), db, NetworkId("a")},
                          dns::LinkedName{db, db, NetworkId("a")}));
  EXPECT_THAT(seen.resolver.servers, ElementsAre(*Ip::parse("10.0.0.53")));
  EXPECT_TRUE(seen.resolver.keeps_single_labels);
  EXPECT_THAT(seen.own, ElementsAre(HostsLine{*Ip::parse("10.0.0.7"), "web1"},
                                    HostsLine{*Ip::parse("fd00::7"), "web1"}));
  EXPECT_THAT(seen.hosts, ElementsAre(HostsLine{*Ip::parse("192.0.2.1"), "x"}));
  EXPECT_EQ(seen.resolver.hosts.size(), 1U) << "the hostname is the endpoint's name everywhere";
  EXPECT_THAT(further_names(endpoint_.spec), ElementsAre("www", "web1"));
}

TEST_F(AddNames, HostGatewayIsWhereTheConfigurationSaysElseOnTheOwnBridge) {
  const auto hosts = [&](const std::vector<Ip>& configured) {
    SpaceNames seen = names();
    merge_names(seen, names());
    add_defaults(seen, {.host_gateway = configured});
    std::string out;
    for (const HostsLine& line : seen.hosts) out += line.names + "=" + line.ip.str() + " ";
    EXPECT_EQ(seen.resolver.hosts.size(), seen.hosts.size());
    return out;
  };
  endpoint_.spec.names.hosts = {"host:host-gateway", "x:192.0.2.1"};
  EXPECT_EQ(hosts({}), "x=192.0.2.1 host=10.0.0.1 host=fd00::1 ");
  EXPECT_EQ(hosts({*Ip::parse("192.0.2.9")}), "x=192.0.2.1 host=192.0.2.9 ");
  // There the gateway is another machine, or nobody.
  for (const char* driver : {"overlay", "macvlan"}) {
    network_.spec.driver = driver;
    EXPECT_EQ(hosts({}), "x=192.0.2.1 ");
    EXPECT_EQ(hosts({*Ip::parse("fd00::9")}), "x=192.0.2.1 host=fd00::9 ");
  }
}

TEST_F(AddNames, NdotsOfZeroIsTheDefault) {
  for (const char* option : {"ndots:0", "ndots:", "ndots:x", "rotate"}) {
    endpoint_.spec.names.options = {option};
    EXPECT_FALSE(names().resolver.keeps_single_labels) << option;
  }
}

TEST_F(AddNames, TheHostsDefaultsAreForWhoeverAsksForNone) {
  const NameDefaults defaults{
      .search = {"corp.example"}, .options = {"ndots:2"}, .host_gateway = {}};
  SpaceNames plain;
  add_defaults(plain, defaults);
  EXPECT_THAT(plain.search, ElementsAre("corp.example"));
  EXPECT_THAT(plain.options, ElementsAre("ndots:2"));
  EXPECT_TRUE(plain.resolver.keeps_single_labels);
  endpoint_.spec.names.search = {"own.example"};
  endpoint_.spec.names.options = {"rotate"};
  SpaceNames own = names();
  add_defaults(own, defaults);
  EXPECT_EQ(own, names());
}

TEST_F(AddNames, WhatCannotBeIsLeftOut) {
  endpoint_.spec.names = {.hostname = "a b",
                          .links = {"x:y:z"},
                          .servers = {*Ip::parse("127.0.0.11")},
                          .search = {"a b"},
                          .options = {"\n"},
                          .hosts = {"x"}};
  EXPECT_EQ(names(), SpaceNames());
}

TEST_F(AddNames, LaterAttachmentsAddTheirs) {
  endpoint_.spec.names = {.hostname = "one", .search = {"a.example"}};
  SpaceNames all = names();
  endpoint_.spec.names = {.hostname = "two", .search = {"b.example", "a.example"}};
  add_names(all, endpoint_, network_);
  EXPECT_EQ(all.hostname, "one");
  EXPECT_THAT(all.search, ElementsAre("a.example", "b.example"));
}

}  // namespace
}  // namespace shoal::worker
