#include "api/backend/cluster_router.h"

#include <gtest/gtest.h>

#include <future>

#include "proto/control.pb.h"

namespace shoal::api {
namespace {

class ClusterRouterTest : public testing::Test {
 protected:
  ClusterRouterTest() { strand_.start("test-strand"); }

  Status listed() {
    std::promise<Status> answer;
    router_.call(rpc::kListNetworks, {}, rpc::kNoDeadline, [&](const auto& networks, const auto&) {
      answer.set_value(networks ? ok_status() : Status(networks.error()));
    });
    return answer.get_future().get();
  }

  std::stop_source stopping_;
  Parts parts_{.stopping = stopping_.get_token()};
  Strand strand_;
  ClusterRouter router_{strand_, parts_};
};

TEST_F(ClusterRouterTest, ADaemonThatEndsSaysSoAndNotThatItIsInNoCluster) {
  EXPECT_EQ(listed().error().code, ErrorClass::kConflict) << "it has no parts at all";
  stopping_.request_stop();
  EXPECT_EQ(listed().error().code, ErrorClass::kUnavailable);
}

}  // namespace
}  // namespace shoal::api
