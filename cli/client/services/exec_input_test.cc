#include "cli/client/services/exec_input.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>

#include "model/task_exec_limits.h"

namespace shoal::cli {
namespace {

// The daemon takes a step when its answer is awaited.
class ExecInputTest : public ::testing::Test {
 protected:
  using Write = agent::TaskExecRequest::Write;

  Result<bool> copy(bool may_overlap) {
    for (size_t i = 0; data_.size() < 40 * manager::kTaskExecChunk; ++i) data_ += std::to_string(i);
    const UniqueFd file(memfd_create("input", MFD_CLOEXEC));
    EXPECT_EQ(pwrite(file.get(), data_.data(), data_.size(), 0), std::ssize(data_));
    const auto begin = [this](const Write& step) -> Result<AwaitWritten> {
      most_under_way_ = std::max(most_under_way_, ++under_way_);
      return AwaitWritten([this, step] { return answer(step); });
    };
    return copy_exec_input(file, {begin, may_overlap}, ended_);
  }

  Result<uint32_t> answer(const Write& step) {
    --under_way_;
    const Result<size_t> room = room_(++answers_);
    if (!room) return room.error();
    EXPECT_EQ(step.offset(), taken_.size());
    const std::string part = step.input().substr(0, *room);
    taken_ += part;
    return static_cast<uint32_t>(part.size());
  }

  std::function<Result<size_t>(int answer)> room_ = [](int) { return manager::kTaskExecChunk; };
  std::string data_;
  std::string taken_;
  int answers_ = 0;
  int under_way_ = 0;
  int most_under_way_ = 0;
  std::atomic<bool> ended_ = false;
};

TEST_F(ExecInputTest, StepsOverlapAndARefusedOneIsRepeated) {
  room_ = [](int number) { return number % 7 == 0 ? size_t{0} : manager::kTaskExecChunk; };
  EXPECT_TRUE(copy(true).value());
  EXPECT_TRUE(taken_ == data_);
  EXPECT_GT(most_under_way_, 4);
  EXPECT_LE(most_under_way_, 16);
}

TEST_F(ExecInputTest, WithoutAStreamEachStepWaitsAndMayBeTakenInPart) {
  room_ = [](int) { return size_t{50'000}; };
  EXPECT_TRUE(copy(false).value());
  EXPECT_TRUE(taken_ == data_);
  EXPECT_EQ(most_under_way_, 1);
}

TEST_F(ExecInputTest, AFailedStepIsNotRepeated) {
  room_ = [](int) -> Result<size_t> { return unavailable("lost"); };
  EXPECT_FALSE(copy(true).ok());
  EXPECT_EQ(answers_, 1);
}

TEST_F(ExecInputTest, AnInputThatWasInterruptedIsNotComplete) {
  room_ = [this](int) {
    ended_ = true;
    return manager::kTaskExecChunk;
  };
  EXPECT_FALSE(copy(true).value());
}

}  // namespace
}  // namespace shoal::cli
