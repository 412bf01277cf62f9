// A workload that starts again on a network of this host and wants the name of the one that ended.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

using testing::IsEmpty;
using testing::SizeIs;

using LocalSuccessorTest = LocalNetworksTest;

TEST_F(LocalSuccessorTest, AWorkloadThatStartsAgainHasItsNameAndPortAtOnce) {
  ASSERT_TRUE(create("shop").ok());
  const EndpointId first = attach("shop", "web", "/web", {"80:80"})->endpoint.id;
  EXPECT_EQ(attach("shop", "web", "/web2").error().code, ErrorClass::kAlreadyExists) << "it runs";
  kernel_.gone.insert("/web");
  const auto second = attach("shop", "web", "/web2", {"80:80"});
  ASSERT_TRUE(second.ok()) << second.error().message;
  EXPECT_THAT(host_ports_.held, testing::UnorderedElementsAre(testing::Key(second->endpoint.id)));
  EXPECT_THAT(kernel_.state.endpoints, SizeIs(1));
  local_->on_endpoint_gone(first, "told late");
  EXPECT_TRUE(detach("shop", "web").ok());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
}

TEST_F(LocalSuccessorTest, AnAttachWaitsForOneOfItsNameThatLeaves) {
  ASSERT_TRUE(create("shop").ok());
  ASSERT_TRUE(attach("shop", "web", "/web").ok());
  Status left = internal_error("no answer");
  local_->detach("shop", "web", [&](Status detached) { left = std::move(detached); });
  EXPECT_TRUE(attach("shop", "web", "/web2").ok());
  EXPECT_TRUE(left.ok());
  EXPECT_THAT(kernel_.state.endpoints, SizeIs(1));
}

}  // namespace
}  // namespace shoal::worker
