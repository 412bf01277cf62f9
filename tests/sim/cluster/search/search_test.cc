#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <set>
#include <sstream>
#include <stdexcept>

#include "tests/sim/cluster/search/child_run.h"
#include "tests/sim/cluster/search/generator.h"
#include "tests/sim/cluster/search/shrinker.h"
#include "tests/sim/cluster/search/tally.h"

namespace shoal::cluster_sim {
namespace {

using testing::HasSubstr;

RunPlan plan_with_steps(uint32_t steps) {
  RunPlan plan;
  for (uint32_t number = 1; number <= steps; ++number) plan.steps.push_back({.number = number});
  return plan;
}

bool has_step(const RunPlan& plan, uint32_t number) {
  return std::ranges::count(plan.steps, number, &Step::number) > 0;
}

Report report_with(const std::string& kind) {
  Report report;
  report.violations.push_back({kind, "a \"text\" of\ntwo lines"});
  report.seen["a task starts"] = 3;
  report.exceptions["no-quorum"] = 2;
  return report;
}

TEST(PlanTest, TheTableIsInTheOrderOfTheActions) {
  for (const ActionInfo& info : all_actions()) EXPECT_EQ(&info_of(info.action), &info) << info.name;
}

TEST(GeneratorTest, PlansRepeatAndStayWithinTheirCluster) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    const auto max_hosts = static_cast<uint32_t>(3 + seed % 8);
    const RunPlan plan = generate_plan(seed, max_hosts);
    ASSERT_EQ(plan.steps, generate_plan(seed, max_hosts).steps);
    ASSERT_LE(plan.hosts + plan.spare_hosts, max_hosts);
    ASSERT_LE(plan.managers, plan.hosts);
    for (const Step& step : plan.steps) {
      ASSERT_LT(std::max(step.host.host, step.peer.host), plan.hosts + plan.spare_hosts);
      ASSERT_LT(step.service, plan.services.size());
      ASSERT_TRUE(!concerns_container(step.action) || step.container < plan.containers.size());
      ASSERT_TRUE(step.update.network != PlannedUpdate::Overlay::kSmall ||
                  !plan.containers.empty());
    }
  }
}

TEST(GeneratorTest, SeedsCoverEveryActionAndDuration) {
  std::set<Action> actions;
  std::set<Action> single_faults;
  std::set<Action> forever;
  Duration longest{};
  for (uint64_t seed = 1; seed <= 2000; ++seed) {
    const RunPlan plan = generate_plan(seed, 10);
    const bool single = std::ranges::count_if(plan.steps, is_lasting, &Step::action) == 1;
    for (const Step& step : plan.steps) {
      actions.insert(step.action);
      if (single && is_lasting(step.action)) single_faults.insert(step.action);
      if (step.forever) forever.insert(step.action);
      longest = std::max(longest, step.lasts);
    }
  }
  EXPECT_EQ(actions.size(), all_actions().size());
  EXPECT_EQ(std::ssize(forever), std::ranges::count_if(actions, is_lasting));
  EXPECT_EQ(single_faults, forever);
  EXPECT_EQ(longest, std::chrono::hours(1));
}

TEST(ShrinkerTest, KeepsOnlyTheNeededSteps) {
  const auto fails = [](const RunPlan& plan) { return has_step(plan, 2) && has_step(plan, 17); };
  const RunPlan shrunk = shrink(plan_with_steps(21), fails);
  EXPECT_EQ(shrunk.steps.size(), 2U);
  EXPECT_TRUE(fails(shrunk));
}

TEST(ShrinkerTest, RemovesStepsThatCanOnlyGoTogether) {
  const RunPlan shrunk = shrink(plan_with_steps(9), [](const RunPlan& plan) {
    return has_step(plan, 5) && has_step(plan, 1) == has_step(plan, 9);
  });
  ASSERT_EQ(shrunk.steps.size(), 1U);
  EXPECT_EQ(shrunk.steps[0].number, 5U);
}

TEST(TallyTest, FailsOnlyForAKindThatIsNotListed) {
  std::istringstream list("# status/new\n\nstatus/old  # a reason\n");
  Tally tally(read_kinds(list));
  tally.add(4, report_with("status/old"));
  tally.add(7, report_with("status/old"));
  EXPECT_TRUE(tally.passed());
  tally.add(9, report_with("status/new"));
  EXPECT_FALSE(tally.passed());
  EXPECT_THAT(tally.summary(), HasSubstr("expected status/old: 2 seeds, first 4 7\n"));
  EXPECT_THAT(tally.summary(), HasSubstr("FAILED status/new: 1 seeds, first 9\n"));
  EXPECT_THAT(tally.summary(), HasSubstr("exception no-quorum: 6 times in 3 seeds"));
}

TEST(ChildRunTest, ReturnsTheWholeResult) {
  const Report report = report_with("status/old");
  const RunResult result = run_in_child([&report] { return RunResult{report, 42}; });
  EXPECT_EQ(result.report.violations, report.violations);
  EXPECT_EQ(result.report.seen, report.seen);
  EXPECT_EQ(result.report.exceptions, report.exceptions);
  EXPECT_EQ(result.digest, 42U);
}

TEST(ChildRunTest, SurvivesARunThatDiesOrThrows) {
  const RunResult killed = run_in_child([] {
    std::raise(SIGKILL);
    return RunResult();
  });
  EXPECT_EQ(killed.report.violations.at(0).kind, "run/aborts");
  const RunResult thrown = run_in_child([]() -> RunResult { throw std::out_of_range("no task"); });
  EXPECT_EQ(thrown.report.violations.at(0).kind, "run/throws");
}

}  // namespace
}  // namespace shoal::cluster_sim
