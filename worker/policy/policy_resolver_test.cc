#include "worker/policy/policy_resolver.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"
#include "base/types/list_changes.h"
#include "tests/fakes/counted_work.h"
#include "vxlan/filter/policy_table.h"
#include "worker/overlay/reconcile/guarded.h"
#include "worker/session/wire.h"

namespace shoal::worker {
namespace {

class PolicyResolverTest : public ::testing::Test {
 protected:
  static constexpr uint8_t kTcp = 6;
  static constexpr uint8_t kUdp = 17;

  PolicyResolverTest() { follow({.complete = true, .networks = networks()}); }

  template <typename Id>
  static Id id(const std::string& tail) {
    return Id(std::string(kIdLength - tail.size(), '0') + tail);
  }
  std::vector<manager::Network> networks() const {
    std::vector<manager::Network> out(2);
    out[0].id = back_;
    out[1].id = mesh_;
    out[1].spec.ingress = true;
    return out;
  }
  static ServiceView view(const std::string& key, const std::string& name,
                          std::optional<std::string> in = {}, const std::string& stack = "") {
    ServiceView out{id<ServiceId>(key), name};
    out.policy.in = std::move(in);
    out.stack = stack;
    return out;
  }
  // An empty `service` makes it a standalone endpoint.
  EndpointIdentity identity(uint32_t number, const std::string& service,
                            const std::string& name = "task") const {
    return {id<EndpointId>(std::to_string(number)),
            back_,
            id<NodeId>("node"),
            Mac::from_random(uint64_t{number} << 16U),
            {Ip::v4(0x0a000000 + number)},
            service.empty() ? ServiceId() : id<ServiceId>(service),
            name};
  }
  static manager::Endpoint endpoint_of(const EndpointIdentity& identity) {
    manager::Endpoint out{identity.id, identity.network, identity.node};
    out.service_id = identity.service;
    return out;
  }
  bool follow(const Assignments& update) {
    catalogue_.apply(update);
    return resolver_->follow(update);
  }
  // Starts a new process from the cache, which goes through its file format.
  void restart() {
    Catalogue::Content content = catalogue_.content();
    content.networks.clear();
    resolver_->add_to(content);
    ClusterInfo cluster{id<ClusterId>("cluster")};
    cluster.node.id = id<NodeId>("node");
    cluster.data_path_port = 4789;
    const auto cache = decode_cache(encode_cache(cluster, content, [] {}), "cache");
    ASSERT_TRUE(cache.ok()) << cache.error().message;
    catalogue_.apply(cache->assignments);
    resolver_.emplace(catalogue_);
    resolver_->restore(cache->assignments);
  }
  bool allows(const EndpointIdentity& server, const EndpointIdentity& client, uint16_t port,
              uint8_t protocol = kTcp) {
    const auto& policies = resolver_->inbound().by_endpoint;
    const auto found = policies.find(server.id);
    if (found == policies.end() || !found->second->restricted) return true;
    const auto covers = [&](const vxlan::AllowedPorts& ports) {
      return ports.protocol == protocol && ports.first <= port && port <= ports.last;
    };
    const vxlan::AllowedPeer peer{client.mac, client.addresses, client.ingress};
    return std::ranges::any_of(found->second->rules, [&](const vxlan::InboundRule& rule) {
      return std::ranges::count(rule.peers, peer) != 0 &&
             (rule.ports.empty() || std::ranges::any_of(rule.ports, covers));
    });
  }
  void start_database(const std::string& in) {
    follow({.services = {view("db", "db", in), view("api", "api")}, .identities = {db_, api_}});
    resolver_->add_local(endpoint_of(db_), false);
  }

  const NetworkId back_ = id<NetworkId>("back");
  const NetworkId mesh_ = id<NetworkId>("mesh");
  const EndpointIdentity db_ = identity(1, "db");
  const EndpointIdentity api_ = identity(2, "api");
  Catalogue catalogue_;
  std::optional<PolicyResolver> resolver_{catalogue_};
};

TEST_F(PolicyResolverTest, ANodeWithoutPoliciesHasNothingToDo) {
  EXPECT_EQ(resolver_->inbound(), (EndpointPolicies{{}, true}));
  EXPECT_FALSE(follow({.services = {view("db", "db")}}));
  resolver_->add_local(endpoint_of(db_), false);
  EXPECT_FALSE(follow({.removed_services = {db_.service}}));
  resolver_->remove_local(db_.id);
  EXPECT_FALSE(resolver_->is_stale());
}

TEST_F(PolicyResolverTest, ReplicasShareTheirRulesUntilTheseChange) {
  start_database("api:80");
  const auto before = resolver_->inbound().by_endpoint.at(db_.id);
  const EndpointIdentity second = identity(3, "db");
  follow({.services = {view("db", "db", "api:80"), view("blog", "blog")}, .identities = {second}});
  resolver_->add_local(endpoint_of(second), false);
  EXPECT_EQ(resolver_->inbound().by_endpoint.at(db_.id), before);
  EXPECT_EQ(resolver_->inbound().by_endpoint.at(second.id), before);
}

TEST_F(PolicyResolverTest, RulesThatCannotBeParsedDenyEverything) {
  start_database("api:80, a rule of a later version");
  EXPECT_FALSE(allows(db_, api_, 80));
}

TEST_F(PolicyResolverTest, ATaskOfAnUnknownServiceGetsNoPort) {
  resolver_->add_local(endpoint_of(db_), false);
  EXPECT_EQ(resolver_->inbound().by_endpoint.at(db_.id), nullptr);
  follow({.services = {view("db", "db")}});
  EXPECT_TRUE(resolver_->inbound().by_endpoint.empty());
}

TEST_F(PolicyResolverTest, ARecreatedClientAndItsDrainingTasksAreBothAllowed) {
  start_database("api:80");
  const EndpointIdentity successor = identity(3, "api2");
  follow({.services = {view("api2", "api")},
          .removed_services = {api_.service},
          .identities = {successor}});
  EXPECT_TRUE(allows(db_, api_, 80));
  EXPECT_TRUE(allows(db_, successor, 80));
  follow({.removed_identities = {api_.id}});
  EXPECT_FALSE(allows(db_, api_, 80));
  EXPECT_FALSE(resolver_->knows(api_.service));
  EXPECT_EQ(resolver_->peer(back_, api_.mac).value().service_name, "api");
}

TEST_F(PolicyResolverTest, ARemovedServiceKeepsItsPolicyUntilItsTaskIsOver) {
  AssignedTask task;
  task.task.id = id<TaskId>("task");
  task.task.service_id = db_.service;
  task.task.status.state = manager::TaskState::kRunning;
  follow({.tasks = {task}, .services = {view("db", "db", "none")}});
  follow({.services = {view("db2", "db")}, .removed_services = {db_.service}});
  restart();
  resolver_->add_local(endpoint_of(db_), true);
  EXPECT_FALSE(allows(db_, api_, 80));
  follow({.complete = true, .endpoints = {endpoint_of(db_)}, .tasks = {task}});
  EXPECT_NE(resolver_->of_service(db_.service), nullptr);
  EXPECT_TRUE(follow({.removed_tasks = {task.task.id}}));
  EXPECT_FALSE(resolver_->knows(db_.service));
  EXPECT_FALSE(allows(db_, api_, 80)) << "The port may still be up.";
}

TEST_F(PolicyResolverTest, TheCacheGivesTheSameRulesButDoesNotConfirmThem) {
  start_database("api:80");
  const vxlan::EndpointPolicy before = *resolver_->inbound().by_endpoint.at(db_.id);
  restart();
  resolver_->add_local(endpoint_of(db_), true);
  EXPECT_FALSE(resolver_->inbound().confirmed);
  EXPECT_EQ(*resolver_->inbound().by_endpoint.at(db_.id), before);
}

TEST_F(PolicyResolverTest, ALostCacheOpensNothing) {
  resolver_.emplace(catalogue_);
  const EndpointIdentity ended = identity(3, "db");
  for (const EndpointIdentity& each : {db_, ended}) {
    resolver_->add_local({each.id, back_}, true);  // A record on disk names no service.
  }
  EXPECT_FALSE(resolver_->inbound().confirmed);
  follow(
      {.complete = true, .endpoints = {endpoint_of(db_)}, .services = {view("db", "db", "none")}});
  EXPECT_TRUE(resolver_->inbound().confirmed);
  EXPECT_FALSE(allows(db_, api_, 80));
  EXPECT_EQ(resolver_->inbound().by_endpoint.at(ended.id), nullptr);
}

TEST_F(PolicyResolverTest, TheRoutingMeshReachesOnlyPublishedTargets) {
  ServiceView web = view("web", "web", "container:*");
  web.ports = {{80, 8080}};
  web.policy.out = "none";
  EndpointIdentity task = identity(3, "web");
  EndpointIdentity node = identity(4, "", "ingress-node");
  task.network = node.network = mesh_;
  node.ingress = true;
  follow({.services = {web}, .identities = {task, node}});
  resolver_->add_local(endpoint_of(task), false);
  EXPECT_TRUE(allows(task, node, 80));
  EXPECT_FALSE(allows(task, node, 81));
  EXPECT_TRUE(resolver_->inbound().by_endpoint.at(task.id)->replies_only);
  web.ports = {{81, 8080}};
  EXPECT_TRUE(follow({.services = {web}}));
  EXPECT_TRUE(allows(task, node, 81));
}

TEST_F(PolicyResolverTest, AnOutboundPolicyAlsoAppliesOnAnOrdinaryOverlay) {
  ServiceView api = view("api", "api");
  api.policy.out = "none";
  follow({.services = {api}});
  resolver_->add_local(endpoint_of(api_), false);
  EXPECT_EQ(*resolver_->inbound().by_endpoint.at(api_.id),
            vxlan::EndpointPolicy{.replies_only = true});
}

TEST_F(PolicyResolverTest, RemovedPeersKeepTheirNamesWithinABound) {
  start_database("none");
  EndpointIdentity next = identity(3, "", "tool");
  next.addresses = api_.addresses;
  follow({.removed_identities = {api_.id}, .identities = {next}});
  EXPECT_TRUE(resolver_->peer(back_, api_.mac).value().removed);
  for (uint32_t i = 0; i < IdentityIndex::kMaxRemoved; ++i) {
    const EndpointIdentity brief = identity(100 + i, "");
    follow({.identities = {brief}});
    follow({.removed_identities = {brief.id}});
  }
  EXPECT_FALSE(resolver_->peer(back_, api_.mac).has_value());
  EXPECT_EQ(resolver_->peer(back_, api_.addresses[0]).value().identity->name, "tool");
}

TEST_F(PolicyResolverTest, AClientCostsTheSameWithTenTimesTheAllowedClients) {
  SHOAL_RUN_COUNTED();
  start_database("api:80");
  std::shared_ptr<const vxlan::EndpointPolicy> policy;
  vxlan::PolicyPeers peers;
  SharedList<vxlan::MapElement> elements;
  TrackedSet<vxlan::GuardMember> guarded;
  const auto changed_elements = [&](const Assignments& update) {
    follow(update);
    const auto before = std::exchange(policy, resolver_->inbound().by_endpoint.at(db_.id));
    guard_listed_peers(before.get(), policy.get(), guarded);
    const SharedList<vxlan::MapElement> written = elements;
    if (!peers.edit(*policy, {}, elements)) {
      elements = vxlan::policy_elements("ve1", *policy, {}, {}, &peers);
    }
    const auto changes = list_changes(written, elements);
    return changes.added.size() + changes.removed.size();
  };
  const auto cost_with = [&](uint32_t clients) {
    Assignments all;
    for (uint32_t i = 0; i < clients; ++i) all.identities.push_back(identity(10 + i, "api"));
    changed_elements(all);
    return count_instructions([&] {
      for (uint32_t i = 0; i < clients; i += clients / 10) {
        EXPECT_EQ(changed_elements({.removed_identities = {all.identities[i].id}}), 1U);
        EXPECT_EQ(changed_elements({.identities = {all.identities[i]}}), 1U);
      }
    });
  };
  const uint64_t small = cost_with(100);
  EXPECT_LE(cost_with(1000), 2 * small);
}

// The reference is policy::find_rule(), on an index that is built again in each step.
TEST_F(PolicyResolverTest, RandomUpdatesGiveTheVerdictsOfTheModel) {
  SeededRng rng(7);
  const auto pick = [&rng](const auto& items) {
    return *std::next(std::begin(items), static_cast<int64_t>(rng.below(std::size(items))));
  };
  const std::vector<std::string> names = {"api", "shop_api", "shop_db", "apex"};
  const std::vector<std::string> peers = {"api",  "ap*",           "db",
                                          "self", "container:API", "container:*x"};
  const std::vector<std::string> ports = {"", ":80", ":80-81/udp", ":81"};
  std::map<ServiceId, ServiceView> services;  // also removed ones, while they have endpoints
  std::set<ServiceId> removed;
  std::map<EndpointId, EndpointIdentity> identities;
  std::set<EndpointId> locals;
  std::map<bool, size_t> verdicts;
  for (uint32_t step = 1; step <= 600; ++step) {
    Assignments update;
    const uint64_t action = services.size() == removed.size() ? 0 : rng.below(10);
    ServiceId live;
    while (action != 0 && (live.empty() || removed.contains(live))) live = pick(services).first;
    if (action < 3) {
      ServiceView next = action == 0 ? view(std::to_string(step), pick(names)) : services.at(live);
      next.stack = next.name.starts_with("shop") && rng.below(4) != 0 ? "shop" : "";
      next.policy.in = pick(peers) + pick(ports) + "," + pick(peers) + pick(ports);
      if (rng.below(4) == 0) next.policy = {};
      update.services = {services[next.id] = next};
    } else if (action == 3) {
      update.removed_services = {*removed.insert(live).first};
    } else if (action < 7) {
      EndpointIdentity next = identity(step, "", pick(names));
      if (rng.below(3) != 0) next.service = live;
      update.identities = {identities[next.id] = next};
    } else if (!identities.empty()) {
      EndpointIdentity& some = identities.at(pick(identities).first);
      some.name = pick(names);
      update.identities = {some};
      if (action != 7 || identities.size() > 8) {
        update = {.removed_identities = {some.id}};
        resolver_->remove_local(some.id);
        locals.erase(some.id);
        identities.erase(update.removed_identities[0]);
      }
    }
    if (rng.below(8) == 0) {  // The session was lost, or the node fell behind.
      update.removed_identities.clear();
      update.identities.clear();
      for (const auto& [key, each] : identities) update.identities.push_back(each);
      update.reset_identities = {back_};
    }
    if (!update.reset_identities.empty() && rng.below(2) == 0) {
      update = {.complete = true, .identities = update.identities};
      for (const auto& [key, each] : services) {
        if (!removed.contains(key)) update.services.push_back(each);
      }
    }
    follow(update);
    std::erase_if(removed, [&](const ServiceId& service) {
      const auto owned = [&](const auto& each) { return each.second.service == service; };
      return std::ranges::none_of(identities, owned) && services.erase(service) != 0;
    });
    policy::ServiceIndex index;
    for (const auto& [key, each] : services) index.add(key, each.name, each.stack);
    for (const auto& [key, server] : identities) {
      if (server.service.empty()) continue;
      if (rng.below(2) == 0 && locals.insert(key).second) {
        resolver_->add_local(endpoint_of(server), false);
      }
      if (!locals.contains(key)) continue;
      const auto rules = policy::parse_policy(services.at(server.service).policy).value().in;
      for (const auto& [other, client] : identities) {
        const policy::Target target{rng.below(2) == 0 ? kTcp : kUdp,
                                    static_cast<uint16_t>(80 + rng.below(3))};
        const bool expected = !rules || policy::find_rule(*rules, index, server.service,
                                                          {client.service, client.name}, target);
        ASSERT_EQ(allows(server, client, target.port, target.protocol), expected) << step;
        if (rules) ++verdicts[expected];
      }
    }
  }
  EXPECT_GT(verdicts[true], 200U);
  EXPECT_GT(verdicts[false], 200U);
}

}  // namespace
}  // namespace shoal::worker
