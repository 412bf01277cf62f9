#include "worker/overlay/reconcile/path_search.h"

#include <gtest/gtest.h>

#include "base/ports/ports.h"

namespace shoal::worker {
namespace {

const Ip kHost = Ip::v4({192, 0, 2, 2});
const Ip kAnother = Ip::v4({192, 0, 2, 3});

class PathSearchTest : public ::testing::Test {
 protected:
  // Rounds on a path that carries so much and says it carries more; 0: nobody answers.
  size_t rounds(int count, uint32_t carries, uint32_t said = 1500) {
    size_t sent = 0;
    for (int i = 0; i < count; ++i) {
      for (const PathSearch::Echo& echo : search_.round({{kHost, said}})) {
        ++sent;
        if (echo.size <= carries) search_.answered(echo.host, echo.size);
      }
    }
    return sent;
  }
  uint32_t found() const {
    const auto found = search_.found().find(kHost);
    return found == search_.found().end() ? 0 : found->second;
  }
  PathSearch search_;
};

TEST_F(PathSearchTest, APathThatCarriesWhatIsSaidIsAskedLittle) {
  EXPECT_LE(rounds(10, 1500), 10U);
  EXPECT_EQ(found(), 0U);
}

TEST_F(PathSearchTest, ASilentlyNarrowPathIsFoundAndFollowed) {
  rounds(5, 1400);
  EXPECT_EQ(found(), 1400U);
  rounds(8, 1333);
  EXPECT_EQ(found(), 1320U) << "the usual size below";
  rounds(3, 1500);
  EXPECT_EQ(found(), 0U);
  rounds(5, 1500, 9000);
  EXPECT_EQ(found(), 1500U) << "a narrower link at the other end";
}

TEST_F(PathSearchTest, WhoAnswersNobodyOrDislikesLargeRequestsSaysNothing) {
  EXPECT_LE(rounds(10, 0), 10U);
  EXPECT_EQ(found(), 0U);
  EXPECT_LE(rounds(10, 1000), 10U);
  EXPECT_EQ(found(), 0U);
  rounds(5, 1400);
  rounds(10, 0);
  EXPECT_EQ(found(), 1400U) << "a host that is away leaves the path as it was";
}

TEST_F(PathSearchTest, WhatIsSaidToBeWiderIsTriedFirst) {
  rounds(5, 1400, 1400);
  for (int i = 0; i < 10; ++i) {
    rounds(1, 1400, 1500);
    EXPECT_EQ(found(), 1400U);
  }
  rounds(4, 1500, 1500);
  EXPECT_EQ(found(), 0U);
}

TEST_F(PathSearchTest, OfWhoAnswersNobodyAllIsBelieved) {
  rounds(5, 0, 1400);
  rounds(5, 0, 1500);
  EXPECT_EQ(found(), 0U);
}

TEST_F(PathSearchTest, ALostAnswerIsNoNarrowPath) {
  for (int round = 0; round < 1000; ++round) {
    size_t number = 0;
    for (const PathSearch::Echo& echo : search_.round({{kHost, 1500}})) {
      // Every third question for the whole size is lost.
      if (number++ != 0 || round / 2 % 3 != 0) search_.answered(echo.host, echo.size);
    }
    ASSERT_EQ(found(), 0U);
  }
}

TEST_F(PathSearchTest, RandomLossIsNoNarrowPath) {
  SeededRng rng(1);
  for (int round = 0; round < 2000; ++round) {
    for (const PathSearch::Echo& echo : search_.round({{kHost, 1500}})) {
      // A fifth of the requests is lost, and a fifth of the replies.
      if (rng.below(100) >= 36) search_.answered(echo.host, echo.size);
    }
    ASSERT_EQ(found(), 0U) << round;
  }
}

std::map<Ip, uint32_t> many_hosts() {
  std::map<Ip, uint32_t> said;
  for (uint8_t host = 1; host <= 200; ++host) said[Ip::v4({192, 0, 2, host})] = 1500;
  return said;
}

TEST_F(PathSearchTest, ManyHostsAreAskedInTurn) {
  const std::map<Ip, uint32_t> said = many_hosts();
  const size_t first_rounds = said.size() / PathSearch::kMostAsked;
  const size_t cycle = said.size() / PathSearch::kMaxRoutine + 1;
  std::map<Ip, size_t> asked;
  for (size_t round = 1; round <= first_rounds + 2 * cycle; ++round) {
    const auto echoes = search_.round(said);
    EXPECT_LE(echoes.size(),
              round <= first_rounds ? 2 * PathSearch::kMostAsked : PathSearch::kMaxRoutine);
    for (const PathSearch::Echo& echo : echoes) {
      asked[echo.host] += echo.size == 1500 ? 1 : 0;
      search_.answered(echo.host, echo.size);
    }
    if (round == first_rounds) {
      ASSERT_EQ(asked.size(), said.size());
    }
  }
  for (const auto& [host, times] : asked) EXPECT_GE(times, 3U) << host.str();
}

TEST_F(PathSearchTest, OneNarrowPathAmongManyIsFoundWithinOneCycle) {
  const std::map<Ip, uint32_t> said = many_hosts();
  const auto run = [&](size_t count, uint32_t carries) {
    for (size_t round = 0; round < count; ++round) {
      for (const PathSearch::Echo& echo : search_.round(said)) {
        if (echo.host != kHost || echo.size <= carries) search_.answered(echo.host, echo.size);
      }
    }
  };
  const size_t cycle = said.size() / PathSearch::kMaxRoutine + 1;
  run(cycle, 1500);
  run(cycle + 4, 1400);
  EXPECT_EQ(search_.found(), (std::map<Ip, uint32_t>{{kHost, 1400}}));
  run(cycle + 2, 1500);
  EXPECT_TRUE(search_.found().empty());
}

TEST_F(PathSearchTest, AHealthyPathThatNarrowsIsFoundInFourRounds) {
  rounds(4, 1500);
  rounds(4, 1400);
  EXPECT_EQ(found(), 1400U);
}

TEST_F(PathSearchTest, AHostThatGoesDownIsSearchedOnce) {
  rounds(4, 1500);
  rounds(3, 0);
  EXPECT_LE(rounds(10, 0), 10U);
  EXPECT_EQ(found(), 0U);
}

TEST_F(PathSearchTest, HostsThatAreGoneAreForgotten) {
  rounds(5, 1400);
  search_.round({{kAnother, 1500}});
  EXPECT_TRUE(search_.found().empty());
  search_.answered(kHost, 1500);
}

}  // namespace
}  // namespace shoal::worker
