#include "containers/spec/link_variables.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsSupersetOf;

TEST(LinkVariables, DescribeThePortAndTheEnvironment) {
  const auto variables = link_variables(
      "web", {"my-db", "172.17.0.2", {"5432/tcp"}, {"PATH=/bin", "HOME=/", "OPTIONS=a=b"}});
  ASSERT_TRUE(variables.ok());
  EXPECT_THAT(
      *variables,
      ElementsAre("MY_DB_PORT=tcp://172.17.0.2:5432", "MY_DB_PORT_5432_TCP=tcp://172.17.0.2:5432",
                  "MY_DB_PORT_5432_TCP_ADDR=172.17.0.2", "MY_DB_PORT_5432_TCP_PORT=5432",
                  "MY_DB_PORT_5432_TCP_PROTO=tcp", "MY_DB_NAME=/web/my-db",
                  "MY_DB_ENV_OPTIONS=a=b"));
}

TEST(LinkVariables, TheDefaultPortIsTheLowestTcpPort) {
  const auto variables =
      link_variables("web", {"db", "10.0.0.2", {"53/udp", "443", "8080:80"}, {}});
  ASSERT_TRUE(variables.ok());
  EXPECT_EQ(variables->front(), "DB_PORT=tcp://10.0.0.2:80");
  EXPECT_THAT(*variables, Contains("DB_PORT_53_UDP=udp://10.0.0.2:53"));
}

TEST(LinkVariables, ConsecutivePortsOfOneProtocolFormARange) {
  const auto variables =
      link_variables("web", {"db", "10.0.0.2", {"80-81", "82", "81", "83/udp", "90"}, {}});
  ASSERT_TRUE(variables.ok());
  EXPECT_THAT(
      *variables,
      IsSupersetOf({"DB_PORT_80_TCP_START=tcp://10.0.0.2:80", "DB_PORT_80_TCP_PORT_START=80",
                    "DB_PORT_80_TCP_END=tcp://10.0.0.2:82", "DB_PORT_80_TCP_PORT_END=82"}));
  EXPECT_EQ(variables->size(), 1U + 5 * 4 + 4 + 1);
}

TEST(LinkVariables, TooManyPortsAreRefused) {
  const auto variables = link_variables("web", {"db", "10.0.0.2", {"1-65535"}, {}});
  ASSERT_FALSE(variables.ok());
  EXPECT_THAT(variables.error().message, HasSubstr("more than 8192 ports"));
}

}  // namespace
}  // namespace shoal::worker
