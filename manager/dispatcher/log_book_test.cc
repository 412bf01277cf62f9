#include "manager/dispatcher/log_book.h"

#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

// A service with tasks on h1 and h2, and nodes that are sent for their logs.
class LogBookTest : public StoreTest {
 protected:
  LogBookTest() {
    CreateService create{id_of<ServiceId>("web"), {}};
    create.spec.name = "web";
    create.spec.task.image = "web";
    run(create);
    start("t1", "h1");
    start("t2", "h2");
    start("t3", "h2");
  }

  void apply(const Operation& operation) { book_.applied(run(operation).changes, at_); }
  void start(const std::string& task, const std::string& node) {
    ChangeTasks change;
    change.service = id_of<ServiceId>("web");
    change.revision = 1;
    change.create = {{id_of<TaskId>(task), 1, 0, id_of<NodeId>(node), ""}};
    apply(change);
    TaskReport report{id_of<TaskId>(task), {}};
    report.status.state = TaskState::kRunning;
    report.status.container = task + "-container";
    apply(ReportTasks{id_of<NodeId>(node), {report}});
  }
  LogBook::ReaderId read(bool follow, const std::string& target = "web") {
    LogBook::Wanted wanted;
    wanted.target = target;
    wanted.follow = follow;
    wanted.tail = 5;
    const auto reader = book_.open(wanted, at_);
    EXPECT_TRUE(reader.ok()) << reader.error().message;
    return reader.ok() ? *reader : 0;
  }
  // What nodes are sent for since the last look, by node; the rest is kept in effects_.
  std::map<std::string, ReadLogs> sent() {
    effects_ = book_.take_effects();
    std::map<std::string, ReadLogs> out;
    for (const LogBook::Subscription& subscription : effects_.subscriptions) {
      out[store_.node_name(subscription.node)] = subscription.read;
    }
    return out;
  }
  Status say(const ReadLogs& read, const std::string& node, const std::string& task, bool last) {
    std::vector<LogPosition> position;
    if (!task.empty()) position.push_back({id_of<TaskId>(task), {7}, 2});
    const auto reader = book_.take(read.subscription, id_of<NodeId>(node), position, last);
    return reader ? ok_status() : Status(reader.error());
  }
  void pass(Duration time) {
    at_ = at_ + time;
    book_.tick(at_);
  }

  SeededRng rng_{9};
  Instant at_{1'000'000'000};
  LogBook book_{store_, rng_};
  LogBook::Effects effects_;
};

TEST_F(LogBookTest, EachNodeIsSentForItsOwnTasksAndThenItEnds) {
  const auto reader = read(false);
  const auto subscriptions = sent();
  ASSERT_THAT(subscriptions, SizeIs(2));
  const ReadLogs& one = subscriptions.at("h1");
  const ReadLogs& two = subscriptions.at("h2");
  ASSERT_THAT(two.tasks, SizeIs(2));
  EXPECT_EQ(two.tasks[0].container, "t2-container");
  EXPECT_EQ(two.tail, 5U);
  ASSERT_THAT(effects_.news, SizeIs(1));
  EXPECT_THAT(effects_.news[0].tasks, SizeIs(3));

  EXPECT_TRUE(say(one, "h1", "t1", true).ok());
  EXPECT_EQ(say(two, "h2", "t1", false).error().code, ErrorClass::kPermissionDenied)
      << "what it was not sent for";
  EXPECT_EQ(say(two, "h3", "t2", false).error().code, ErrorClass::kNotFound)
      << "another's subscription";
  EXPECT_TRUE(say(two, "h2", "t2", true).ok());
  EXPECT_EQ(say(two, "h2", "t2", true).error().code, ErrorClass::kInvalidArgument)
      << "one at a time";
  book_.taken(one.subscription, at_);
  EXPECT_THAT(book_.take_effects().ended, IsEmpty());
  book_.taken(two.subscription, at_);
  const auto effects = book_.take_effects();
  ASSERT_THAT(effects.ended, SizeIs(1));
  EXPECT_EQ(effects.ended[0].reader, reader);
  EXPECT_TRUE(effects.ended[0].status.ok());
}

TEST_F(LogBookTest, ANodeThatSaysNothingIsNamedAndTheRestIsRead) {
  read(false);
  const auto subscriptions = sent();
  EXPECT_TRUE(say(subscriptions.at("h1"), "h1", "t1", true).ok());
  book_.taken(subscriptions.at("h1").subscription, at_);
  pass(kLogPatience);
  const auto effects = book_.take_effects();
  ASSERT_THAT(effects.news, SizeIs(1));
  EXPECT_THAT(effects.news[0].notice, HasSubstr("node h2 is not responding: the logs of 2 tasks"));
  EXPECT_THAT(effects.ended, SizeIs(1));
}

TEST_F(LogBookTest, ARemovedNodeIsNamedAsSuchAndNotAskedAgain) {
  read(true, "t2");
  const auto subscriptions = sent();
  apply(RemoveNode{id_of<NodeId>("h2"), true});
  book_.unsent(subscriptions.at("h2").subscription, at_);
  const auto effects = book_.take_effects();
  ASSERT_THAT(effects.news, SizeIs(1));
  EXPECT_THAT(effects.news[0].notice, HasSubstr("was removed from the cluster"));
  EXPECT_EQ(book_.next_deadline(), Instant::max());
}

TEST_F(LogBookTest, AReaderWhoDoesNotReadCostsNobodyHisPlace) {
  read(false, "t1");
  const auto subscriptions = sent();
  ASSERT_THAT(subscriptions, SizeIs(1));
  EXPECT_TRUE(say(subscriptions.at("h1"), "h1", "t1", false).ok());
  pass(seconds(3600));
  EXPECT_TRUE(book_.take_effects().empty());
  EXPECT_EQ(book_.next_deadline(), Instant::max());
}

TEST_F(LogBookTest, WhoFollowsIsToldOfLaterTasksFromTheirFirstLine) {
  const auto reader = read(true);
  sent();
  start("t4", "h3");
  const auto subscriptions = sent();
  ASSERT_THAT(subscriptions, SizeIs(1));
  EXPECT_EQ(subscriptions.at("h3").tail, std::nullopt);
  EXPECT_TRUE(subscriptions.at("h3").follow);
  book_.close(reader);
  EXPECT_EQ(say(subscriptions.at("h3"), "h3", "t4", false).error().code, ErrorClass::kNotFound);
  start("t5", "h3");
  EXPECT_TRUE(book_.take_effects().empty());
}

TEST_F(LogBookTest, ForWhoFollowsANodeIsSentAgainFromWhereItWasReadTo) {
  read(true, "t1");
  const ReadLogs first = sent().at("h1");
  EXPECT_TRUE(say(first, "h1", "t1", false).ok());
  book_.taken(first.subscription, at_);
  pass(kLogPatience);
  EXPECT_THAT(sent(), IsEmpty());
  EXPECT_THAT(effects_.news, SizeIs(1));
  pass(kLogAgain);
  const ReadLogs again = sent().at("h1");
  EXPECT_NE(again.subscription, first.subscription);
  EXPECT_EQ(again.tasks[0].read, (LogPosition{id_of<TaskId>("t1"), {7}, 2}));
  pass(kLogPatience + kLogAgain);
  EXPECT_THAT(book_.take_effects().news, IsEmpty()) << "that it is missing is said once";
}

TEST_F(LogBookTest, AfterAChangeOfLeaderNodesHaveTimeToComeBack) {
  read(false, "t1");
  const uint64_t subscription = sent().at("h1").subscription;
  book_.unsent(subscription, at_);
  EXPECT_TRUE(book_.take_effects().empty());
  pass(kSessionAgain);
  const uint64_t again = sent().at("h1").subscription;
  UpdateNode down{.id = id_of<NodeId>("h1")};
  down.status = NodeStatus{NodeState::kDown, "", {}};
  apply(down);
  book_.unsent(again, at_);
  const auto effects = book_.take_effects();
  EXPECT_THAT(effects.news, SizeIs(1)) << "one that is down does not";
  EXPECT_THAT(effects.ended, SizeIs(1));
}

TEST_F(LogBookTest, WhoFollowsIsDoneWithTheServiceOrTheTask) {
  read(true, "t1");
  const ReadLogs one = sent().at("h1");
  EXPECT_TRUE(say(one, "h1", "", true).ok());
  book_.taken(one.subscription, at_);
  EXPECT_THAT(book_.take_effects().ended, SizeIs(1));

  read(true);
  for (const auto& [node, subscription] : sent()) {
    EXPECT_TRUE(say(subscription, node, "", true).ok());
    book_.taken(subscription.subscription, at_);
  }
  EXPECT_THAT(book_.take_effects().ended, IsEmpty()) << "others may start";
  apply(RemoveService{id_of<ServiceId>("web")});
  EXPECT_THAT(book_.take_effects().ended, SizeIs(1));
}

TEST_F(LogBookTest, WhatIsNotThereIsRefused) {
  LogBook::Wanted wanted;
  wanted.target = "wbe";
  EXPECT_THAT(book_.open(wanted, at_).error().message, HasSubstr("no such task or service: wbe"));
  wanted.target = "t";
  EXPECT_EQ(book_.open(wanted, at_).error().code, ErrorClass::kConflict);
  read(true);
  book_.clear(unavailable("another leads"));
  EXPECT_THAT(book_.take_effects().ended, SizeIs(1));
}

}  // namespace
}  // namespace shoal::manager
