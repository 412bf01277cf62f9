#include <gmock/gmock.h>

#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

// One namespace is on the bridge "zoo", and then also on "app".
class EndpointShareTest : public LocalNetworksTest {
 protected:
  manager::Endpoint connect(const std::string& network) {
    EXPECT_TRUE(create(network).ok());
    return attach(network, "web", "/run/netns/web")->endpoint;
  }
  Result<manager::Endpoint> give(const manager::Endpoint& endpoint, std::vector<std::string> ports,
                                 std::vector<std::string> earlier = {}) {
    Result<manager::Endpoint> out = internal_error("no answer");
    local_->set_share(endpoint.id, {std::move(ports), {}, true, std::move(earlier)},
                      [&](Result<manager::Endpoint> changed) { out = std::move(changed); });
    loop_.run();
    return out;
  }
  bool has_route(const manager::Endpoint& of) const { return !desired(of.id)->gateways.empty(); }
  size_t forwards(const manager::Endpoint& of) const {
    return kernel_.state.endpoint(of.id)->ports.size();
  }
  NetworkId first_for_names() const { return resolvers_.served.begin()->second.networks.front(); }

  const manager::Endpoint zoo_ = connect("zoo");
  const manager::Endpoint app_ = connect("app");
};

TEST_F(EndpointShareTest, RankedNetworksAreOrderedByNameAlsoAfterARestart) {
  EXPECT_TRUE(has_route(zoo_));
  EXPECT_EQ(first_for_names(), zoo_.network_id);
  ASSERT_TRUE(give(app_, {}).ok());
  for (int run = 0; run < 2; ++run) {
    EXPECT_TRUE(has_route(app_));
    EXPECT_FALSE(has_route(zoo_));
    EXPECT_EQ(first_for_names(), app_.network_id);
    start();
  }
  const auto stored = decode_attachment(encode_attachment(disk_.endpoints.at(app_.id)), "file");
  ASSERT_TRUE(stored.ok());
  EXPECT_TRUE(stored->ranked);
}

TEST_F(EndpointShareTest, PortsMoveWithTheirNumbersAndTheDefaultRoute) {
  ASSERT_TRUE(give(zoo_, {"8080:80"}).ok());
  EXPECT_EQ(forwards(zoo_), 1U);
  EXPECT_TRUE(has_route(zoo_));
  ASSERT_TRUE(give(zoo_, {}).ok());
  const std::vector<std::string> earlier = {"0.0.0.0:8080:80/tcp", "0.0.0.0:50000:80/tcp",
                                            "127.0.0.1:50001:53/udp"};
  ASSERT_TRUE(give(app_, {"80", "8080:80", "127.0.0.1::53/udp"}, earlier).ok());
  EXPECT_THAT(disk_.endpoints.at(app_.id).endpoint.ports, testing::IsSupersetOf(earlier));
  EXPECT_FALSE(host_ports_.held.contains(zoo_.id));
  EXPECT_EQ(forwards(zoo_), 0U);
  EXPECT_EQ(forwards(app_), 3U);
  EXPECT_TRUE(has_route(app_));
}

TEST_F(EndpointShareTest, ASecondAttemptPublishesAPortThatWasInUse) {
  host_ports_.error = already_exists("in use");
  EXPECT_FALSE(give(app_, {"8080:80"}).ok());
  EXPECT_EQ(forwards(app_), 0U);
  host_ports_.error.reset();
  EXPECT_TRUE(give(app_, {"8080:80"}).ok());
  EXPECT_EQ(forwards(app_), 1U);
}

TEST(NetworkRankTest, OrdersByPriorityThenConnectivityThenName) {
  const std::vector<NetworkRank> ranks = {{1, true, false, "z"},  {0, false, true, "y"},
                                          {0, false, false, "b"}, {0, false, false, "c"},
                                          {0, true, false, "a"},  {-1, false, true, "a"}};
  for (size_t i = 1; i < ranks.size(); ++i) {
    EXPECT_TRUE(ranks[i - 1] < ranks[i] && !(ranks[i] < ranks[i - 1])) << i;
  }
}

}  // namespace
}  // namespace shoal::worker
