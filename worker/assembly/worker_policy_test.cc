// How a Worker passes network policies to the data plane, and when it acknowledges identities.
#include <gtest/gtest.h>

#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

class PoliciesOfAWorker : public ::testing::Test {
 protected:
  PoliciesOfAWorker() {
    AttachRequest request;
    request.network = "front";
    request.space.path = "/ns/a";
    request.spec.name = "db";
    request.spec.policy.in = "container:api";
    host_.worker->sandboxes().attach(
        Scope::kOverlay, request,
        [this](const Result<Attached>& attached) { db_ = attached.value().endpoint.id; });
    host_.loop.run();
    api_.id = EndpointId(id_text("api"));
    api_.network = network("front").id;
    api_.name = "api";
  }
  const vxlan::EndpointPolicy& installed() {
    return *host_.kernel.state.policies.by_endpoint.at(db_);
  }

  Host host_;
  EndpointId db_;
  EndpointIdentity api_;
};

TEST_F(PoliciesOfAWorker, IdentitiesAreAcknowledgedAfterTheKernelHasThem) {
  EXPECT_TRUE(installed().restricted);
  EXPECT_TRUE(installed().rules.empty());
  host_.worker->assignments().publish({.identities = {api_}, .identities_round = 5},
                                      host_.loop.now());
  while (installed().rules.empty()) ASSERT_TRUE(host_.loop.run_one());
  EXPECT_EQ(host_.managers.identities_round, 0U);
  host_.loop.run();
  EXPECT_EQ(host_.managers.identities_round, 5U);
}

TEST_F(PoliciesOfAWorker, ARestartConfirmsNothingUntilALeaderAnswers) {
  host_.boot(host_.disk.saved, false);
  EXPECT_FALSE(host_.kernel.state.policies.confirmed);
  EXPECT_TRUE(installed().restricted);
  host_.connect();
  EXPECT_TRUE(host_.kernel.state.policies.confirmed);
  EXPECT_TRUE(installed().restricted);
}

}  // namespace
}  // namespace shoal::worker
