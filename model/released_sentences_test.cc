// Release 0.4.0 has stored these sentences. Never change one to make a test pass.
#include "model/released_sentences.h"

#include <gtest/gtest.h>

#include "model/node_conditions.h"
#include "model/task_conditions.h"
#include "model/wire/common_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::manager {
namespace {

// 0.4.0 stored the sentence without the conditions.
void expect_as_released(const NodeStatus& status, const std::string& sentence) {
  SCOPED_TRACE(sentence);
  common::NodeStatus released;
  released.set_state(wire::to_wire(status.state));
  released.set_message(sentence);
  EXPECT_EQ(*wire::from_wire(released), status);
}

TEST(ReleasedSentences, ADownNodeIsWrittenAndReadAsBefore) {
  const auto down = [](NodeCondition condition, WallTime until) {
    return node_status(NodeState::kDown, only_condition(condition, until));
  };
  const WallTime until{1'767'323'045'678'000'000};
  expect_as_released(node_status(NodeState::kDown, {}), "no heartbeat");
  expect_as_released(down(NodeCondition::kNoSession, {}),
                     "no session with the managers, although it still gossips");
  expect_as_released(down(NodeCondition::kDaemonDown, until),
                     "shoald is down, and its workloads are kept until 2026-01-02T03:04:05Z");
  expect_as_released(
      down(NodeCondition::kHeld, until),
      "most nodes fell silent together, so its tasks are held until 2026-01-02T03:04:05Z");
}

TEST(ReleasedSentences, EachWarningHasItsSentenceAndOutranksTheEarlierOnes) {
  const std::pair<Code, const char*> rows[] = {
      {Code::kClockSkew, ""},
      {Code::kProcessLimit, "the limit on processes is nearly reached"},
      {Code::kOpenFilesLimit, "the limit on open files is nearly reached"},
      {Code::kNeighborTableFull, "the neighbor table is too small"},
      {Code::kConntrackTableFull, "the conntrack table is nearly full"},
      {Code::kDiskFull, "a disk is full or read-only"},
      {Code::kContainerdHung, "containerd does not answer"},
      {Code::kDiskStalled, "a disk does not answer"},
      {Code::kContainerdUnreachable, "containerd is unreachable"},
      {Code::kHostShuttingDown, "the host is shutting down"},
  };
  std::vector<HealthWarning> all;
  for (const auto& [code, sentence] : rows) {
    all.push_back({code});
    const NodeConditions alone = reported_conditions(std::span(all).last(1));
    expect_as_released(node_status(NodeState::kReady, alone), sentence);
    EXPECT_EQ(node_status(NodeState::kReady, reported_conditions(all)).message, sentence);
  }
}

TEST(ReleasedSentences, ADamagedTimeLeavesTheConditionWithoutAnEnd) {
  const std::string held = "most nodes fell silent together, so its tasks are held until ";
  for (const char* time : {"", "soon", "2026-13-02T03:04:05Z", "9999-01-02T03:04:05Z"}) {
    EXPECT_EQ(released_conditions(held + time), only_condition(NodeCondition::kHeld)) << time;
  }
}

TEST(ReleasedSentences, ATaskWithoutAReasonGetsThatOfItsSentence) {
  const auto read = [](TaskState state, const char* sentence) {
    const TaskStatus status = *wire::from_wire(wire::to_wire(TaskStatus{state, {}, {}, sentence}));
    return status.reason;
  };
  const std::tuple<TaskState, TaskReason, const char*> rows[] = {
      {TaskState::kPending, TaskReason::kNoAddress,
       "network \"shop\" has no free IPv4 address: 2 addresses, 2 used, 0 quarantined, 0 free; "
       "detach endpoints or create the network with a larger --subnet"},
      {TaskState::kPending, TaskReason::kOlderDaemon,
       "the task is placed when it is due to start, because node h2 runs an older shoald"},
      {TaskState::kPending, TaskReason::kSlotWaits,
       "slot waits for node h2 (availability is drain): run `shoal node activate h2`"},
      {TaskState::kPending, TaskReason::kHomeHung,
       "waiting for node h2 (a disk does not answer), which has the slot's data: repair the node, "
       "or drain the node to start without the data"},
      {TaskState::kPending, TaskReason::kNone, "waiting for generic resources on node h2"},
      {TaskState::kRejected, TaskReason::kGivenUp,
       "the node gave up the task: the disk of /var/lib/shoal does not complete writes"},
      {TaskState::kStarting, TaskReason::kStorageInUse,
       "waiting for container db, which has this task's storage open: its service was removed"},
  };
  for (const auto& [state, reason, sentence] : rows) {
    EXPECT_EQ(read(state, sentence), reason) << sentence;
    EXPECT_EQ(read(TaskState::kFailed, sentence), TaskReason::kNone) << sentence;
  }
}

TEST(ReleasedSentences, TypesOutrankTheSentenceEvenIfOnlyALaterReleaseKnowsThem) {
  const NodeStatus node{NodeState::kReady,
                        "a disk does not answer",
                        {},
                        {{NodeCondition::kDiskFull, {}}, {NodeCondition{999}, {5}}}};
  EXPECT_EQ(*wire::from_wire(wire::to_wire(node)), node);
  EXPECT_FALSE(is_hung(node));
  const TaskStatus task{.state = TaskState::kRejected,
                        .message = "the node gave up the task",
                        .reason = TaskReason{999}};
  EXPECT_EQ(*wire::from_wire(wire::to_wire(task)), task);
  EXPECT_FALSE(is_given_up(task));
}

}  // namespace
}  // namespace shoal::manager
