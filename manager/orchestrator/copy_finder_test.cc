#include "manager/orchestrator/copy_finder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manager/orchestrator/orchestrator_fixture.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class CopyFinderTest : public OrchestratorTest {
 protected:
  static NodeId id(const std::string& node) { return id_of<NodeId>(node); }
  static ServiceSpec mounting(const std::string& name, uint32_t replicas = 1) {
    ServiceSpec out = spec(replicas);
    out.name = name;
    out.task.container = "data";
    return out;
  }
  static ServiceSpec backup_job() {
    ServiceSpec out = mounting("backup");
    out.mode = ServiceMode::kReplicatedJob;
    out.task.restart.condition = RestartCondition::kNone;
    return out;
  }
  static ServiceSpec of_project(ServiceSpec out) {
    out.labels[kStackLabel] = "shop";
    out.labels[kComposeProjectLabel] = "shop";
    return out;
  }
  void has_files(const std::string& node) { apply(RecordCopies{id(node), {{"data"}}}); }
  void has_mark(const std::string& node, const std::string& to, const std::string& name = "data",
                bool only_mark = false) {
    apply(RecordCopies{id(node), {{name, CopyState::kOutdated, now_, id(to), "", only_mark}}});
  }
  void add(const ServiceSpec& wanted) {
    apply(CreateService{id_of<ServiceId>(wanted.name), wanted});
  }
  void start(const ServiceSpec& wanted) {
    add(wanted);
    pass(3);
  }
  // The service has a record of h3, and no constraint.
  void start_on_h3(const ServiceSpec& wanted) {
    for (const char* name : {"h1", "h2"}) set_availability(name, Availability::kPause);
    start(wanted);
    for (const char* name : {"h1", "h2"}) set_availability(name, Availability::kActive);
  }
  // Returns the node of each wanted task, or the message of a pending one.
  std::vector<std::string> places(const std::string& service) const {
    std::vector<std::string> out;
    for (const Task* task : store_.tasks_of(id_of<ServiceId>(service))) {
      if (task->is_over() || task->desired != TaskState::kRunning) continue;
      out.push_back(is_pending(*task) ? task->status.message : store_.node_name(task->node_id));
    }
    std::ranges::sort(out);
    return out;
  }
  std::string home() const {
    return store_.node_name(store_.slot_records_of("db").at(0)->homes.at(0).node);
  }
};

TEST_F(CopyFinderTest, ASoleReplicaAndAJobStartOnTheNodeWithTheFiles) {
  has_files("h3");
  start(backup_job());
  EXPECT_THAT(places("backup"), ElementsAre("h3"));
  start(mounting("db"));
  EXPECT_THAT(places("db"), ElementsAre("h3"));
}

TEST_F(CopyFinderTest, SeveralCopiesWaitUntilOneIsLeft) {
  has_files("h2");
  has_files("h3");
  start(mounting("db"));
  EXPECT_THAT(places("db"), ElementsAre(HasSubstr("`shoal service use-copy db h2` or `shoal "
                                                  "service use-copy db h3`")));
  ASSERT_EQ(orchestrator_.warnings().size(), 1U);
  EXPECT_EQ(orchestrator_.warnings()[0].code.name(), "slot-waiting");
  apply(RecordCopies{id("h2")});
  propose();
  EXPECT_THAT(places("db"), ElementsAre("h3"));
  EXPECT_TRUE(orchestrator_.warnings().empty());
}

TEST_F(CopyFinderTest, OnlyEligibleNodesCount) {
  has_files("h2");
  has_files("h3");
  ServiceSpec db = mounting("db");
  db.task.placement.constraints = {"node.hostname!=h2"};
  start(db);
  EXPECT_THAT(places("db"), ElementsAre("h3"));
  ServiceSpec own = mounting("own");
  own.task.placement.constraints = {"node.hostname==h1"};
  start(own);
  EXPECT_THAT(places("own"), ElementsAre("h1"));
}

TEST_F(CopyFinderTest, ASilentNodeCountsByItsLastReportAlsoAfterAnElection) {
  has_files("h3");
  set_state("h3", NodeState::kDown);
  orchestrator_.become_leader();
  start(mounting("db"));
  EXPECT_THAT(places("db"), ElementsAre(HasSubstr("slot waits for node h3")));
  set_state("h3", NodeState::kReady);
  pass(2);
  EXPECT_THAT(places("db"), ElementsAre("h3"));
}

TEST_F(CopyFinderTest, TheLastResortOfTheWarningStartsElsewhere) {
  has_files("h3");
  set_availability("h3", Availability::kDrain);
  ServiceSpec db = mounting("db");
  start(db);
  db.task.placement.constraints = {"node.id!=" + id("h3").str()};
  EXPECT_THAT(places("db"), ElementsAre(HasSubstr(db.task.placement.constraints[0])));
  apply(UpdateService{id_of<ServiceId>("db"), 0, db});
  pass(10);
  EXPECT_THAT(places("db"), ElementsAre(::testing::AnyOf("h1", "h2")));
}

TEST_F(CopyFinderTest, TheReportEndsWithItsNodeAndSurvivesALoad) {
  has_files("h3");
  Store loaded;
  for (const Object& object : store_.objects()) loaded.load(object);
  ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
  EXPECT_NE(loaded.copy_on(id("h3"), "data"), nullptr);
  apply(RemoveNode{id("h3"), true});
  EXPECT_TRUE(store_.node_copies().empty());
  EXPECT_THAT(refusal(RecordCopies{id("h3"), {{"data"}}}), HasSubstr("no such node"));
}

TEST_F(CopyFinderTest, SeveralReplicasAndServicesThatOptOutIgnoreTheFiles) {
  has_files("h3");
  start(mounting("web", 3));
  EXPECT_THAT(places("web"), ElementsAre("h1", "h2", "h3"));
  set_availability("h3", Availability::kPause);
  ServiceSpec cache = mounting("cache");
  cache.labels[kStableLabel] = "false";
  start(cache);
  EXPECT_THAT(places("cache"), ElementsAre(::testing::AnyOf("h1", "h2")));
}

TEST_F(CopyFinderTest, TheReplicasOfAProjectStayTogether) {
  start(of_project(mounting("web", 3)));
  const std::string first = places("web").at(0);
  EXPECT_THAT(places("web"), ElementsAre(first, first, first));
}

TEST_F(CopyFinderTest, ServicesThatAreCreatedTogetherShareANodeThatSuitsBoth) {
  ServiceSpec db = mounting("db");
  db.task.placement.constraints = {"node.hostname==h3"};
  add(backup_job());
  add(db);
  add(mounting("viewer"));
  pass(3);
  for (const char* name : {"backup", "db", "viewer"}) EXPECT_THAT(places(name), ElementsAre("h3"));
}

TEST_F(CopyFinderTest, AJobWaitsForTheDatabasesNodeThatNeverReportedItsFiles) {
  start_on_h3(mounting("db"));
  set_state("h3", NodeState::kDown);
  start(backup_job());
  EXPECT_THAT(places("backup"), ElementsAre(HasSubstr("slot waits for node h3")));
  apply(RemoveNode{id("h3"), true});
  pass(11);
  EXPECT_THAT(places("backup"), ElementsAre(HasSubstr("h3 (removed from the cluster)")));
}

TEST_F(CopyFinderTest, AProjectPrefersItsOwnNodeToAnUnmarkedCopy) {
  start_on_h3(of_project(mounting("db")));
  has_files("h2");
  has_files("h3");
  start(of_project(backup_job()));
  EXPECT_THAT(places("backup"), ElementsAre("h3"));
}

TEST_F(CopyFinderTest, AnOutdatedCopyLeadsToItsSilentSuccessor) {
  has_mark("h1", "h3");
  set_state("h3", NodeState::kDown);
  start(mounting("db"));
  EXPECT_THAT(places("db"), ElementsAre(HasSubstr("slot waits for node h3")));
  set_state("h3", NodeState::kReady);  // It has no files any more.
  pass(2);
  EXPECT_THAT(places("db"), ElementsAre(::testing::AnyOf("h2", "h3")));
}

TEST_F(CopyFinderTest, ARecordAndItsPinFollowTheMarksToTheLiveCopy) {
  ServiceSpec db = mounting("db");
  db.task.placement.constraints = {"node.id==" + id("h3").str()};
  start(db);
  rejecting_ = id("h3");  // A node starts no task on an outdated copy.
  has_mark("h3", "h2");
  pass(2);
  EXPECT_EQ(home(), "h3") << "h2 has no files";
  has_mark("h2", "h3");
  pass(2);
  EXPECT_EQ(home(), "h3") << "both copies are outdated";
  has_mark("h2", "h1");
  has_files("h1");
  pass(20);
  EXPECT_EQ(home(), "h1");
  EXPECT_THAT(store_.service_named("db")->spec.task.placement.constraints,
              ElementsAre("node.id==" + id("h1").str()));
  EXPECT_THAT(places("db"), ElementsAre("h1"));
}

TEST_F(CopyFinderTest, ABindFollowsTheMarkOfARemovedDirectoryAboveIt) {
  ServiceSpec db = mounting("db");
  db.task.container = "/srv/shop/db";
  start_on_h3(db);
  has_mark("h3", "h2", "/srv/shop", true);
  propose();
  EXPECT_EQ(home(), "h2");
}

TEST_F(CopyFinderTest, AChoiceAfterTheMoveStands) {
  start_on_h3(mounting("db"));
  SlotRecord record = *store_.slot_records_of("db").at(0);
  record.homes[0].chosen_at = now_ + std::chrono::seconds(1);
  apply(RecordSlots{{record}});
  has_mark("h3", "h2");
  has_files("h2");
  pass(2);
  EXPECT_EQ(home(), "h3");
}

class CopySurveyTest : public CopyFinderTest {
 protected:
  CopySurveyTest() {
    orchestrator_.set_survey(survey_);
    apply(RaiseClusterVersion{state_version()});
  }

  // Does what the leader's loop does, and returns the nodes that are asked.
  std::vector<NodeId> turn(Duration later = std::chrono::milliseconds(10)) {
    time_ = time_ + later;
    propose();
    const CopySurvey::Effects effects = survey_.take_effects(time_);
    if (!effects.ask.empty()) question_ = effects.question;
    for (const RecordCopies& command : effects.commands) {
      if (stores_) apply(command);
      survey_.answered(command.node, stores_, time_);
    }
    for (const ServiceId& service : effects.wake) orchestrator_.wake(service);
    propose();
    return effects.ask;
  }
  void answer(const std::string& node, std::vector<DataCopy> list = {}) {
    survey_.reported(id(node), question_, std::move(list));
  }

  CopySurvey survey_{store_};
  Instant time_;
  uint64_t question_ = 0;
  bool stores_ = true;
};

TEST_F(CopySurveyTest, NoTaskIsPlacedBeforeTheAnswersAreStored) {
  add(mounting("db"));
  EXPECT_THAT(turn(), ElementsAre(id("h1"), id("h2"), id("h3")));
  answer("h1");
  answer("h2");
  survey_.reported(id("h3"), 0, std::vector<DataCopy>());
  EXPECT_THAT(turn(), ElementsAre(id("h3"))) << "its list is older than the question";
  stores_ = false;
  answer("h3", {{"data"}});
  turn();
  turn(CopySurvey::kAnswerTime);
  EXPECT_THAT(places("db"), ElementsAre());
  stores_ = true;
  turn(CopySurvey::kStoreAgain);
  turn();
  EXPECT_THAT(places("db"), ElementsAre("h3"));
  EXPECT_EQ(survey_.next_deadline(), Instant::max());
}

TEST_F(CopySurveyTest, ANodeThatDoesNotAnswerCountsByItsLastReport) {
  has_files("h2");
  set_state("h3", NodeState::kDown);
  add(mounting("db"));
  EXPECT_THAT(turn(), ElementsAre(id("h1"), id("h2")));
  answer("h1");
  turn();
  EXPECT_THAT(places("db"), ElementsAre());
  turn(CopySurvey::kAnswerTime);
  EXPECT_THAT(places("db"), ElementsAre("h2"));
}

TEST_F(CopySurveyTest, AServiceThatIsCreatedDuringARoundWaitsForTheNext) {
  add(mounting("db"));
  turn();
  add(backup_job());
  turn();
  for (const char* node : {"h1", "h2", "h3"}) answer(node);
  turn();
  EXPECT_EQ(places("db").size(), 1U);
  EXPECT_THAT(places("backup"), ElementsAre());
  EXPECT_EQ(turn().size(), 3U);
}

TEST_F(CopySurveyTest, ARecordFollowsOnlyTheMarksOfNodesThatAnswer) {
  has_files("h3");
  add(mounting("db"));
  turn();
  turn(CopySurvey::kAnswerTime);
  pass(3);
  has_mark("h3", "h2");
  has_files("h2");
  turn();
  turn(CopySurvey::kAnswerTime);
  EXPECT_EQ(home(), "h3");
  pass(11);
  turn();
  for (const char* node : {"h1", "h2", "h3"}) survey_.reported(id(node), question_, std::nullopt);
  turn();
  EXPECT_EQ(home(), "h2");
}

TEST_F(CopyFinderTest, ReportsWaitForTheClusterVersionAndDelayNoTask) {
  CopySurvey survey(store_);
  add(mounting("db"));
  survey.reported(id("h3"), 0, std::vector<DataCopy>{{"data"}});
  EXPECT_TRUE(survey.take_ticket(*store_.service_named("db")));
  EXPECT_TRUE(survey.take_effects(Instant()).commands.empty());
  apply(RaiseClusterVersion{state_version()});
  EXPECT_EQ(survey.take_effects(survey.next_deadline()).commands.size(), 1U);
}

}  // namespace
}  // namespace shoal::manager
