#include "manager/store/release_records.h"

#include "manager/store/store_fixture.h"
#include "model/container/project.h"

namespace shoal::manager {
namespace {

using StepKind = RecordRelease::Kind;

class ReleaseRecordsTest : public StoreTest {
 protected:
  ReleaseRecordsTest() {
    for (const char* name : {"db", "web"}) {
      ServiceSpec spec;
      spec.name = name;
      spec.task.image = "box:1";
      spec.labels = {{kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}};
      EXPECT_EQ(refusal(CreateService{id_of<ServiceId>(name), spec}), "");
    }
  }
  std::string add(uint64_t number, const std::string& document) {
    return refusal(RecordRelease{"shop", StepKind::kAdd, {.number = number, .document = document}});
  }
  void end(uint64_t number, ReleaseOutcome outcome) {
    EXPECT_EQ(refusal(RecordRelease{"shop", StepKind::kEnd, {number, {}, outcome}}), "");
  }
  const ProjectHistory& history() const { return store_.histories().at("shop"); }
};

TEST_F(ReleaseRecordsTest, TwoDeploymentsCannotShareANumberButOneMayRepeatItself) {
  EXPECT_EQ(add(1, "mine"), "");
  EXPECT_EQ(add(1, "mine"), "");
  EXPECT_THAT(add(1, "yours"), testing::HasSubstr("another deployment of shop has begun"));
  ASSERT_EQ(history().releases.size(), 1U);
  EXPECT_EQ(history().releases[0].created_at, now_);
}

TEST_F(ReleaseRecordsTest, AReleaseThatHasSucceededStaysGood) {
  add(1, "");
  end(1, ReleaseOutcome::kFailed);
  EXPECT_FALSE(history().releases[0].is_good());
  end(1, ReleaseOutcome::kSucceeded);
  end(1, ReleaseOutcome::kFailed);
  EXPECT_TRUE(history().releases[0].is_good());
}

TEST_F(ReleaseRecordsTest, NoRollbackReturnsByItselfToAReleaseThatWasGivenUp) {
  for (const uint64_t number : {1U, 2U}) {
    add(number, "");
    end(number, ReleaseOutcome::kSucceeded);
  }
  end(1, ReleaseOutcome::kUnfinished);  // A rollback ends like this.
  for (const uint64_t number : {3U, 4U}) {
    add(number, "");
    end(number, ReleaseOutcome::kFailed);
    EXPECT_EQ(history().last_good_before(number)->number, 1U);
  }
}

TEST_F(ReleaseRecordsTest, TheReleasesGoWithTheLastService) {
  add(1, "");
  run(RemoveService{id_of<ServiceId>("db")});
  EXPECT_TRUE(store_.histories().contains("shop"));
  run(RemoveService{id_of<ServiceId>("web")});
  EXPECT_TRUE(store_.histories().empty());
}

TEST_F(ReleaseRecordsTest, ADeploymentThatReplacesTheLastServiceKeepsThem) {
  add(1, "");
  for (const char* name : {"db", "web"}) run(RemoveService{id_of<ServiceId>(name), true});
  EXPECT_EQ(history().releases.size(), 1U);
}

}  // namespace
}  // namespace shoal::manager
