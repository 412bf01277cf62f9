#include "worker/host/local/workload_policies.h"

#include <gtest/gtest.h>

#include "worker/host/local/local_networks_fixture.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {
namespace {

class WorkloadPoliciesTest : public LocalNetworksTest {
 protected:
  // Returns an assignment with one task, whose service has these rules for `out`.
  static Assignments assignment(std::optional<std::string> out) {
    Assignments all;
    all.complete = true;
    ServiceView& service = all.services.emplace_back();
    service.id = ServiceId(std::string(kIdLength, 's'));
    service.policy.out = std::move(out);
    manager::Task& task = all.tasks.emplace_back().task;
    task.id = TaskId(std::string(kIdLength, 't'));
    task.service_id = service.id;
    return all;
  }
  void receive(const Assignments& update) {
    catalogue_.apply(update);
    resolver_->follow(update);
    local_->follow_cluster(&catalogue_, resolver_.get());
    loop_.run();
  }
  void restart_with_cache(const Assignments& cache) {
    start();
    catalogue_.apply(cache);
    resolver_ = std::make_unique<PolicyResolver>(catalogue_);
    resolver_->restore(cache);
    local_->follow_cluster(&catalogue_, resolver_.get());
    loop_.run();
  }
  void attach_task() {
    ASSERT_TRUE(attach("bridge", "web.1." + std::string(kIdLength, 't'), "/task").ok());
  }
  std::optional<std::string> enforced() const {
    return kernel_.state.endpoints.at(0)->policy.text.out;
  }

  Catalogue catalogue_;
  std::unique_ptr<PolicyResolver> resolver_ = std::make_unique<PolicyResolver>(catalogue_);
};

TEST_F(WorkloadPoliciesTest, ATaskOnABridgeFollowsItsService) {
  receive(assignment("none"));
  attach_task();
  EXPECT_EQ(enforced(), "none");
  receive(assignment("internet"));
  EXPECT_EQ(enforced(), "internet");
  receive(assignment(std::nullopt));
  EXPECT_EQ(enforced(), std::nullopt);
}

TEST_F(WorkloadPoliciesTest, AnOlderCacheOpensNothing) {
  receive(assignment("internet"));
  attach_task();
  receive(assignment("none"));
  restart_with_cache(assignment(std::nullopt));
  EXPECT_EQ(enforced(), "none");
  EXPECT_FALSE(kernel_.state.cluster_confirmed);
  receive(assignment("internet"));
  EXPECT_EQ(enforced(), "internet");
}

TEST_F(WorkloadPoliciesTest, TheGatewayEndpointKeepsThePolicyAndTheNameServers) {
  ASSERT_TRUE(create("closed", true).ok());
  manager::EndpointSpec spec;
  spec.policy.out = "none";
  spec.names.servers = {*Ip::parse("192.0.2.53")};
  ASSERT_TRUE(attach_with("closed", "box", "/box", spec).ok());
  local_->gwbridge().lead(kernel_.state.endpoints.at(0)->space, true, {}, 0);
  loop_.run();
  ASSERT_TRUE(detach("closed", "box").ok());
  start();
  ASSERT_EQ(local_->legs().size(), 1U);
  EXPECT_EQ(enforced(), "none");
  EXPECT_EQ(kernel_.state.endpoints.at(0)->policy.name_servers.size(), 1U);
}

}  // namespace
}  // namespace shoal::worker
