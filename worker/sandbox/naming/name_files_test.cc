#include "worker/sandbox/naming/name_files.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

constexpr char kHost[] =
    "# comment\n"
    "nameserver 192.0.2.1\n"
    "domain old.example\n"
    "search corp.example  lab.example # near\n"
    "options edns0 ndots:5\r\n"
    "options trust-ad\n";
constexpr char kHead[] =
    "# Written by shoald: names of this namespace's networks.\nnameserver 127.0.0.11\n";

std::string tail(const SpaceNames& names, std::string_view host = kHost) {
  const std::string text = render_resolv_conf(names, host);
  EXPECT_EQ(text.find(kHead), 0U);
  return text.substr(sizeof kHead - 1);
}

TEST(ResolvConfFile, TakesTheHostsLists) {
  EXPECT_EQ(tail({}), "search corp.example lab.example\noptions edns0 ndots:5 trust-ad\n");
  EXPECT_EQ(tail({}, "sortlist 10.0.0.0"), "options ndots:0\nsortlist 10.0.0.0\n");
  EXPECT_EQ(tail({}, ""), "options ndots:0\n");
}

TEST(ResolvConfFile, EndpointsReplaceTheHostsLists) {
  EXPECT_EQ(tail({.search = {"a.example"}, .options = {"ndots:2", "rotate"}}),
            "search a.example\noptions ndots:2 rotate\n");
  EXPECT_EQ(tail({.options = {"rotate"}}),
            "search corp.example lab.example\noptions rotate ndots:0\n");
  EXPECT_EQ(tail({.search = {"."}}), "options edns0 ndots:5 trust-ad\n");
  EXPECT_EQ(tail({.search = {".", "a.example"}}, ""), "search a.example\noptions ndots:0\n");
}

TEST(ResolvConfFile, TheDefaultBridgeListsTheUpstreamsThatItReaches) {
  using Servers = std::vector<std::string>;
  const char* host =
      "nameserver 127.0.0.53\nnameserver 192.0.2.1\nnameserver fd00::1\nnameserver fe80::1%eth0\n";
  SpaceNames names{.servers = NameServers::kUpstreams};
  const auto servers = [&] { return parse_resolv_conf(render_resolv_conf(names, host)).servers; };
  EXPECT_EQ(servers(), (Servers{"192.0.2.1", "fd00::1"}));
  names.servers = NameServers::kUpstreamsV4;
  EXPECT_EQ(servers(), Servers{"192.0.2.1"});
  host = "nameserver 127.0.0.53\n";
  EXPECT_EQ(servers(), Servers{"127.0.0.11"});
  names.default_servers = {*Ip::parse("192.0.2.2")};
  EXPECT_EQ(servers(), Servers{"192.0.2.2"});
  names.resolver.servers = {*Ip::parse("127.0.0.1")};
  EXPECT_EQ(servers(), Servers{"127.0.0.1"});
  names.resolver.links.emplace_back();
  EXPECT_EQ(servers(), Servers{"127.0.0.11"});
}

TEST(HostsFile, HasLoopbackAndWhatWasAskedFor) {
  const std::string text = render_hosts({.hosts = {{*Ip::parse("10.0.0.7"), "web1"}}});
  EXPECT_EQ(text.find("127.0.0.1\tlocalhost\n"), 0U);
  EXPECT_TRUE(text.ends_with("\n10.0.0.7\tweb1\n"));
}

TEST(HostsFile, EndsWithTheFullAndTheShortHostname) {
  const SpaceNames names{.hostname = "web",
                         .hosts = {{*Ip::parse("192.0.2.1"), "db"}, {*Ip::parse("fd00::1"), "db"}},
                         .own = {{*Ip::parse("10.0.0.7"), "web"}},
                         .domainname = "corp.example",
                         .ipv6 = false};
  const std::string others = "127.0.0.1\tlocalhost\n192.0.2.1\tdb\n";
  EXPECT_EQ(render_hosts(names), others + "10.0.0.7\tweb.corp.example web\n");
  EXPECT_EQ(without_own_hosts(render_hosts(names), names), others);
}

}  // namespace
}  // namespace shoal::worker
