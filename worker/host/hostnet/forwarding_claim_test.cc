#include "worker/host/hostnet/forwarding_claim.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

namespace shoal::worker {
namespace {

TEST(ForwardingClaim, OnlyANewerFileThatEnablesTheFamilyCounts) {
  namespace fs = std::filesystem;
  const fs::path etc = fs::path(testing::TempDir()) / ("claim-" + std::to_string(getpid()));
  fs::create_directories(etc / "sysctl.d");
  const auto claims = [&](const char* name, const char* text, Family family, int age_seconds = 0) {
    std::ofstream(etc / name) << text;
    const auto since = fs::last_write_time(etc / name) + std::chrono::seconds(age_seconds - 1);
    const bool found = configures_forwarding(etc, family, since);
    fs::remove(etc / name);
    return found;
  };
  EXPECT_TRUE(claims("sysctl.conf", "net.ipv4.ip_forward=1\n", Family::kV4));
  EXPECT_TRUE(claims("sysctl.d/vpn.conf", " -net/ipv6/conf/all/forwarding = 1", Family::kV6));
  EXPECT_FALSE(claims("sysctl.conf", "net.ipv4.ip_forward=1\n", Family::kV6));
  EXPECT_FALSE(claims("sysctl.conf", "net.ipv4.ip_forward=1\n", Family::kV4, 60));
  EXPECT_FALSE(claims("sysctl.d/vpn.conf.bak", "net.ipv4.ip_forward=1\n", Family::kV4));
  EXPECT_FALSE(claims("sysctl.conf", "#net.ipv4.ip_forward=1\n", Family::kV4));
  EXPECT_FALSE(claims("sysctl.conf", "net.ipv4.ip_forward=1\nnet.ipv4.ip_forward=0", Family::kV4));
  fs::remove_all(etc);
}

}  // namespace
}  // namespace shoal::worker
