#include "worker/sandbox/resolvers.h"

#include <gtest/gtest.h>

#include "worker/assembly/worker_fakes.h"

namespace shoal::worker {
namespace {

class SharedResolver : public ::testing::Test {
 protected:
  SharedResolver() {
    internal_.spec.driver = "overlay";
    internal_.spec.internal = true;
    handed_over_.scope = attached_.scope = Scope::kOverlay;
    handed_over_.record.handed_over = true;
  }

  void sync(const std::vector<const SandboxEndpoint*>& endpoints) {
    std::vector<SandboxResolvers::Member> members;
    members.reserve(endpoints.size());
    for (const SandboxEndpoint* endpoint : endpoints) members.push_back({endpoint, &internal_});
    ASSERT_TRUE(resolvers_.sync(space_, members).ok());
  }
  const auto& served() const { return server_.served.at(space_key(space_)); }

  fakes::FakeResolvers server_;
  SandboxResolvers resolvers_{server_};
  const NamespaceRef space_{.path = "/run/docker/netns/a", .device = 4, .inode = 7};
  manager::Network internal_;
  SandboxEndpoint handed_over_;
  SandboxEndpoint attached_;
};

TEST_F(SharedResolver, LeavesForwardingToTheRuntimeAndNeedsNoRedirectOfTheDrivers) {
  sync({&handed_over_});
  EXPECT_TRUE(served().shared);
  const uint16_t port = resolvers_.listening_port(space_);
  EXPECT_NE(port, 0);
  EXPECT_EQ(resolvers_.port(space_), 0);
  sync({&handed_over_, &handed_over_});
  EXPECT_EQ(resolvers_.listening_port(space_), port);
  EXPECT_EQ(served().networks.size(), 2U);
  EXPECT_TRUE(served().may_forward);
  sync({});
  EXPECT_TRUE(server_.served.empty());
  EXPECT_EQ(resolvers_.listening_port(space_), 0);
}

TEST_F(SharedResolver, IsReplacedWhileTheNamespaceIsAlsoAttachedDirectly) {
  sync({&handed_over_});
  sync({&handed_over_, &attached_});
  EXPECT_FALSE(served().shared);
  EXPECT_FALSE(served().may_forward);
  EXPECT_NE(resolvers_.port(space_), 0);
  sync({&handed_over_});
  EXPECT_TRUE(served().shared);
  EXPECT_EQ(resolvers_.port(space_), 0);
}

TEST_F(SharedResolver, TheIngressNetworkAnswersOnlyWithoutAnotherOverlay) {
  manager::Network ingress;
  ingress.spec.ingress = true;
  SandboxEndpoint published;
  published.scope = Scope::kOverlay;
  published.record.endpoint.network_id = NetworkId(std::string(kIdLength, 'i'));
  ASSERT_TRUE(resolvers_.sync(space_, {{&published, &ingress}}).ok());
  EXPECT_EQ(served().networks.size(), 1U);
  ASSERT_TRUE(resolvers_.sync(space_, {{&published, &ingress}, {&attached_, &internal_}}).ok());
  EXPECT_EQ(served().networks, std::vector{attached_.record.endpoint.network_id});
}

TEST_F(SharedResolver, TheIngressNetworkOpensNoExternalNamesBesideInternalNetworks) {
  manager::Network ingress;
  ingress.spec.ingress = true;
  SandboxEndpoint published;
  published.scope = Scope::kOverlay;
  std::vector<SandboxResolvers::Member> members;
  members.push_back({&published, &ingress});
  ASSERT_TRUE(resolvers_.sync(space_, members).ok());
  EXPECT_TRUE(served().may_forward);
  members.push_back({&attached_, &internal_});
  ASSERT_TRUE(resolvers_.sync(space_, members).ok());
  EXPECT_FALSE(served().may_forward);
  ASSERT_TRUE(resolvers_.sync(space_, members, {}, {}, true).ok());
  EXPECT_TRUE(served().may_forward);
}

}  // namespace
}  // namespace shoal::worker
