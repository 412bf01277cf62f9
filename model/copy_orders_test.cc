#include "model/copy_orders.h"

#include <gmock/gmock.h>

#include "base/types/error_reason.h"

namespace shoal::manager {
namespace {

class JudgeCopyTest : public ::testing::Test {
 protected:
  using Kind = CopyOrder::Kind;

  Result<CopyStep> judge(Kind kind, const std::string& source = "") const {
    const CopyOrder order{name_, kind, kind == Kind::kAny ? "" : "order", WallTime{20}, source};
    return judge_copy({{order}, "db", 1, "h1"}, name_, facts_);
  }
  std::string refusal(Kind kind) const {
    const Result<CopyStep> step = judge(kind);
    return step ? "" : step.error().message;
  }
  void mark(int64_t at = 10) { facts_.mark = OutdatedMark{NodeId(), "h2", "move", WallTime{at}}; }

  std::string name_ = "data";
  CopyFacts facts_{.has_files = true};
};

TEST_F(JudgeCopyTest, OnlyAChoiceStartsATaskOnAnOutdatedCopy) {
  EXPECT_EQ(judge(Kind::kAny).value(), CopyStep::kUse);
  EXPECT_EQ(judge(Kind::kRecorded).value(), CopyStep::kUse);
  mark();
  for (const Kind kind : {Kind::kAny, Kind::kRecorded}) {
    EXPECT_THAT(refusal(kind), ::testing::ContainsRegex("use-copy db h2`.*use-copy db h1`$"));
  }
  EXPECT_EQ(judge(Kind::kChosen).value(), CopyStep::kAdopt);
}

TEST_F(JudgeCopyTest, AJobIsAdvisedAConstraint) {
  mark();
  const Result<CopyStep> step = judge_copy({{}, "backup", 0, "h1"}, name_, facts_);
  ASSERT_FALSE(step.ok());
  EXPECT_THAT(step.error().message,
              ::testing::ContainsRegex("--constraint-add .?node.hostname!=h1"));
  EXPECT_THAT(step.error().message, ::testing::Not(::testing::HasSubstr("use-copy")));
}

TEST_F(JudgeCopyTest, AChoiceDoesNotOverrideALaterMove) {
  mark(30);
  EXPECT_THAT(refusal(Kind::kChosen), ::testing::HasSubstr("is outdated"));
  mark();
  facts_.last_order = "order";
  EXPECT_THAT(refusal(Kind::kChosen), ::testing::HasSubstr("is outdated"));
}

TEST_F(JudgeCopyTest, TheMarkOfARemovedCopyStopsOnlyTheSlotThatExpectsIt) {
  mark();
  facts_.has_files = false;
  EXPECT_THAT(refusal(Kind::kRecorded), ::testing::EndsWith("use-copy db h2`"));
  EXPECT_EQ(judge(Kind::kAny).value(), CopyStep::kAdopt);
}

TEST_F(JudgeCopyTest, AReleasedSlotStartsEmptyOnce) {
  EXPECT_EQ(judge(Kind::kEmpty).value(), CopyStep::kSetAside);
  facts_.user = "backup";
  EXPECT_THAT(refusal(Kind::kEmpty), ::testing::HasSubstr("stop container backup"));
  facts_.last_order = "order";
  EXPECT_EQ(judge(Kind::kEmpty).value(), CopyStep::kUse);
}

TEST_F(JudgeCopyTest, OnlyAMarkedPathIsSetAside) {
  name_ = "/srv/data";
  EXPECT_THAT(refusal(Kind::kEmpty), ::testing::HasSubstr("path /srv/data on node h1 has files"));
  mark();
  EXPECT_EQ(judge(Kind::kEmpty).value(), CopyStep::kSetAside);
}

TEST_F(JudgeCopyTest, ACopyComesBackWhenNoContainerUsesItsPlace) {
  EXPECT_EQ(judge(Kind::kChosen, "data.set-aside").value(), CopyStep::kBringBack);
  facts_.user = "db.1";
  EXPECT_EQ(judge(Kind::kChosen, "data.set-aside").error().reason, ErrorReason::kSecondWriter);
}

TEST(CopyNames, ACopyThatWasSetAsideTellsItsOriginal) {
  for (const int number : {1, 2, 100}) {
    EXPECT_EQ(original_of_copy(set_aside_name("data-2", number)), "data-2");
  }
  EXPECT_EQ(original_of_copy("/srv/data.before-move-3"), "/srv/data");
  for (const char* name : {"", "7", "-7", "data-2", "data.set-aside-", "data.set-aside2"}) {
    EXPECT_EQ(original_of_copy(name), "") << name;
  }
  EXPECT_EQ(use_copy_command("db", 2, "h1", {"/srv/my data.set-aside"}),
            "`shoal service use-copy --slot 2 db h1 '/srv/my data.set-aside'`");
}

}  // namespace
}  // namespace shoal::manager
