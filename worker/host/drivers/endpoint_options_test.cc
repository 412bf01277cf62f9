#include "worker/host/drivers/endpoint_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::HasSubstr;

constexpr char kIfname[] = "com.docker.network.endpoint.ifname";
constexpr char kSysctls[] = "com.docker.network.endpoint.sysctls";

TEST(EndpointOptionsTest, AsDockers) {
  const auto parsed = parse_endpoint_options(
      {{kIfname, "lan0"},
       {kSysctls, "net.ipv4.conf.IFNAME.log_martians=1,net.ipv6.neigh.IFNAME.proxy_delay=-1"}});
  ASSERT_TRUE(parsed.ok()) << parsed.error().message;
  EXPECT_EQ(parsed->ifname, "lan0");
  EXPECT_EQ(parsed->sysctls,
            (std::vector<vxlan::LinkSysctl>{{"ipv4", "conf", "log_martians", "1"},
                                            {"ipv6", "neigh", "proxy_delay", "-1"}}));
  EXPECT_EQ(*parse_endpoint_options({}), EndpointOptions());
}

TEST(EndpointOptionsTest, OnlyTheInterfacesOwnSettings) {
  for (const char* bad :
       {"net.ipv4.ip_forward=1", "net.ipv4.conf.all.forwarding=1",
        "net.ipv4.conf.eth0.forwarding=1", "kernel.core_pattern=|/bin/sh",
        "net.ipv4.conf.IFNAME.=1", "net.ipv4.conf.IFNAME.a/../../b=1", "net.ipv4.conf.IFNAME.a.b=1",
        "net.ipv4.conf.IFNAME.forwarding", "net.ipv4.conf.IFNAME=1",
        "net.ipv4.conf.IFNAME.forwarding=1\n", "net.ipv4.conf.IFNAME.forwarding=", ",",
        "net.core.conf.IFNAME.forwarding=1", "net.ipv4.route.IFNAME.flush=1", "net/ipv4=1"}) {
    const auto parsed = parse_endpoint_options({{kSysctls, bad}});
    ASSERT_FALSE(parsed.ok()) << bad;
    EXPECT_EQ(parsed.error().code, ErrorClass::kInvalidArgument);
  }
  std::string many;
  for (int i = 0; i < 65; ++i) many += "net.ipv4.conf.IFNAME.tag=1,";
  EXPECT_THAT(parse_endpoint_options({{kSysctls, many}}).error().message, HasSubstr("64"));
}

TEST(EndpointOptionsTest, AnUnknownKeyIsIgnored) {
  const auto parsed = parse_endpoint_options({{"team", "billing"}, {kIfname, "lan0"}});
  ASSERT_TRUE(parsed.ok()) << parsed.error().message;
  EXPECT_EQ(*parsed, EndpointOptions{"lan0"});
}

TEST(EndpointOptionsTest, DockersClientSendsThePlaceholderInLowerCase) {
  const auto parsed = parse_endpoint_options({{kSysctls, "net.ipv4.conf.ifname.log_martians=1"}});
  ASSERT_TRUE(parsed.ok()) << parsed.error().message;
  EXPECT_EQ(parsed->sysctls,
            (std::vector<vxlan::LinkSysctl>{{"ipv4", "conf", "log_martians", "1"}}));
}

TEST(EndpointOptionsTest, TheNameIsSaidOnce) {
  std::string ifname;
  EXPECT_TRUE(take_ifname({{kIfname, "lan0"}}, ifname).ok());
  EXPECT_EQ(ifname, "lan0");
  EXPECT_TRUE(take_ifname({{kIfname, "lan0"}}, ifname).ok());
  EXPECT_EQ(take_ifname({{kIfname, "lan1"}}, ifname).error().code, ErrorClass::kInvalidArgument);
  EXPECT_TRUE(take_ifname({}, ifname).ok());
  EXPECT_EQ(ifname, "lan0");
  EXPECT_FALSE(take_ifname({{kIfname, ""}}, ifname).ok());
}

TEST(LinkLocal, OnlySuchAddressesAndWithTheLengthOfTheirLink) {
  const auto ip = [](const char* text) { return *Ip::parse(text); };
  EXPECT_TRUE(check_link_local({}).ok());
  EXPECT_TRUE(check_link_local({ip("169.254.7.7"), ip("fe80::254:77")}).ok());
  for (const char* bad : {"169.253.5.5", "2001:db8::89", "0.0.0.0", "::", "ff02::1", "fec0::1"}) {
    const Status checked = check_link_local({ip("fe80::1"), ip(bad)});
    ASSERT_FALSE(checked.ok()) << bad;
    EXPECT_EQ(checked.error().code, ErrorClass::kInvalidArgument);
    EXPECT_THAT(checked.error().message, HasSubstr(std::string(bad) + " is not a link-local"));
  }
  manager::EndpointSpec spec;
  spec.link_local = {ip("169.254.7.7"), ip("10.0.0.1"), ip("fe80::1"), ip("169.254.7.7")};
  EXPECT_EQ(link_local_of(spec),
            (std::vector<Prefix>{{ip("169.254.7.7"), 16}, {ip("fe80::1"), 64}}));
  spec.link_local.clear();
  for (int i = 0; i < 9; ++i) spec.link_local.push_back(ip("fe80::1").plus(i));
  EXPECT_THAT(check_link_local(spec.link_local).error().message, HasSubstr("the maximum is 8"));
  EXPECT_EQ(link_local_of(spec).size(), 8U);
}

}  // namespace
}  // namespace shoal::worker
