#include "manager/dispatcher/recovery_reports.h"

#include "manager/dispatcher/services_fixture.h"
#include "manager/wire/store_wire.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

// Node a is awaited, and the stable service db has a task that is assigned to node b.
class RecoveryReportsTest : public ServicesTest {
 protected:
  static constexpr StreamId kStream = 1000;

  RecoveryReportsTest() {
    spec_.labels[kStableLabel] = "true";
    db_ = create(spec_);
    run(RecoverNode{node_id('a'), NodeRecovery{.awaited_since = draw().now}});
    task_ = place(db_, 'b');
  }

  void connect(StreamId stream = kStream) {
    const Node node = *store_.node(node_id('a'));
    dispatcher_.opened(stream, node.id, now_);
    dispatcher_.registered(stream, node.description, node.addresses, now_);
    pump();
  }
  void hold(const Holdings& holdings) {
    const Node node = *store_.node(node_id('a'));
    for (const Command& command : plan_holdings(store_, node, holdings, nullptr, draw())) {
      apply(wire::decode_command(wire::encode_command(command)));
    }
    pump();
  }
  void greet(StreamId stream = kStream) {
    connect(stream);
    ASSERT_TRUE(dispatcher_.take_holdings(stream));
    dispatcher_.holdings_stored(stream);
    pump();
  }
  void report_unknown(std::set<std::string> services, StreamId stream = kStream) {
    dispatcher_.unknown_tasks_reported(stream, std::move(services));
    pump();
  }
  bool waits(const TaskId& task) {
    std::optional<bool> out;
    for (const Assignments& one : told<Assignments>('b')) {
      for (const AssignedTask& assigned : one.tasks) {
        if (assigned.task.id == task) out = assigned.wait;
      }
    }
    EXPECT_TRUE(out.has_value());
    return out.value_or(false);
  }
  const NodeRecovery& recovery() const { return store_.node(node_id('a'))->recovery; }
  Prefix address(const NetworkId& network, unsigned offset) const {
    const Prefix& subnet = store_.network(network)->subnets.front().prefix;
    return {subnet.first().plus(offset), subnet.length};
  }
  Endpoint standalone(const std::string& name, unsigned offset) {
    Endpoint out{draw_id<EndpointId>(), network_, node_id('a')};
    out.spec.name = name;
    out.addresses = {address(network_, offset)};
    out.mac = Mac::from_random(offset);
    return out;
  }

  ServiceSpec spec_ = spec_of("db");
  ServiceId db_;
  TaskId task_;
};

TEST_F(RecoveryReportsTest, AnAwaitedNodeGetsItsAssignmentsAfterItsHoldingsAreStored) {
  connect();
  EXPECT_TRUE(told<Registered>(kStream).at(0).asks_holdings);
  report_unknown({});
  EXPECT_TRUE(recovery().must_report()) << "the node has no assignments to compare with";
  EXPECT_TRUE(dispatcher_.take_holdings(kStream));
  EXPECT_FALSE(dispatcher_.take_holdings(kStream));
  stay_with(kStream, seconds(3));
  EXPECT_TRUE(told<Assignments>(kStream).empty());
  dispatcher_.holdings_stored(kStream);
  pump();
  EXPECT_TRUE(told<Assignments>(kStream).at(0).complete);
}

TEST_F(RecoveryReportsTest, AnAssignedTaskStartsOnlyWhenTheUnknownOneHasStopped) {
  EXPECT_TRUE(waits(task_));
  EXPECT_FALSE(waits(place(create(spec_of("web")), 'b')));
  greet();
  report_unknown({"db"});
  EXPECT_TRUE(waits(task_));
  report_unknown({});
  EXPECT_FALSE(waits(task_));
  EXPECT_TRUE(store_.recovering_nodes().empty());
  connect(kStream + 1);
  EXPECT_FALSE(told<Registered>(kStream + 1).at(0).asks_holdings);
  EXPECT_FALSE(dispatcher_.take_holdings(kStream + 1));
}

TEST_F(RecoveryReportsTest, ARunningTaskGoesOn) {
  become(task_, TaskState::kRunning);
  EXPECT_FALSE(waits(task_));
  EXPECT_EQ(may_stop(task_), false);
}

TEST_F(RecoveryReportsTest, ANewLeaderKeepsWaitingAndAsksAgain) {
  greet();
  report_unknown({"db"});
  dispatcher_.step_down(unavailable("election"));
  pump();
  clear();
  dispatcher_.become_leader(now_);
  register_node('b', 'b');
  EXPECT_TRUE(waits(task_));
  greet(kStream + 1);
  report_unknown({}, kStream + 1);
  EXPECT_FALSE(waits(task_));
}

TEST_F(RecoveryReportsTest, ALostReportIsProposedAgain) {
  greet();
  hold_ = true;
  report_unknown({});
  hold_ = false;
  EXPECT_TRUE(waits(task_));
  stay_with('b', RecoveryReports::kRetry);
  EXPECT_FALSE(waits(task_));
}

TEST_F(RecoveryReportsTest, AnAwaitedNodeThatHadNotRegisteredIsNotRemoved) {
  add_node('c');
  add_node('d');
  run(RecoverNode{node_id('c'), NodeRecovery{.awaited_since = draw().now}});
  stay_with('b', std::chrono::minutes(10));
  EXPECT_NE(store_.node(node_id('c')), nullptr);
  EXPECT_EQ(store_.node(node_id('d')), nullptr);
}

TEST_F(RecoveryReportsTest, AReleaseEndsTheWaitForANodeThatHasNotReported) {
  EXPECT_TRUE(waits(task_));
  spec_.labels[kReleaseLabel] = recovery_token(store_);
  run(UpdateService{db_, 0, spec_});
  pump();
  EXPECT_FALSE(waits(task_));
}

TEST_F(RecoveryReportsTest, AllocationSkipsTheAddressesThatANodeHasHeardOf) {
  const NetworkId front = add_network("front");
  Holdings holdings;
  // The list also has the gateway, a known endpoint, another subnet and an unknown network.
  for (unsigned i = 0; i < 200; ++i) holdings.addresses.emplace_back(front, address(front, i).ip);
  holdings.addresses.emplace_back(network_, store_.vips_of(db_).at(0)->addresses.at(0).ip);
  holdings.addresses.emplace_back(network_, address(front, 9).ip);
  holdings.addresses.emplace_back(draw_id<NetworkId>(), address(front, 9).ip);
  hold(holdings);
  hold(holdings);
  EXPECT_EQ(store_.usage(network_, draw().now).at(0).quarantined, 0U);
  const control::Draw later{draw().now + std::chrono::hours(24), rng_};
  const Outcome made =
      apply(control::attach_endpoint(store_, {}, "front", node_id('b'), {}, later));
  EXPECT_EQ(std::get<Endpoint>(*made.answer).addresses.at(0), address(front, 200));
}

TEST_F(RecoveryReportsTest, AnOverlayThatANodeHasAsEncryptedIsEncryptedAgain) {
  ASSERT_FALSE(is_encrypted(store_.network(network_)->spec));
  hold({});
  EXPECT_FALSE(is_encrypted(store_.network(network_)->spec));

  Holdings holdings;
  holdings.encrypted = {{network_, OverlayTransport::kEsp},
                        {draw_id<NetworkId>(), OverlayTransport::kTunnel}};
  hold(holdings);
  const Network encrypted = *store_.network(network_);
  EXPECT_EQ(overlay_transport(encrypted.spec), OverlayTransport::kEsp);
  EXPECT_EQ(encrypted.update.stage, NetworkUpdate::Stage::kFinish) << "no node accepts cleartext";

  hold(holdings);
  hold({});
  EXPECT_EQ(*store_.network(network_), encrypted);
}

TEST_F(RecoveryReportsTest, ALateReportDoesNotUndoADecryptionSinceTheRecovery) {
  UpdateNetwork decrypt{network_};
  decrypt.update.stage = NetworkUpdate::Stage::kFinish;
  decrypt.update.edit.encrypted = false;
  apply(Command{draw().now, 0, decrypt});
  const WallTime decrypted_at = store_.network(network_)->updated_at;
  Holdings holdings;
  holdings.encrypted = {{network_, OverlayTransport::kTunnel}};
  for (const bool is_newer : {true, false}) {
    const WallTime recovery{decrypted_at.nanoseconds + (is_newer ? -1 : 1)};
    run(RecoverNode{node_id('a'), NodeRecovery{.awaited_since = recovery}});
    hold(holdings);
    EXPECT_EQ(is_encrypted(store_.network(network_)->spec), !is_newer);
  }
}

TEST_F(RecoveryReportsTest, AnEndpointIsAdoptedIfItsNetworkExistsAndItsNameAndAddressAreFree) {
  EndpointSpec rival{.name = "taken", .addresses = {address(network_, 50).ip}};
  apply(control::attach_endpoint(store_, {}, "back", node_id('b'), rival, draw()));
  Holdings holdings;
  holdings.endpoints = {standalone("kept", 40), standalone("taken", 41), standalone("other", 50),
                        standalone("lost", 42)};
  holdings.endpoints.back().network_id = draw_id<NetworkId>();
  holdings.addresses = {{network_, address(network_, 40).ip}};
  hold(holdings);
  const auto adopted = store_.endpoints_of_node(node_id('a'));
  ASSERT_EQ(adopted.size(), 1U);
  const Endpoint& kept = holdings.endpoints.front();
  EXPECT_EQ(std::tie(adopted[0]->id, adopted[0]->addresses, adopted[0]->mac),
            std::tie(kept.id, kept.addresses, kept.mac));

  apply(Command{draw().now, 0, DetachEndpoint{kept.id, {}}, kept.id.str()});
  hold(holdings);
  EXPECT_EQ(store_.endpoint(kept.id), nullptr) << "an operator has disconnected it by force";
}

TEST_F(RecoveryReportsTest, AHostThatJoinedAfterTheBackupIsAwaitedUntilTheRelease) {
  Holdings holdings;
  holdings.hostnames = {{node_id('b'), "b"}, {node_id('x'), "late"}};
  holdings.backends["db"] = {node_id('b')};
  hold(holdings);
  EXPECT_TRUE(recovery().elsewhere.empty()) << "the replica serves on a known node";
  for (const std::vector<NodeId>& nodes : {std::vector<NodeId>(), std::vector{node_id('x')}}) {
    run(RecoverNode{node_id('a'), NodeRecovery{.awaited_since = draw().now}});
    holdings.backends["db"] = nodes;
    hold(holdings);
    EXPECT_EQ(recovery().elsewhere, (Labels{{"db", "late"}}));
  }
  greet();
  report_unknown({});
  EXPECT_TRUE(waits(task_));
  ServiceSpec released = spec_;
  released.labels[kReleaseLabel] = recovery_token(store_);
  for (const ServiceSpec& spec : {released, spec_}) {
    run(UpdateService{db_, 0, spec});
    pump();
    EXPECT_FALSE(waits(task_));
  }
}

TEST_F(RecoveryReportsTest, TheMarkSurvivesASnapshot) {
  const NodeRecovery whole{draw().now, {"", "db"}, {{"db", "late"}}};
  run(RecoverNode{node_id('a'), whole});
  const auto objects = wire::decode_snapshot(wire::encode_snapshot(store_.objects()));
  ASSERT_TRUE(objects.ok());
  EXPECT_EQ(*objects, store_.objects());
  EXPECT_EQ(recovery(), whole);
}

}  // namespace
}  // namespace shoal::manager
