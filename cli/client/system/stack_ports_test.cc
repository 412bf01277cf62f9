#include "cli/client/system/stack_ports.h"

#include <gmock/gmock.h>

#include <string>

namespace shoal::cli {
namespace {

// The output of Docker's client 28.
constexpr char kLoadedStackFile[] = R"(version: "3.9"
services:
  db:
    deploy:
      labels:
        shoal.publish.5432.ip: 127.0.0.1
        shoal.publish.53.ip: '::1'
        shoal.publish.80.ip: 127.0.0.1
    ports:
      - mode: ingress
        published: 5432
      - published: 5433
      - published: 53
  web:
    ports:
      - published: 80
)";

std::string dropped_address_error(const std::string& mapping, const char* config) {
  const Status status =
      check_dropped_addresses("level=warning msg=\"ignoring IP-address (" + mapping +
                                  ") service will listen on '0.0.0.0'\"\n",
                              config);
  return status ? "" : status.error().message;
}

TEST(StackPorts, AnAddressNeedsItsLabelOnTheSameService) {
  const std::pair<const char*, const char*> cases[] = {
      {"127.0.0.2:5432:80/tcp", "add shoal.publish.5432.ip=127.0.0.2"},
      {"127.0.0.1:5432-5433:80/tcp", "add shoal.publish.5433.ip=127.0.0.1"},
      {"127.0.0.1:80:80/tcp", "add shoal.publish.80.ip=127.0.0.1"},
      {"127.0.0.1::90/tcp", "give it a published port"},
      {"a new format", "remove the address"}};
  for (const auto& [mapping, remedy] : cases) {
    EXPECT_THAT(dropped_address_error(mapping, kLoadedStackFile), testing::HasSubstr(remedy));
  }
  EXPECT_NE(dropped_address_error("127.0.0.1:5432:80/tcp", ""), "");
}

TEST(StackPorts, ALabelledOrUnspecifiedAddressIsAccepted) {
  for (const char* mapping : {"127.0.0.1:5432:80/tcp", "[::1]:53:53/udp", "0.0.0.0:80:80/tcp"}) {
    EXPECT_EQ(dropped_address_error(mapping, kLoadedStackFile), "");
  }
  EXPECT_TRUE(check_dropped_addresses("level=warning msg=\"another one\"\n", "").ok());
}

}  // namespace
}  // namespace shoal::cli
