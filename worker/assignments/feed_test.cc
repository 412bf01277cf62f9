#include "worker/assignments/feed.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

namespace shoal::worker {
namespace {

using Names = std::set<std::string>;
using Rounds = std::vector<uint64_t>;

class AssignmentFeedTest : public ::testing::Test {
 protected:
  // The subscriber stores its callbacks in held_[name].
  void subscribe(const std::string& name, RoundKind kind = RoundKind::kServices) {
    feed_->subscribe(AssignmentStage::kServices, name, kind,
                     [this, name](const AssignmentChange&, const auto& acknowledge) {
                       held_[name].push_back(acknowledge);
                     });
  }
  void publish(uint64_t services_round, uint64_t identities_round = 0) {
    Assignments update;
    update.services_round = services_round;
    update.identities_round = identities_round;
    feed_->publish(update, {});
  }

  Rounds services_;
  Rounds identities_;
  std::map<std::string, std::vector<AssignmentFeed::Acknowledge>> held_;
  std::unique_ptr<AssignmentFeed> feed_ =
      std::make_unique<AssignmentFeed>([this](RoundKind kind, uint64_t round) {
        (kind == RoundKind::kServices ? services_ : identities_).push_back(round);
      });
};

TEST(AssignmentOrderTest, DependsOnStagesAndNamesButNotOnTheOrderOfSubscription) {
  using Stage = AssignmentStage;
  const std::vector<std::pair<Stage, std::string>> declared = {
      {Stage::kPolicies, "policies"},
      {Stage::kSites, "nat-sites"},
      {Stage::kSandboxes, "sandboxes"},
      {Stage::kCache, "cache"},
      {Stage::kPeers, "peers"},
      {Stage::kServices, "services"},
      {Stage::kEndpoints, "endpoints"},
      {Stage::kKernel, "desired-state"},
      {Stage::kLocalPolicies, "local-policies"},
      {Stage::kFloatingIps, "floating-ips"},
      {Stage::kBeacons, "beacons"},
      {Stage::kTasks, "tasks"},
      {Stage::kTasks, "tasks-too"},
      {Stage::kRoutingMesh, "routing-mesh"}};
  auto order = declared;
  for (size_t i = 0; i < 2 * declared.size(); ++i) {
    if (i == declared.size()) std::ranges::reverse(order);
    std::ranges::rotate(order, order.begin() + 1);
    AssignmentFeed feed([](RoundKind, uint64_t) {});
    std::vector<std::pair<Stage, std::string>> called;
    for (const auto& each : order) {
      feed.subscribe(each.first, each.second,
                     [&called, each](const AssignmentChange&) { called.push_back(each); });
    }
    feed.publish({}, {});
    EXPECT_EQ(called, declared);
  }
}

TEST_F(AssignmentFeedTest, ComparesWithTheOldCatalogueAndDeliversWithTheNewOne) {
  std::string seen;
  feed_->subscribe(AssignmentStage::kTasks, "tasks", [&](const AssignmentChange& change) {
    seen = std::to_string(feed_->catalogue().services().size()) + (change.nodes ? " nodes" : "") +
           (change.services.empty() ? "" : " services") +
           (change.backends.empty() ? "" : " backends") + (change.service_names ? " names" : "") +
           (change.shared_objects ? " shared" : "") + (change.task_endpoints ? " tasks" : "");
  });
  const auto after = [&](const Assignments& update) {
    feed_->publish(update, {});
    return seen;
  };
  ServiceView web;
  web.name = "web";
  EXPECT_EQ(after({.services = {web}}), "1 services names shared");
  web.backends.emplace();
  EXPECT_EQ(after({.services = {web}}), "1 backends");
  EXPECT_EQ(after({.services = {web}}), "1");
  EXPECT_EQ(after({.backend_edits = {BackendEdit()}}), "1 backends");
  web.backends.clear();
  web.client_affinity = true;
  EXPECT_EQ(after({.services = {web}}), "1 services shared");
  web.name = "www";
  EXPECT_EQ(after({.services = {web}}), "1 services names shared");
  EXPECT_EQ(after({.removed_networks = {NetworkId()}}), "1 shared");
  EXPECT_EQ(after({.removed_nodes = {NodeId()}}), "1 nodes shared");
  manager::Endpoint endpoint;
  EXPECT_EQ(after({.endpoints = {endpoint}}), "1");
  endpoint.task_id = TaskId(std::string(kIdLength, 't'));
  EXPECT_EQ(after({.endpoints = {endpoint}}), "1 tasks");
  EXPECT_EQ(after({.removed_endpoints = {endpoint.id}}), "1 tasks");
  EXPECT_EQ(after({.complete = true}), "0 nodes services names shared");
}

TEST_F(AssignmentFeedTest, ReportsARoundWhenEveryNameHasAcknowledged) {
  subscribe("cache");
  subscribe("vips");
  publish(7);
  EXPECT_EQ(feed_->outstanding(RoundKind::kServices), (Names{"cache", "vips"}));
  held_["cache"][0]();
  held_["cache"][0]();
  EXPECT_EQ(services_, Rounds{});
  EXPECT_EQ(feed_->outstanding(RoundKind::kServices), Names{"vips"});
  held_["vips"][0]();
  held_["vips"][0]();
  EXPECT_EQ(services_, Rounds{7});
  EXPECT_EQ(feed_->outstanding(RoundKind::kServices), Names{});
}

TEST_F(AssignmentFeedTest, WaitsForLaterStagesAfterAnImmediateAcknowledgement) {
  feed_->subscribe(AssignmentStage::kPolicies, "quick", RoundKind::kServices,
                   [](const AssignmentChange&, const auto& acknowledge) { acknowledge(); });
  subscribe("slow");
  publish(1);
  EXPECT_EQ(services_, Rounds{});
  held_["slow"][0]();
  EXPECT_EQ(services_, Rounds{1});
}

TEST_F(AssignmentFeedTest, KeepsTheKindsOfRoundsApart) {
  subscribe("vips");
  subscribe("policies", RoundKind::kIdentities);
  publish(0, 4);
  EXPECT_FALSE(held_["vips"][0]);
  publish(9, 5);
  held_["policies"][1]();
  EXPECT_EQ(identities_, Rounds{5});
  EXPECT_EQ(services_, Rounds{});
}

TEST_F(AssignmentFeedTest, NeverReportsAnEarlierRoundButFollowsANewLeader) {
  subscribe("vips");
  publish(41);
  publish(42);
  held_["vips"][1]();
  held_["vips"][0]();
  EXPECT_EQ(services_, Rounds{42});
  publish(3);
  held_["vips"][2]();
  EXPECT_EQ(services_, (Rounds{42, 3}));
}

TEST_F(AssignmentFeedTest, AcknowledgesByNumberUpToThatRound) {
  subscribe("cache");
  subscribe("mesh");
  for (const uint64_t round : {1U, 2U, 2U, 3U}) publish(round);
  for (const size_t index : {0U, 1U, 3U}) held_["cache"][index]();
  feed_->acknowledge_through(RoundKind::kServices, "mesh", 2);
  EXPECT_EQ(services_, Rounds{1}) << "the cache lacks the second update with the number 2";
  held_["cache"][2]();
  EXPECT_EQ(services_, (Rounds{1, 2}));
  EXPECT_EQ(feed_->outstanding(RoundKind::kServices), Names{"mesh"});
}

TEST_F(AssignmentFeedTest, IgnoresAnAcknowledgementAfterItsDestruction) {
  subscribe("cache");
  publish(1);
  feed_.reset();
  held_["cache"][0]();
  EXPECT_EQ(services_, Rounds{});
}

}  // namespace
}  // namespace shoal::worker
