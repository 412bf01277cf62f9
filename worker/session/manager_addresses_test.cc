#include "worker/session/manager_addresses.h"

#include <gtest/gtest.h>

#include <set>

#include "worker/session/known_addresses.h"

namespace shoal::worker {
namespace {

class ManagerAddressesTest : public ::testing::Test {
 protected:
  static HostPort inside(uint32_t host) { return {Ip::v4(0x0a000000 + host), 2377}; }
  static HostPort outside(uint32_t host) { return {Ip::v4(0xc6336400 + host), 2377}; }

  const NodeId first_{std::string(25, 'a')};
  const NodeId second_{std::string(25, 'b')};
  const std::map<NodeId, ManagerAddresses::Manager> managers_{{first_, {inside(1), {}}},
                                                              {second_, {inside(2), {outside(2)}}}};
  ManagerAddresses addresses_;
};

TEST_F(ManagerAddressesTest, TheAddressOfTheJoinSurvivesARestart) {
  addresses_.answered(first_, outside(1));
  addresses_.set_managers(managers_);
  const std::string file = encode_known_addresses({addresses_.worth_keeping(), {}});
  ManagerAddresses restarted;
  restarted.restore(decode_known_addresses(file).managers);
  restarted.set_managers(managers_);
  EXPECT_EQ(restarted.begin_attempt(inside(1), {}), outside(1));
  EXPECT_EQ(restarted.begin_attempt(inside(2), {}), outside(2));
  EXPECT_TRUE(decode_known_addresses(file.substr(0, file.size() - 2)).managers.empty());
}

TEST_F(ManagerAddressesTest, AShortOutageDoesNotChangeTheAddressButALongOneTriesAll) {
  addresses_.set_managers(managers_);
  addresses_.answered(second_, inside(2));
  const auto tried_at = [this](Duration since) {
    std::set<HostPort> tried;
    for (int i = 0; i < 4; ++i)
      tried.insert(addresses_.begin_attempt(inside(2), Instant() + since));
    return tried;
  };
  EXPECT_EQ(tried_at({}), std::set{inside(2)});
  EXPECT_EQ(tried_at(ManagerAddresses::kPatience), (std::set{inside(2), outside(2)}));
  EXPECT_TRUE(addresses_.worth_keeping().empty());
}

TEST_F(ManagerAddressesTest, AManagerThatMovesIsDialedAtItsNewAddress) {
  addresses_.set_managers(managers_);
  addresses_.answered(first_, inside(1));
  addresses_.set_managers({{first_, {inside(9), {}}}});
  EXPECT_EQ(addresses_.candidates(first_), std::vector{inside(9)});
}

}  // namespace
}  // namespace shoal::worker
