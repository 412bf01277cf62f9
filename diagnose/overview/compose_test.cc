#include "diagnose/overview/compose.h"

#include <gmock/gmock.h>

#include "model/services.h"

namespace shoal::diagnose {
namespace {

using manager::TaskState;

// Each added task is newer than those before it.
services::Task& add_task(OverviewFacts& facts, uint32_t slot, TaskState state,
                         TaskState desired = TaskState::kRunning) {
  services::Task& task = *facts.tasks.add_tasks()->mutable_task();
  task.set_id(std::to_string(facts.tasks.tasks_size()));
  task.set_created_at(facts.tasks.tasks_size());
  task.set_service_id(std::string(25, 's'));
  task.set_node_id(std::string(25, 'n'));
  task.set_slot(slot);
  task.set_desired(static_cast<uint32_t>(desired));
  task.mutable_status()->set_state(static_cast<uint32_t>(state));
  return task;
}

void report_path(OverviewFacts& facts, const char* node, const char* peer,
                 agent::Path::Direction direction, agent::Path::State state = agent::Path::BROKEN) {
  facts.paths.emplace_back().set_node_id(node);
  agent::Path& path = *facts.paths.back().add_paths();
  path.set_peer_id(peer);
  path.set_port("4789/udp");
  path.set_state(state);
  path.set_direction(direction);
}

TEST(Overview, ShowsTheCurrentTaskOfEachSlot) {
  OverviewFacts facts;
  add_task(facts, 1, TaskState::kFailed, TaskState::kShutdown).mutable_status()->set_message("oom");
  add_task(facts, 1, TaskState::kReady, TaskState::kReady);
  add_task(facts, 2, TaskState::kRunning, TaskState::kShutdown);  // Its node is down.
  add_task(facts, 2, TaskState::kRunning);
  add_task(facts, 3, TaskState::kFailed, TaskState::kRemove);
  add_task(facts, 4, TaskState::kRejected);
  const auto overview = compose_overview(facts);
  std::vector<std::string> seen;
  for (const auto& task : overview.tasks()) {
    seen.push_back(task.id() + " " + task.state() + " " + task.last_error());
  }
  EXPECT_THAT(seen, testing::ElementsAre("2 ready oom", "6 rejected ", "4 running "));
}

TEST(Overview, AServiceHasItsStackAndTheFindingsOfDoctor) {
  OverviewFacts facts;
  control::ServiceState& state = *facts.services.add_services();
  state.set_wanted(1);
  state.set_running(1);
  state.mutable_service()->set_id(std::string(25, 's'));
  (*state.mutable_service()->mutable_spec()->mutable_labels())["com.docker.stack.namespace"] =
      "shop";
  for (const TaskState each : {TaskState::kFailed, TaskState::kFailed, TaskState::kRunning}) {
    add_task(facts, 1, each).mutable_status()->set_running_at(1);
  }
  const auto overview = compose_overview(facts);
  EXPECT_EQ(overview.services(0).stack(), "shop");
  ASSERT_EQ(overview.services(0).problems_size(), 1);
  EXPECT_EQ(overview.services(0).problems(0).code(), "task-failing");
  EXPECT_EQ(overview.services(0).problems(0).severity(), "warning");
  ASSERT_EQ(overview.tasks_size(), 1);
  EXPECT_TRUE(overview.tasks(0).looping());
}

TEST(Overview, MergesTheReportsOfBothEndsOfAPath) {
  OverviewFacts facts;
  report_path(facts, "a", "b", agent::Path::INBOUND);
  report_path(facts, "b", "a", agent::Path::OUTBOUND);
  report_path(facts, "a", "c", agent::Path::OUTBOUND);
  report_path(facts, "c", "a", agent::Path::OUTBOUND);
  report_path(facts, "a", "d", agent::Path::UNDETERMINED);
  report_path(facts, "a", "e", agent::Path::UNDETERMINED, agent::Path::UNKNOWN);
  const auto overview = compose_overview(facts);
  std::vector<std::string> seen;
  for (const auto& path : overview.paths()) {
    seen.push_back(path.from_id() + path.to_id() + " " + path.direction());
  }
  EXPECT_THAT(seen, testing::ElementsAre("ba one-way", "ac both", "ad unknown"));
}

TEST(Overview, ListsEachRouteOnceWithItsRelayAndItsRoundTripTime) {
  OverviewFacts facts;
  common::Node& relay = *facts.nodes.add_nodes();
  relay.set_id("r");
  relay.mutable_description()->set_hostname("h1");
  report_path(facts, "a", "b", agent::Path::UNDETERMINED, agent::Path::HEALTHY);
  report_path(facts, "b", "a", agent::Path::UNDETERMINED, agent::Path::HEALTHY);
  report_path(facts, "a", "d", agent::Path::BOTH);
  report_path(facts, "a", "c", agent::Path::UNDETERMINED, agent::Path::LOSSY);
  agent::Path& path = *facts.paths.back().mutable_paths(0);
  path.set_relay("h1");
  path.set_round_trip_us(1500);
  path.set_measured_probes(40);
  path.set_lost_probes(8);
  common::TunnelPath& tunnel = *facts.paths.back().add_tunnels();
  tunnel.set_peer_id("e");
  tunnel.set_route(common::TunnelPath::RELAYED);
  tunnel.set_relay_id("r");
  tunnel.set_round_trip_us(900);
  relay.mutable_addresses()->set_nat_address("192.0.2.1");
  const auto overview = compose_overview(facts);
  std::vector<std::string> seen;
  for (const auto& route : overview.routes()) {
    seen.push_back(route.from_id() + route.to_id() + (route.relayed() ? " via " : "") +
                   route.relay_id() + " " + std::to_string(route.round_trip_us()) + " " +
                   std::to_string(route.loss_percent()));
  }
  EXPECT_THAT(seen, testing::ElementsAre("ac via r 1500 20", "ae via r 900 0", "ab 0 0"));
  EXPECT_EQ(overview.paths(0).code(), "packet-loss");
  EXPECT_TRUE(overview.nodes(1).behind_nat());
}

TEST(Overview, CutsAHugeClusterAndKeepsItsFailures) {
  OverviewFacts facts;
  for (uint32_t slot = 1; slot <= 40'000; ++slot) add_task(facts, slot, TaskState::kRunning);
  add_task(facts, 40'001, TaskState::kFailed);
  for (int i = 0; i < 300; ++i) {
    auto& spec = *facts.services.add_services()->mutable_service()->mutable_spec();
    for (int k = 0; k < 40; ++k) (*spec.mutable_labels())[std::to_string(k)].assign(600, 'x');
  }
  const auto overview = compose_overview(facts);
  EXPECT_LT(overview.ByteSizeLong(), 4U << 20);
  EXPECT_EQ(overview.services_size(), 300);
  EXPECT_GT(overview.tasks_size(), 10'000);
  EXPECT_EQ(overview.tasks(0).state(), "failed");
  EXPECT_THAT(overview.notices(), testing::ElementsAre(testing::HasSubstr("tasks are not shown"),
                                                       testing::HasSubstr("labels are not shown")));
}

TEST(Overview, LeavesOutCommandLines) {
  OverviewFacts facts;
  for (const char* action : {"exec_start: login --password hunter2", "die"}) {
    facts.events.records.push_back(std::make_shared<events::Record>(events::Record{
        "container", action, "id", {{"name", "web"}, {"exitCode", "1"}, {"label", "hunter2"}}}));
  }
  const auto overview = compose_overview(facts);
  ASSERT_EQ(overview.events_size(), 1);
  EXPECT_EQ(overview.events(0).name(), "web");
  EXPECT_EQ(overview.SerializeAsString().find("hunter2"), std::string::npos);
}

}  // namespace
}  // namespace shoal::diagnose
