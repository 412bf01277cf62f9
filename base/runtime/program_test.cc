#include "base/runtime/program.h"

#include <gtest/gtest.h>

#include <thread>

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kTime{20};

TEST(Program, WhatItPrintsOrWhyItFailed) {
  const std::stop_token never;
  EXPECT_EQ(*run_program({"sh", "-c", "echo out; echo err >&2"}, kTime, never), "out\n");
  const auto failed =
      run_program({"sh", "-c", "echo first >&2; echo last >&2; exit 3"}, kTime, never);
  EXPECT_EQ(failed.error().message, "sh: last");
  const auto of_go = run_program(
      {"sh", "-c", R"(echo 'time="now" level=fatal msg="no \"x\""' >&2; exit 1)"}, kTime, never);
  EXPECT_EQ(of_go.error().message, "sh: no \"x\"");
  EXPECT_EQ(run_program({"shoal-has-no-such-program"}, kTime, never).error().code,
            ErrorClass::kNotFound);
}

TEST(Program, EndsInTimeOrWhenItIsNotWantedAnyMore) {
  EXPECT_EQ(run_program({"sleep", "60"}, std::chrono::milliseconds(50), {}).error().code,
            ErrorClass::kDeadlineExceeded);
  std::stop_source stop;
  std::thread other([&] { stop.request_stop(); });
  EXPECT_EQ(run_program({"sleep", "60"}, kTime, stop.get_token()).error().code,
            ErrorClass::kUnavailable);
  other.join();
}

}  // namespace
}  // namespace shoal::worker
