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

TEST(ResolvConfFile, TakesTheHostsListsButItsNdots) {
  EXPECT_EQ(tail({}), "search corp.example lab.example\noptions edns0 trust-ad ndots:0\n");
  EXPECT_EQ(tail({}, ""), "options ndots:0\n");
}

TEST(ResolvConfFile, EndpointsReplaceTheHostsLists) {
  EXPECT_EQ(tail({.search = {"a.example"}, .options = {"ndots:2", "rotate"}}),
            "search a.example\noptions ndots:2 rotate\n");
  EXPECT_EQ(tail({.options = {"rotate"}}),
            "search corp.example lab.example\noptions rotate ndots:0\n");
  EXPECT_EQ(tail({.search = {"."}}), "options edns0 trust-ad ndots:0\n");
}

TEST(HostsFile, HasLoopbackAndWhatWasAskedFor) {
  const std::string text = render_hosts({.hosts = {{*Ip::parse("10.0.0.7"), "web1"}}});
  EXPECT_EQ(text.find("127.0.0.1\tlocalhost\n"), 0U);
  EXPECT_TRUE(text.ends_with("\n10.0.0.7\tweb1\n"));
}

TEST(HostsFile, IsTheHostsOnTheHostNetwork) {
  EXPECT_EQ(render_host_network_hosts("10.0.0.1 db", ""), "10.0.0.1 db");
  EXPECT_EQ(render_host_network_hosts("10.0.0.1 db", "web"), "10.0.0.1 db\n127.0.1.1\tweb\n");
}

}  // namespace
}  // namespace shoal::worker
