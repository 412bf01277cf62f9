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

TEST_F(WorkloadPoliciesTest, APublishedTaskOnInternalNetworksHasNoWayOut) {
  Assignments all = assignment(std::nullopt);
  std::map<char, SandboxEndpoint> endpoints;
  for (const char kind : {'i', 'v', 'o'}) {  // ingress, internal and open
    manager::Network& network = all.networks.emplace_back();
    network.id = NetworkId(std::string(kIdLength, kind));
    network.spec.name = std::string(1, kind);
    network.spec.ingress = kind == 'i';
    network.spec.internal = kind == 'v';
    endpoints[kind].record.endpoint.network_id = network.id;
    endpoints[kind].record.endpoint.service_id = all.services[0].id;
  }
  const auto applied = [&](std::string_view kinds) {
    catalogue_.apply(all);
    resolver_->follow(all);
    WorkloadPolicies policies;
    policies.follow(&catalogue_, resolver_.get());
    EndpointTable::List list;
    for (const char kind : kinds) list.push_back(&endpoints.at(kind));
    return policies.change_for({}, list).value_or(manager::PolicyText());
  };
  EXPECT_EQ(applied("iv").out, "none");
  for (const char* kinds : {"i", "v", "io", "ivo"}) EXPECT_TRUE(applied(kinds).empty()) << kinds;
  all.services[0].networks.emplace_back().id = all.networks[1].id;
  EXPECT_EQ(applied("i").out, "none") << "after the loss of its network";
  all.services[0].policy.audit = true;
  EXPECT_EQ(applied("iv").out, "none");
  EXPECT_FALSE(applied("iv").audit);
  all.services[0].policy.out = "internet";
  EXPECT_EQ(applied("iv").out, "internet");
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
