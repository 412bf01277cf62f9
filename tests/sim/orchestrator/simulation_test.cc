// SHOAL_SEED=N replays one seed with its whole history, and SHOAL_SEEDS=N runs the first N seeds.
#include "tests/sim/orchestrator/simulation.h"

#include <gtest/gtest.h>

#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/property/seeds.h"

namespace shoal::manager::service_sim {
namespace {

constexpr uint64_t kUsualSeeds = 300;
constexpr size_t kShownEvents = 30;

// A rule proves nothing unless the runs get into the situation that it is about.
constexpr std::string_view kSituations[] = {
    "a change interrupts an update",
    "a drain finds no other node",
    "a drain gives up on a failing successor",
    "a drain keeps the last serving task",
    "a drain starts first",
    "a job completes a slot",
    "a job reaches its concurrency",
    "a move is canceled",
    "a move reaches its target",
    "a move starts first",
    "a move stops first",
    "a placement change keeps a task",
    "a proposal is lost",
    "a rebalance moves one task after another",
    "a replica is removed",
    "a rollback completes",
    "a rollback is paused",
    "a slot waits for its node",
    "a slot's history is trimmed",
    "a successor is prepared",
    "a task cannot stay with its volume",
    "a task is evicted",
    "a task is restarted",
    "a task stays pending",
    "a task stays with its volume",
    "a user rolls back after an automatic rollback",
    "an update completes",
    "an update goes on after its delay",
    "an update goes past a pending replica",
    "an update is paused",
    "an update is rolled back",
    "an update replaces several tasks concurrently",
    "an update says what it waits for",
    "an update starts first",
    "an update stops first",
    "start-first falls back to stop-first",
    "the leader changes during an update",
    "the restart policy gives up",
    "the store refuses a stale proposal",
};

TEST(OrchestratorSimulation, ObeysTheRulesOfUpdatesRestartsAndJobs) {
  struct Failure {
    std::vector<uint64_t> seeds;
    uint64_t shortest = 0;  // the seed with the shortest history
    Report report;
  };
  std::map<std::string, Failure> failures;
  std::map<std::string_view, size_t> situations;
  const Seeds range = seeds(kUsualSeeds);
  for (uint64_t seed = range.first; seed < range.last; ++seed) {
    Report report = simulate(seed);
    for (const auto& [situation, count] : report.situations) situations[situation] += count;
    if (!report.failed()) continue;
    Failure& failure = failures[report.violation];
    failure.seeds.push_back(seed);
    if (failure.seeds.size() == 1 || report.history.size() < failure.report.history.size()) {
      failure.shortest = seed;
      failure.report = std::move(report);
    }
  }
  const uint64_t runs = range.last - range.first;
  const size_t events = runs == 1 ? std::numeric_limits<size_t>::max() : kShownEvents;
  for (const auto& [rule, failure] : failures) {
    ADD_FAILURE() << failure.seeds.size() << " of " << runs << " seeds: " << rule << " "
                  << testing::PrintToString(failure.seeds) << "\n"
                  << explain(failure.report, events)
                  << "replay with SHOAL_SEED=" << failure.shortest;
  }
  if (runs < kUsualSeeds || HasFailure()) return;
  for (const std::string_view situation : kSituations) {
    EXPECT_GT(situations[situation], 0U) << "no seed reaches this situation: " << situation;
  }
  EXPECT_EQ(situations.size(), std::size(kSituations)) << "a situation is missing from the list";
}

TEST(OrchestratorSimulation, ASeedAlwaysGivesTheSameRun) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    const size_t all = std::numeric_limits<size_t>::max();
    EXPECT_EQ(explain(simulate(seed), all), explain(simulate(seed), all)) << "seed " << seed;
  }
}

}  // namespace
}  // namespace shoal::manager::service_sim
