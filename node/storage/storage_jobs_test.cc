#include "node/storage/storage_jobs.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

namespace shoal::node {
namespace {

class StorageJobsTest : public ::testing::Test {
 protected:
  static constexpr Duration kLong = std::chrono::seconds(30);
  static constexpr Duration kNoWait{};

  ~StorageJobsTest() override {
    stopping_.request_stop();
    crew_.stop();
    std::filesystem::remove(fence_path_);
  }

  // The job answers with the number of jobs that have run.
  StorageJob counting(const std::string& move, const std::string& step, uint64_t index = 1) {
    StorageJob job{move, step, {"data"}, MoveFence{"cluster", 1, index}, true};
    job.work = [this](std::atomic<uint64_t>&, const std::stop_token&) -> Result<std::string> {
      return std::to_string(++runs_);
    };
    return job;
  }
  StorageJob endless(const std::string& move, const std::string& step) {
    StorageJob job = counting(move, step);
    job.work = [](std::atomic<uint64_t>&, const std::stop_token& stop) -> Result<std::string> {
      std::mutex mutex;
      std::unique_lock lock(mutex);
      std::condition_variable_any().wait(lock, stop, [] { return false; });
      return unavailable("canceled");
    };
    return job;
  }
  std::string answer(StorageJob job, Duration wait = kLong) {
    const Result<StorageJobs::State> state = jobs_->run(std::move(job), wait);
    if (!state) return std::string(to_string(state.error().code));
    return state->response.value_or("pending");
  }

  const std::string fence_path_ = ::testing::TempDir() + "shoal-fence-" + std::to_string(getpid());
  std::atomic<int> runs_{0};
  std::stop_source stopping_;
  worker::Crew crew_{8};
  std::unique_ptr<StorageJobs> jobs_ =
      std::make_unique<StorageJobs>(crew_, stopping_.get_token(), fence_path_);
};

TEST_F(StorageJobsTest, ARepeatedCallGetsTheFirstResultIfTheJobKeepsIt) {
  EXPECT_EQ(answer(counting("m", "install")), "1");
  EXPECT_EQ(answer(counting("m", "install", 2)), "1");
  StorageJob mark = counting("m", "mark", 3);
  mark.keeps_result = false;
  EXPECT_EQ(answer(mark), "2");
  EXPECT_EQ(answer(mark), "3");
}

TEST_F(StorageJobsTest, AnotherStepCancelsTheJobAndAnotherMoveWaitsForItsStorage) {
  EXPECT_EQ(answer(endless("m", "receive"), kNoWait), "pending");
  EXPECT_EQ(answer(counting("other", "receive"), kNoWait), "pending");
  EXPECT_EQ(answer(counting("m", "discard")), "1");
  EXPECT_EQ(answer(counting("other", "receive")), "2");
}

TEST_F(StorageJobsTest, ALateCallIsRefusedAlsoAfterARestart) {
  EXPECT_EQ(answer(counting("m", "unmark", 9)), "1");
  EXPECT_EQ(answer(counting("m", "mark", 8)), "unavailable");
  const std::unique_ptr<StorageJobs> earlier = std::move(jobs_);
  jobs_ = std::make_unique<StorageJobs>(crew_, stopping_.get_token(), fence_path_);
  EXPECT_EQ(answer(counting("earlier", "mark", 8)), "unavailable");

  StorageJob restored = counting("n", "mark");
  restored.fence = MoveFence{"cluster", 2, 1};
  EXPECT_EQ(answer(restored), "2");
  StorageJob rejoined = counting("o", "mark");
  rejoined.fence = MoveFence{"another", 0, 1};
  EXPECT_EQ(answer(rejoined), "3");
  crew_.stop();
}

TEST_F(StorageJobsTest, OnlyAStoppingDaemonAsksForAnotherCall) {
  StorageJob failing = counting("m", "send");
  failing.work = [](std::atomic<uint64_t>&, const std::stop_token&) -> Result<std::string> {
    return unavailable("no peer");
  };
  EXPECT_EQ(answer(failing), "conflict");
  failing.step = "install";
  failing.work = [](std::atomic<uint64_t>&, const std::stop_token&) -> Result<std::string> {
    return resource_exhausted("too many copies");
  };
  EXPECT_EQ(answer(failing), "conflict");
  EXPECT_EQ(answer(endless("m", "receive"), kNoWait), "pending");
  stopping_.request_stop();
  EXPECT_EQ(answer(endless("m", "receive")), "unavailable");
}

}  // namespace
}  // namespace shoal::node
