#include "model/releases.h"

#include <gmock/gmock.h>

namespace shoal::manager {
namespace {

using Outcome = ReleaseOutcome;

// Release N changes "web". The service "db" is that of the first release.
ProjectCode project_at(uint64_t number) { return {{"db", {1, "db"}}, {"web", {number, "web"}}}; }

ProjectHistory history_with(const std::vector<Outcome>& outcomes) {
  ProjectHistory history{"shop"};
  for (const Outcome outcome : outcomes) {
    Release& release = history.releases.emplace_back(Release{++history.target, {}, outcome});
    for (const auto& [name, code] : project_at(release.number)) release.services[name] = {code};
  }
  return history;
}

TEST(ProjectReleases, TheLiveOneIsTheOneThatAllServicesHave) {
  const ProjectHistory history = history_with({Outcome::kSucceeded, Outcome::kFailed});
  EXPECT_EQ(history.live(project_at(2))->number, 2U);
  EXPECT_EQ(history.live(project_at(1))->number, 1U);
  EXPECT_EQ(history.live(project_at(7))->number, 2U) << "a mixed project has its target";
}

TEST(ProjectReleases, ARollbackSkipsFailedAndUnfinishedReleases) {
  const ProjectHistory history = history_with(
      {Outcome::kAdopted, Outcome::kFailed, Outcome::kUnfinished, Outcome::kSucceeded});
  EXPECT_EQ(history.fallback(project_at(4))->number, 1U);
  EXPECT_EQ(history_with({Outcome::kSucceeded}).fallback(project_at(1)), nullptr);
}

TEST(ProjectReleases, ARollbackDoesNotGoPastWhereTheServicesHaveReturnedTo) {
  ProjectHistory history =
      history_with({Outcome::kSucceeded, Outcome::kSucceeded, Outcome::kFailed});
  EXPECT_EQ(history.fallback(project_at(2))->number, 2U);
  history.target = 2;
  history.returning = true;
  EXPECT_EQ(history.fallback(project_at(2))->number, 2U) << "the command was interrupted";
  history.returning = false;
  EXPECT_EQ(history.fallback(project_at(2))->number, 1U);
}

TEST(ProjectReleases, TheLiveOneAndTheGoodOneBeforeItOutlastManyFailures) {
  std::vector outcomes(10, Outcome::kFailed);
  outcomes[0] = outcomes[1] = outcomes[2] = Outcome::kSucceeded;
  ProjectHistory history = history_with(outcomes);
  history.trim(project_at(3));
  std::vector<uint64_t> kept;
  kept.reserve(history.releases.size());
  for (const Release& release : history.releases) kept.push_back(release.number);
  EXPECT_THAT(kept, testing::ElementsAre(2, 3, 6, 7, 8, 9, 10));
}

TEST(ProjectReleases, AnEditedLabelNamesNoRelease) {
  EXPECT_EQ(changed_in({{kChangedInLabel, "12"}}), 12U);
  for (const char* text : {"", "x", "-1", "18446744073709551615"}) {
    EXPECT_EQ(changed_in({{kChangedInLabel, text}}), 0U) << text;
  }
}

}  // namespace
}  // namespace shoal::manager
