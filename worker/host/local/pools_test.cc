#include "worker/host/local/pools.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace shoal::worker {
namespace {

TEST(PoolsBesideDocker, LeavesDockersFirstSubnetsAloneEvenWithoutTheirRoutes) {
  const std::vector<LocalPool> pools = pools_beside_docker({});
  EXPECT_TRUE(std::ranges::is_permutation(pools, default_local_pools()));
  const Result<manager::NetworkSpec> drawn = draw_subnets({}, pools, {}, {});
  EXPECT_EQ(drawn->subnets.at(0).subnet, *Prefix::parse("172.28.0.0/16"));
}

TEST(PoolsBesideDocker, KeepsTheConfiguredPools) {
  const LocalPool v4{*Prefix::parse("172.17.0.0/16"), 24};
  const LocalPool v6{*Prefix::parse("fd00::/48"), 64};
  EXPECT_EQ(pools_beside_docker({v6, v4}), (std::vector{v6, v4}));
  EXPECT_EQ(pools_beside_docker({v6}).back(), v6);
}

}  // namespace
}  // namespace shoal::worker
