// A new leader works in slices, and admits sessions as fast as their assignments are written.
#include <gtest/gtest.h>

#include "manager/dispatcher/services_fixture.h"

namespace shoal::manager {
namespace {

class Admissions : public ServicesTest {
 protected:
  void elect() {
    dispatcher_.step_down(unavailable("an election"));
    pump();
    closed_.clear();
    clear();
    dispatcher_.become_leader(now_);
  }
  // These nodes register, and read nothing.
  void fill_the_window() {
    for (const char node : std::string("0123456789cdefgh")) {
      add_node(node);
      blocked_.insert(static_cast<StreamId>(node));
      register_node(static_cast<StreamId>(node), node);
    }
    ASSERT_EQ(blocked_.size(), AdmissionQueue::kMaxInFlight);
  }
  // The dispatcher has yet to handle the tasks' start.
  void start_many(size_t tasks) {
    const NetworkSpec wide{.name = "wide", .subnets = {{Prefix::parse("10.200.0.0/16").value()}}};
    network_ =
        std::get<Network>(*apply(control::create_network(store_, wide, {}, draw())).answer).id;
    const ServiceId web = create(spec_of("web"));
    for (size_t started = 0; started < tasks; started += kMaxReported) {
      run(ReportTasks{node_id('a'), place_many(web, kMaxReported)});
    }
  }
};

TEST_F(Admissions, AQueuedNodeHasALiveSessionAndFollowsAWrittenOne) {
  elect();
  fill_the_window();
  register_node('a', 'a');
  dispatcher_.heartbeat('a', now_);
  pump();
  EXPECT_EQ(told<HeartbeatAck>('a').size(), 1U);
  EXPECT_EQ(dispatcher_.state_of(*store_.node(node_id('a'))), NodeState::kReady);
  EXPECT_TRUE(told<Assignments>('a').empty());
  dispatcher_.written('0', now_);
  pump();
  EXPECT_TRUE(last('a').complete);
  EXPECT_EQ(told<Registered>('a').size(), 1U);
}

TEST_F(Admissions, NodesThatDoNotReadLoseTheirPlaces) {
  elect();
  fill_the_window();
  register_node('a', 'a');
  EXPECT_LE(dispatcher_.next_deadline(), now_ + AdmissionQueue::kMaxFlightTime);
  advance(AdmissionQueue::kMaxFlightTime);
  EXPECT_TRUE(last('a').complete);
}

TEST_F(Admissions, ATaskKeepsRunningWhileAQueuedNodeMaySendItConnections) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  stop(task);
  advance(kFollowWithin - AdmissionQueue::kMaxFlightTime / 2);
  fill_the_window();
  register_node(1, 'b');
  advance(AdmissionQueue::kMaxFlightTime * 3 / 4);
  EXPECT_EQ(may_stop(task), false);
}

TEST_F(Admissions, NoNodeSeesAPartlyLoadedView) {
  start_many(2 * kDispatchSlice);
  add_node('0');  // It is loaded last.
  const TaskId task = place(store_.services().front()->id, '0');
  run(ReportTasks{node_id('0'), {report(task, TaskState::kRunning)}});
  elect();
  EXPECT_TRUE(dispatcher_.take_effects(now_).yield);
  register_node('b', 'b');
  EXPECT_TRUE(views('b').empty()) << "only resume() starts the next slice";
  dispatcher_.resume();
  pump();
  ASSERT_EQ(views('b').size(), 1U);
  EXPECT_EQ(views('b').front().backends.size(), 2 * kDispatchSlice + 1);
}

TEST_F(Admissions, ALargeChangeComesInSlicesAndBusySessionsShareTheRest) {
  elect();
  add_node('c');
  for (const char node : {'b', 'c'}) register_node(static_cast<StreamId>(node), node);
  start_many(3 * kDispatchSlice);
  const auto edits = [this] {
    size_t count = 0;
    for (const Assignments& each : told<Assignments>('b')) count += each.backend_edits.size();
    return count;
  };
  shared_.clear();
  blocked_ = {'b', 'c'};
  pump();
  EXPECT_EQ(edits(), kDispatchSlice);
  for (const StreamId stream : std::exchange(blocked_, {})) {
    dispatcher_.written(stream, now_);
    pump();
  }
  EXPECT_EQ(edits(), 3 * kDispatchSlice);
  EXPECT_EQ(shared_['b'], shared_['c']);
}

}  // namespace
}  // namespace shoal::manager
