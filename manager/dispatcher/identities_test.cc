// Which nodes get which identities, and how long a new endpoint waits for them.
#include <gtest/gtest.h>

#include "manager/dispatcher/services_fixture.h"
#include "model/ingress.h"
#include "model/policy/rules.h"

namespace shoal::manager {
namespace {

class IdentitiesTest : public ServicesTest {
 protected:
  // What a node has made of its messages.
  struct Replica {
    size_t read = 0;
    std::map<EndpointId, EndpointIdentity> identities;
    uint64_t round = 0;
  };

  ServiceSpec guarded(const std::string& name, const char* label = policy::kInLabel) {
    ServiceSpec spec = spec_of(name);
    spec.labels[label] = "none";
    return spec;
  }
  const Replica& replica(StreamId stream) {
    Replica& out = replicas_[stream];
    for (const auto& inbox = inbox_[stream]; out.read < inbox.size(); ++out.read) {
      const auto* const update = std::get_if<Assignments>(&inbox[out.read]);
      if (update == nullptr) continue;
      std::erase_if(out.identities, [update](const auto& each) {
        return update->complete ||
               std::ranges::count(update->reset_identities, each.second.network) != 0 ||
               std::ranges::count(update->removed_identities, each.first) != 0;
      });
      for (const EndpointIdentity& each : update->identities) out.identities[each.id] = each;
      out.round = std::max(out.round, update->identities_round);
    }
    return out;
  }
  void acknowledge(StreamId stream) {
    dispatcher_.identities_in_place(stream, replica(stream).round);
    pump();
  }
  std::optional<bool> waits(const TaskId& task, StreamId stream) {
    std::optional<bool> out;
    for (const Assignments& update : told<Assignments>(stream)) {
      for (const AssignedTask& assigned : update.tasks) {
        if (assigned.task.id == task) out = assigned.wait;
      }
    }
    return out;
  }
  Endpoint attach(const NetworkId& network, char node, const std::string& name,
                  const PolicyText& policy = {}) {
    AttachEndpoint op{draw_id<EndpointId>(), network, node_id(node), {}};
    op.spec.name = name;
    op.spec.policy = policy;
    run(op);
    return *store_.endpoint(op.id);
  }
  // Node a enforces a policy, and has acknowledged everything.
  ServiceId start_database() {
    const ServiceId db = create(guarded("db"));
    const TaskId task = place(db, 'a');
    acknowledge('a');
    become(task, TaskState::kRunning);
    return db;
  }

  std::map<StreamId, Replica> replicas_;
};

TEST_F(IdentitiesTest, NothingIsSentOrHeldWithoutAPolicy) {
  const TaskId task = place(create(spec_of("api")), 'a');
  EXPECT_EQ(waits(task, 'a'), false);
  EXPECT_FALSE(dispatcher_.hold_endpoint(attach(network_, 'b', "tool")));
  pump();
  for (const char node : {'a', 'b'}) {
    EXPECT_TRUE(replica(node).identities.empty());
    EXPECT_EQ(replica(node).round, 0U);
  }
}

TEST_F(IdentitiesTest, TheFirstPolicyComesWithAllIdentitiesOfItsNetwork) {
  const ServiceId db = create(spec_of("db"));
  run_one(db, 'a');
  const ServiceId api = create(spec_of("api"));
  const TaskId starting = place(api, 'b');
  attach(add_network("other"), 'b', "elsewhere");
  pump();
  clear();
  run(UpdateService{db, 0, guarded("db")});
  pump();
  const std::vector<Assignments> updates = told<Assignments>('a');
  EXPECT_EQ(std::ranges::count(updates, false, &Assignments::more), 1) << "It is one delivery.";
  EXPECT_EQ(views('a').at(0).policy.in, "none");
  const Endpoint& client = *store_.endpoints_of_task(starting).at(0);
  const EndpointIdentity expected{
      client.id, network_,        node_id('b'), client.mac, {client.addresses[0].ip},
      api,       client.spec.name};
  EXPECT_EQ(replica('a').identities.size(), 2U);
  EXPECT_EQ(replica('a').identities.at(client.id), expected);
  EXPECT_TRUE(replica('b').identities.empty());
  run(UpdateService{db, 0, spec_of("db")});
  pump();
  EXPECT_TRUE(replica('a').identities.empty());
}

TEST_F(IdentitiesTest, APolicyOfALargeServiceIsNotHeldBack) {
  const ServiceId db = create(spec_of("db"));
  run(ReportTasks{node_id('a'), place_many(db, kSmallView + 1)});
  pump();
  clear();
  run(UpdateService{db, 0, guarded("db")});
  pump();
  ASSERT_EQ(views('a').size(), 1U);
  EXPECT_EQ(views('a')[0].policy.in, "none");
}

TEST_F(IdentitiesTest, ATaskWaitsUntilTheEnforcingNodesKnowIt) {
  start_database();
  const uint64_t before = replica('a').round;
  const TaskId task = place(create(spec_of("api")), 'b');
  EXPECT_EQ(waits(task, 'b'), true);
  for (const uint64_t wrong : {before, replica('a').round + 1}) {
    dispatcher_.identities_in_place('a', wrong);
  }
  pump();
  EXPECT_EQ(waits(task, 'b'), true);
  acknowledge('a');
  EXPECT_EQ(waits(task, 'b'), false);
}

TEST_F(IdentitiesTest, AnOutboundPolicyDelaysNoTask) {
  const TaskId task = place(create(guarded("api", policy::kOutLabel)), 'a');
  EXPECT_EQ(waits(task, 'a'), false);
  EXPECT_EQ(replica('a').identities.size(), 1U);
}

TEST_F(IdentitiesTest, ASilentNodeDelaysATaskOnlyBriefly) {
  start_database();
  const TaskId task = place(create(spec_of("api")), 'b');
  advance(kFollowWithin - std::chrono::milliseconds(1));
  EXPECT_EQ(waits(task, 'b'), true);
  advance(std::chrono::milliseconds(1));
  EXPECT_EQ(waits(task, 'b'), false);
}

TEST_F(IdentitiesTest, ARestartingDaemonIsAwaited) {
  start_database();
  dispatcher_.closed('a', now_);
  const TaskId task = place(create(spec_of("api")), 'b');
  stay_with('b', kFollowWithin * 3);
  register_node(1, 'a');
  EXPECT_EQ(waits(task, 'b'), true);
  EXPECT_EQ(replica(1).identities.size(), 2U);
  acknowledge(1);
  EXPECT_EQ(waits(task, 'b'), false);
}

TEST_F(IdentitiesTest, ANodeThatIsDownIsNotAwaited) {
  start_database();
  dispatcher_.closed('a', now_);
  const TaskId task = place(create(spec_of("api")), 'b');
  while (state('a') != NodeState::kDown) {
    EXPECT_EQ(waits(task, 'b'), true);
    stay_with('b', seconds(1));
  }
  EXPECT_EQ(waits(task, 'b'), false);
}

TEST_F(IdentitiesTest, ANewLeaderHoldsTheTasksThatHaveNotStarted) {
  start_database();
  const ServiceId api = create(spec_of("api"));
  const TaskId running = run_one(api, 'b');
  const TaskId starting = place(api, 'b');
  const uint64_t former = replica('a').round;
  dispatcher_.step_down(unavailable("lost the election"));
  dispatcher_.become_leader(now_);
  register_node(2, 'b');
  EXPECT_EQ(waits(running, 2), false);
  EXPECT_EQ(waits(starting, 2), true);
  register_node(1, 'a');
  dispatcher_.identities_in_place(1, former);
  pump();
  EXPECT_EQ(waits(starting, 2), true);
  acknowledge(1);
  EXPECT_EQ(waits(starting, 2), false);
}

TEST_F(IdentitiesTest, AnAttachAndARenameWaitForTheEnforcingNodes) {
  start_database();
  const Endpoint tool = attach(network_, 'b', "tool");
  for (const std::string name : {"tool", "backup"}) {
    if (name != tool.spec.name) run(RenameEndpoint{tool.id, tool.node_id, name});
    ASSERT_TRUE(dispatcher_.hold_endpoint(tool));
    pump();
    EXPECT_TRUE(released_.empty());
    EXPECT_EQ(replica('a').identities.at(tool.id).name, name);
    acknowledge('a');
    EXPECT_EQ(std::exchange(released_, {}), std::set{tool.id});
  }
}

TEST_F(IdentitiesTest, AStandaloneEndpointWaitsForItsOwnNodeToKnowItsClients) {
  const Endpoint client = attach(network_, 'b', "client");
  const Endpoint server = attach(network_, 'a', "server", {.in = "container:client"});
  ASSERT_TRUE(dispatcher_.hold_endpoint(server));
  pump();
  EXPECT_TRUE(released_.empty());
  EXPECT_TRUE(replica('a').identities.contains(client.id));
  acknowledge('a');
  EXPECT_EQ(released_, std::set{server.id});
}

TEST_F(IdentitiesTest, ARepeatedAttachKeepsItsDeadline) {
  start_database();
  dispatcher_.closed('a', now_);
  const Endpoint tool = attach(network_, 'b', "tool");
  for (const Duration wait : {kHoldAttachAtMost - seconds(1), Duration(seconds(1))}) {
    ASSERT_TRUE(dispatcher_.hold_endpoint(tool));
    pump();
    EXPECT_TRUE(released_.empty());
    stay_with('b', wait);
  }
  EXPECT_EQ(released_, std::set{tool.id});
}

TEST_F(IdentitiesTest, TheTasksOfRemovedServicesKeepTheirIdentitiesUntilTheyStop) {
  const ServiceId db = start_database();
  const ServiceId api = create(spec_of("api"));
  const TaskId client = run_one(api, 'b');
  run(RemoveService{api});
  run(RemoveService{db});
  pump();
  EXPECT_EQ(replica('a').identities.size(), 2U);
  become(client, TaskState::kShutdown);
  EXPECT_EQ(replica('a').identities.size(), 1U);
}

TEST_F(IdentitiesTest, OnlyANodesOwnEndpointOnTheIngressNetworkIsMarked) {
  NetworkSpec spec;
  spec.name = "mesh";
  spec.ingress = true;
  const Outcome created = apply(control::create_network(store_, spec, {}, draw()));
  const std::string name = ingress_endpoint_name(node_id('b'));
  const Endpoint real = attach(std::get<Network>(*created.answer).id, 'b', name);
  const Endpoint namesake = attach(network_, 'b', name);
  ServiceSpec web = guarded("web");
  web.ports = {{80, 8080}};
  place(create(web), 'a');
  EXPECT_TRUE(replica('a').identities.at(real.id).ingress);
  EXPECT_FALSE(replica('a').identities.at(namesake.id).ingress);
}

TEST_F(IdentitiesTest, ASlowNodeCatchesUpAfterMoreChangesThanTheLogHolds) {
  start_database();
  const Endpoint early = attach(network_, 'b', "early");
  blocked_.insert('a');
  pump();
  run(DetachEndpoint{early.id, {}});
  pump();
  for (size_t i = 0; i <= IdentityFeed::kMaxLoggedChanges; ++i) {
    dispatcher_.applied({{Endpoint{draw_id<EndpointId>(), network_, node_id('m')}, true}}, now_);
  }
  pump();
  ASSERT_TRUE(replica('a').identities.contains(early.id));
  dispatcher_.written('a', now_);
  pump();
  EXPECT_EQ(replica('a').identities.size(), 1U);
}

TEST_F(IdentitiesTest, RandomChangesLeaveEachNodeWithTheIdentitiesOfItsNetworks) {
  const std::array networks = {network_, add_network("front")};
  std::vector<ServiceId> services;
  for (size_t i = 0; i < 4; ++i) {
    ServiceSpec spec = spec_of("s" + std::to_string(i));
    spec.task.networks[0].network = networks.at(i % 2);
    services.push_back(create(spec));
  }
  const auto expected_on = [this](const NodeId& node) {
    std::map<EndpointId, std::string> out;
    for (const Endpoint* own : store_.endpoints_of_node(node)) {
      const Service* const service = store_.service(own->service_id);
      if (own->spec.policy.empty() && (!service || service->spec.labels.empty())) continue;
      for (const Endpoint* peer : store_.endpoints_of(own->network_id)) {
        if (!peer->is_vip()) out[peer->id] = peer->spec.name;
      }
    }
    return out;
  };
  std::map<char, StreamId> streams = {{'a', 'a'}, {'b', 'b'}};
  size_t compared = 0;
  for (StreamId step = 1000; step < 1800; ++step) {
    const char node = rng_.below(2) == 0 ? 'a' : 'b';
    const ServiceId& service = services[rng_.below(services.size())];
    const auto own = store_.endpoints_of_node(node_id(node));
    const Endpoint* const picked = own.empty() ? nullptr : own[rng_.below(own.size())];
    const uint64_t action = rng_.below(12);
    if (action < 2) {
      place(service, node);
    } else if (action == 2) {
      const PolicyText policy{.audit = rng_.below(4) == 0};
      attach(networks.at(rng_.below(2)), node, "c" + std::to_string(step), policy);
    } else if (action == 3) {
      ServiceSpec spec = store_.service(service)->spec;
      if (spec.labels.erase(policy::kInLabel) == 0) spec.labels[policy::kInLabel] = "self";
      run(UpdateService{service, 0, spec});
    } else if (action < 7 && picked != nullptr) {
      run(DetachEndpoint{picked->id, {}});
    } else if (action == 7 && picked != nullptr && picked->task_id.empty()) {
      run(RenameEndpoint{picked->id, picked->node_id, "r" + std::to_string(step)});
    } else if (action == 8) {
      blocked_.insert(streams[node]);
    } else if (action > 8 && blocked_.erase(streams[node]) != 0) {
      dispatcher_.written(streams[node], now_);
    } else if (action == 9) {
      dispatcher_.closed(std::exchange(streams[node], step), now_);
      register_node(step, node);
    }
    if (rng_.below(3) == 0) continue;  // Changes pile up.
    pump();
    for (const auto& [name, stream] : streams) {
      if (blocked_.contains(stream)) continue;
      std::map<EndpointId, std::string> actual;
      for (const auto& [id, identity] : replica(stream).identities) actual[id] = identity.name;
      ASSERT_EQ(actual, expected_on(node_id(name))) << "step " << step;
      compared += actual.size();
    }
  }
  EXPECT_GT(compared, 500U);
}

}  // namespace
}  // namespace shoal::manager
