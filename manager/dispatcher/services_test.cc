// What sessions are told of services and tasks, when a task may stop, and what nodes say of theirs.
#include <gmock/gmock.h>

#include "manager/dispatcher/services_fixture.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

using DispatchTest = ServicesTest;  // manager/control has a suite named ServicesTest.

TEST_F(DispatchTest, OnlyASoleReplicaKeepsItsAnonymousVolumes) {
  const auto keeps_volumes = [this](StreamId stream) {
    return std::ranges::any_of(told<Assignments>(stream), [](const Assignments& one) {
      return std::ranges::any_of(one.tasks, &AssignedTask::keeps_volumes);
    });
  };
  const TaskId first = place(create(spec_of("db")), 'a');
  EXPECT_TRUE(keeps_volumes('a'));
  TaskReport running = report(first, TaskState::kRunning);
  running.status.container = "first";
  running.status.anonymous_volumes = {{"/data", "random"}};
  tell('a', {running});
  pump();
  become(first, TaskState::kFailed);
  EXPECT_EQ(store_.task(first)->status.anonymous_volumes, running.status.anonymous_volumes);

  for (const bool opts_out : {false, true}) {
    ServiceSpec spec = spec_of(opts_out ? "cache" : "web");
    spec.replicas = opts_out ? 1 : 2;
    if (opts_out) spec.labels = {{"shoal.stable", "false"}};
    place(create(spec), 'b');
    EXPECT_FALSE(keeps_volumes('b'));
  }
}

TEST_F(DispatchTest, ANodeIsGreetedWithItsTasksAndAllServices) {
  NetworkSpec mesh;
  mesh.name = "ingress";
  mesh.ingress = true;
  run(CreateNetwork{draw_id<NetworkId>(), mesh, {}});
  const NetworkId ingress = store_.ingress()->id;
  ServiceSpec spec = spec_of("web");
  spec.labels = {{"tier", "front"}};
  spec.ports = {{80, 8080}, {81, 8081, Protocol::kUdp, PublishMode::kHost}};
  const ServiceId web = create(spec);
  const TaskId task = run_one(web, 'a');
  add_node('c');
  register_node('c', 'c');
  register_node(100, 'a');  // again

  const Assignments greeting = told<Assignments>(100)[0];
  EXPECT_TRUE(greeting.complete);
  EXPECT_GT(greeting.services_round, 0U);
  ASSERT_EQ(greeting.tasks.size(), 1U);
  const AssignedTask& assigned = greeting.tasks[0];
  EXPECT_EQ(assigned.task, *store_.task(task));
  EXPECT_EQ(assigned.spec, spec.task);
  EXPECT_EQ(assigned.service_name, "web");
  EXPECT_EQ(assigned.service_labels, spec.labels);
  EXPECT_THAT(assigned.host_ports, ElementsAre(spec.ports[1]));
  EXPECT_FALSE(assigned.stop);
  EXPECT_EQ(greeting.endpoints.size(), 2U) << "on its network and on the ingress network";

  for (const StreamId stream : {StreamId{'c'}, StreamId{100}}) {
    ASSERT_EQ(views(stream).size(), 1U);
    const ServiceView view = views(stream)[0];
    EXPECT_EQ(view.id, web);
    EXPECT_EQ(view.name, "web");
    EXPECT_THAT(view.ports, ElementsAre(spec.ports[0]));
    ASSERT_EQ(view.networks.size(), 1U);
    EXPECT_EQ(view.networks[0].id, network_);
    EXPECT_THAT(view.networks[0].aliases, ElementsAre("web-alias"));
    EXPECT_THAT(view.networks[0].vips, ElementsAre(store_.vips_of(web)[0]->addresses[0].ip));
    ASSERT_EQ(view.backends.size(), 1U);
    EXPECT_EQ(view.backends.begin()->task, task);
    EXPECT_EQ(view.backends.begin()->node, node_id('a'));
    for (const Endpoint* endpoint : store_.endpoints_of_task(task)) {
      EXPECT_THAT(view.backends.begin()->addresses.at(endpoint->network_id),
                  ElementsAre(endpoint->addresses[0].ip));
    }
    EXPECT_TRUE(view.backends.begin()->addresses.contains(ingress));
  }
  EXPECT_THAT(told<Assignments>('c')[0].tasks, IsEmpty()) << "another node's";
}

TEST_F(DispatchTest, ATaskComesWithItsAddressesAndEndsWithoutThem) {
  const ServiceId web = create(spec_of("web"));
  clear();
  const TaskId task = place(web, 'a');
  ASSERT_EQ(told<Assignments>('a').size(), 1U);
  const Assignments come = told<Assignments>('a')[0];
  ASSERT_EQ(come.tasks.size(), 1U);
  ASSERT_EQ(come.endpoints.size(), 1U);
  EXPECT_EQ(come.endpoints[0].task_id, task);
  EXPECT_THAT(told<Assignments>('b'), IsEmpty());

  clear();
  become(task, TaskState::kPreparing, "pulls the image");
  const Assignments receipt = last('a');
  ASSERT_EQ(receipt.tasks.size(), 1U);
  EXPECT_EQ(receipt.tasks[0].task.status.message, "pulls the image");

  become(task, TaskState::kFailed);
  EXPECT_EQ(last('a').removed_endpoints, std::vector{come.endpoints[0].id});
  EXPECT_EQ(last('a').tasks.size(), 1U) << "it is shown until it is forgotten";
  ChangeTasks forget = change(web);
  forget.forget = {task};
  run(forget);
  pump();
  EXPECT_EQ(last('a').removed_tasks, std::vector{task});
  EXPECT_THAT(told<Assignments>('b'), IsEmpty()) << "it never took connections";
}

TEST_F(DispatchTest, ServicesAreToldWhenTheirViewIsAnother) {
  std::vector<ServiceId> services;
  for (int i = 0; i < 100; ++i) services.push_back(create(spec_of("s" + std::to_string(i))));
  const TaskId task = place(services[7], 'a');
  become(task, TaskState::kStarting);
  clear();
  become(task, TaskState::kStarting, "its health check did not pass yet");
  EXPECT_EQ(round('a') + round('b'), 0U);
  become(task, TaskState::kRunning);
  for (const StreamId stream : {'a', 'b'}) {
    ASSERT_EQ(views(stream).size(), 1U) << "and no other";
    EXPECT_EQ(views(stream)[0].backends.size(), 1U);
    EXPECT_GT(round(stream), 0U);
  }
  EXPECT_EQ(shared_['a'].back(), shared_['b'].back()) << "encoded once";

  clear();
  become(task, TaskState::kRunning, "healthy");
  ServiceSpec spec = store_.service(services[7])->spec;
  spec.client_affinity = true;
  run(UpdateService{services[7], 0, spec});
  pump();
  ASSERT_EQ(views('b').size(), 1U);
  EXPECT_TRUE(views('b')[0].client_affinity);

  clear();
  spec.replicas = 5;
  run(UpdateService{services[7], 0, spec});
  pump();
  EXPECT_EQ(round('a') + round('b'), 0U);
  run(RemoveService{services[8]});
  pump();
  EXPECT_EQ(last('b').removed_services, std::vector{services[8]});
  EXPECT_GT(round('b'), 0U);
}

TEST_F(DispatchTest, TasksAreToldOtherLabelsAndPortsOfTheirService) {
  ServiceSpec spec = spec_of("web");
  const ServiceId web = create(spec);
  run_one(web, 'a');
  clear();
  spec.labels["tier"] = "front";
  spec.ports = {{80, 8080, Protocol::kTcp, PublishMode::kHost}};
  run(UpdateService{web, 0, spec});
  pump();
  const Assignments other = last('a');
  ASSERT_EQ(other.tasks.size(), 1U);
  EXPECT_EQ(other.tasks[0].service_labels, spec.labels);
  EXPECT_EQ(other.tasks[0].host_ports, spec.ports);
  EXPECT_THAT(told<Assignments>('b'), IsEmpty());
}

TEST_F(DispatchTest, ATaskStopsWhenNoNodeLeadsToIt) {
  const ServiceId web = create(spec_of("web"));
  const TaskId task = run_one(web, 'a');
  const uint64_t before = round('b');
  clear();
  stop(task);
  EXPECT_EQ(may_stop(task), false);
  ASSERT_EQ(views('b').size(), 1U);
  EXPECT_THAT(views('b')[0].backends, IsEmpty());
  follow('a');
  dispatcher_.services_in_place('b', before);          // of an earlier round
  dispatcher_.services_in_place('b', round('b') + 1);  // of none that it was told of
  pump();
  EXPECT_EQ(may_stop(task), false);
  follow('b');
  EXPECT_EQ(may_stop(task), true);
  become(task, TaskState::kShutdown);
  EXPECT_THAT(last('a').removed_endpoints, ::testing::SizeIs(1));
}

TEST_F(DispatchTest, ATaskOfARemovedServiceStopsInTheSameWay) {
  const ServiceId web = create(spec_of("web"));
  const TaskId task = run_one(web, 'a');
  run(RemoveService{web});
  pump();
  EXPECT_EQ(may_stop(task), false);
  ASSERT_EQ(last('a').tasks.size(), 1U);
  EXPECT_EQ(last('a').tasks[0].spec, TaskSpec());
  follow('a');
  EXPECT_EQ(may_stop(task), false);
  follow('b');
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, WhoSaysNothingIsWaitedForThreeSeconds) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  stop(task);
  follow('a');
  advance(kFollowWithin - milliseconds(1));
  EXPECT_EQ(may_stop(task), false);
  advance(milliseconds(1));
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, WhoHasJustGoneIsWaitedForUntilItIsDown) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  stop(task);
  follow('a');
  EXPECT_EQ(may_stop(task), false);
  dispatcher_.heard('b', now_);
  dispatcher_.closed('b', now_);
  pump();
  EXPECT_EQ(may_stop(task), false) << "its kernel leads connections as before";
  const Duration until_down = Cluster().heartbeat_period * kMissedHeartbeats;
  stay_with('a', until_down - milliseconds(1));
  EXPECT_EQ(may_stop(task), false);
  stay_with('a', milliseconds(1));
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, WhoComesBackFollowsAnew) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  stop(task);
  follow('b');
  register_node(100, 'b');
  EXPECT_GT(round(100), round('b')) << "else it has said so before, and may not say it again";
  follow('a');
  EXPECT_EQ(may_stop(task), false) << "its daemon may have begun with an old state";
  follow(100);
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, ATaskThatTookNoConnectionsStopsAtOnce) {
  const ServiceId web = create(spec_of("web"));
  const TaskId task = place(web, 'a');
  become(task, TaskState::kStarting);
  stop(task);
  EXPECT_EQ(may_stop(task), true);
  become(task, TaskState::kRunning);  // its word and the command crossed each other
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, ANewLeaderWaitsForAllNodesAnew) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  stop(task);
  const uint64_t former = round('a');
  const auto lead = [&] {
    dispatcher_.step_down(unavailable("another leads"));
    pump();
    clear();
    dispatcher_.become_leader(now_);
    register_node('a', 'a');
  };
  lead();
  EXPECT_GT(round('a'), former);
  follow('a');
  EXPECT_EQ(may_stop(task), false) << "b is on its way";
  register_node('b', 'b');
  EXPECT_EQ(may_stop(task), false);
  follow('b');
  EXPECT_EQ(may_stop(task), true);

  lead();
  follow('a');
  const Duration until_down = Cluster().heartbeat_period * kMissedHeartbeats * kNewLeaderFactor;
  stay_with('a', until_down - milliseconds(1));
  EXPECT_EQ(may_stop(task), false);
  stay_with('a', milliseconds(1));
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(DispatchTest, ReportsAreOfTheNodesOwnTasksAndNews) {
  const ServiceId web = create(spec_of("web"));
  const TaskId task = place(web, 'a');
  const size_t before = proposed_;
  tell('b', {report(task, TaskState::kFailed)});
  tell('a', {report(draw_id<TaskId>(), TaskState::kRunning), report(task, TaskState::kPending)});
  pump();
  EXPECT_EQ(proposed_, before);
  EXPECT_EQ(store_.task(task)->status.state, TaskState::kAssigned);
  TaskReport running = report(task, TaskState::kRunning);
  running.status.running_at = WallTime{7};
  tell('a', {running});
  pump();
  EXPECT_EQ(proposed_, before + 1);
  now_ = now_ + kPushInterval;
  tell('a', {running, report(task, TaskState::kRunning)});  // it is known
  pump();
  EXPECT_EQ(proposed_, before + 1);
  dispatcher_.opened(9, node_id('a'), now_);
  tell(9, {running});
  dispatcher_.opened(10, node_id('a'), now_);
  dispatcher_.services_in_place(10, 1);
  pump();
  EXPECT_EQ(closed_[9], invalid_argument("the first message of a session must be Register"));
  EXPECT_EQ(closed_[10], closed_[9]);
}

TEST_F(DispatchTest, TimesOfTasksAreTheLeadersWhateverTheNodesClockSays) {
  const ServiceId web = create(spec_of("web"));
  const WallTime begin{1'700'000'000'000'000'000};
  for (const Duration ahead : {std::chrono::hours(1), std::chrono::hours(-1)}) {
    // At these seconds: it began to run, came into `state`, and the leader hears of it.
    const auto say = [&](const TaskId& task, TaskState state, int ran, int since, int heard) {
      TaskReport made = report(task, state, std::to_string(heard));
      made.status.running_at = begin + ahead + std::chrono::seconds(ran);
      made.status.at = begin + ahead + std::chrono::seconds(since);
      now_ = now_ + kPushInterval;
      dispatcher_.reported('a', {made}, begin + std::chrono::seconds(heard));
      pump();
      const TaskStatus& status = store_.task(task)->status;
      return std::pair((status.running_at - begin) / std::chrono::seconds(1),
                       (status.at - begin) / std::chrono::seconds(1));
    };
    const TaskId task = place(web, 'a');
    EXPECT_THAT(say(task, TaskState::kRunning, 1, 1, 1), testing::Pair(1, 1));
    EXPECT_THAT(say(task, TaskState::kRunning, 1, 1, 5), testing::Pair(1, 1)) << "a new sentence";
    EXPECT_THAT(say(task, TaskState::kFailed, 1, 3, 9), testing::Pair(7, 9)) << "it ran for 2 s";
    EXPECT_THAT(say(place(web, 'a'), TaskState::kFailed, 10, 13, 20), testing::Pair(17, 20));
    EXPECT_THAT(say(place(web, 'a'), TaskState::kFailed, 30, 25, 40), testing::Pair(40, 40));
  }
}

TEST_F(DispatchTest, AFloodOfReportsIsOneCommandInTwentyMilliseconds) {
  const ServiceId web = create(spec_of("web"));
  const TaskId task = place(web, 'a');
  const TaskId other = place(web, 'a');
  const size_t before = proposed_;
  for (int i = 0; i < 1000; ++i) {
    tell('a', {report(task, TaskState::kStarting, std::to_string(i))});
    if (i == 500) tell('a', {report(other, TaskState::kRunning)});
    pump();
    if (i % 100 == 99) advance(milliseconds(2));
  }
  EXPECT_EQ(proposed_, before + 2);
  advance(kPushInterval);
  EXPECT_EQ(store_.task(task)->status.message, "999");
  EXPECT_EQ(store_.task(other)->status.state, TaskState::kRunning);
}

TEST_F(DispatchTest, ALargeServiceIsToldToAllInOnePiece) {
  const ServiceId web = create(spec_of("web"));
  blocked_ = {'a', 'b'};
  create(spec_of("other"));  // these batches stay under way
  tell('a', place_many(web, kSmallView + 1));
  pump();
  for (const StreamId stream : {'a', 'b'}) {
    dispatcher_.written(stream, now_);
    pump();
    EXPECT_EQ(views(stream).back().backends.size(), kSmallView + 1);
  }
  EXPECT_EQ(shared_['a'].back(), shared_['b'].back());
}

TEST_F(DispatchTest, ABusySessionGetsTheLastStateOfServicesInOneBatch) {
  const ServiceId web = create(spec_of("web"));
  blocked_.insert('b');
  create(spec_of("other"));  // this batch stays under way
  clear();
  const TaskId first = run_one(web, 'a');
  const TaskId second = run_one(web, 'a');
  stop(first);
  follow('a');
  EXPECT_EQ(may_stop(first), false) << "b could not be told";
  EXPECT_THAT(told<Assignments>('b'), IsEmpty());
  blocked_.clear();
  dispatcher_.written('b', now_);
  pump();
  ASSERT_EQ(views('b').size(), 1U);
  ASSERT_EQ(views('b')[0].backends.size(), 1U);
  EXPECT_EQ(views('b')[0].backends.begin()->task, second);
  follow('b');
  EXPECT_EQ(may_stop(first), true);
}

TEST_F(DispatchTest, AHostThatShutsDownLeavesLoadBalancingBeforeItsTasksMayStop) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  clear();
  dispatcher_.health_reported('a', {{Code::kHostShuttingDown, "cause", "remedy"}});
  pump();
  advance(milliseconds(100));
  ASSERT_FALSE(views('b').empty());
  EXPECT_THAT(views('b').back().backends, IsEmpty());
  follow('a');
  EXPECT_NE(may_stop(task), true);
  follow('b');
  EXPECT_EQ(may_stop(task), true);
  EXPECT_EQ(store_.task(task)->desired, TaskState::kRunning);

  dispatcher_.health_reported('a', {});
  pump();
  advance(milliseconds(100));
  EXPECT_EQ(views('b').back().backends.size(), 1U);
}

TEST_F(DispatchTest, LargeTasksComeInSeveralMessages) {
  ServiceSpec spec = spec_of("web");
  spec.task.container = std::string(512U << 10, 'x');
  const ServiceId web = create(spec);
  for (int i = 0; i < 20; ++i) place(web, 'a');
  register_node(100, 'a');
  size_t heard = 0;
  for (const Assignments& one : told<Assignments>(100)) {
    EXPECT_LE(one.tasks.size() * spec.task.container.size(), kMaxListedBytes);
    heard += one.tasks.size();
  }
  EXPECT_EQ(heard, 20U);
}

}  // namespace
}  // namespace shoal::manager
