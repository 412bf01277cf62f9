// Any number of threads gives the objects and the error that one thread gives.
#include "manager/tables/parallel_load.h"

#include <gtest/gtest.h>

#include <future>
#include <numeric>
#include <set>

namespace shoal::manager {
namespace {

// Records that hold their own number, as the index of a HandledRequest.
struct NumberedRecords {
  size_t count = 0;
  size_t unreadable = SIZE_MAX;
  std::set<size_t> undecodable;
  size_t padding = 0;
  std::function<void(size_t)> decoding = [](size_t) {};
  size_t read = 0;
  std::vector<size_t> visited;

  Status load(size_t threads) {
    RecordPipeline pipeline;
    pipeline.read = [this](StoredRecord& record) -> Result<bool> {
      if (read == unreadable) return data_loss("read " + std::to_string(read));
      if (read == count) return false;
      record.value = std::to_string(read++) + std::string(padding, ' ');
      return true;
    };
    pipeline.decode = [this](const StoredRecord& record) -> Result<Object> {
      const size_t number = std::stoul(record.value);
      decoding(number);
      if (undecodable.contains(number)) return data_loss("decode " + std::to_string(number));
      return Object(HandledRequest{"", {}, number});
    };
    pipeline.visit = [this](const Object& object) {
      visited.push_back(std::get<HandledRequest>(object).index);
    };
    return load_records(pipeline, threads);
  }
  bool visited_the_first(size_t expected_count) const {
    std::vector<size_t> expected(expected_count);
    std::iota(expected.begin(), expected.end(), 0);
    return visited == expected;
  }
};

TEST(ParallelLoadTest, VisitsEveryRecordInOrder) {
  for (size_t threads = 1; threads <= kMaxLoadThreads; ++threads) {
    for (const size_t count : {size_t{0}, size_t{1}, kLoadBatchRecords, kLoadBatchRecords + 1,
                               20 * kLoadBatchRecords - 1}) {
      NumberedRecords records{.count = count};
      EXPECT_TRUE(records.load(threads).ok());
      EXPECT_TRUE(records.visited_the_first(count)) << threads << " threads, " << count;
    }
  }
}

TEST(ParallelLoadTest, ReportsTheFirstBadRecordAlthoughALaterOneFailsSooner) {
  constexpr size_t kEarly = kLoadBatchRecords + 3;
  constexpr size_t kLate = 2 * kLoadBatchRecords + 1;
  std::promise<void> late_decoded;
  NumberedRecords records{.count = 100 * kLoadBatchRecords, .undecodable = {kEarly, kLate}};
  records.decoding = [&, decoded = late_decoded.get_future().share()](size_t number) {
    if (number == kLate) late_decoded.set_value();
    if (number == kEarly) decoded.wait();
  };
  const Status status = records.load(2);
  ASSERT_FALSE(status.ok());
  EXPECT_EQ(status.error().message, "decode " + std::to_string(kEarly));
  EXPECT_TRUE(records.visited_the_first(kEarly));
  EXPECT_EQ(records.read, 3 * kLoadBatchRecords);
}

TEST(ParallelLoadTest, AReadErrorComesAfterTheRecordsBeforeIt) {
  constexpr size_t kBad = 5 * kLoadBatchRecords + 7;
  for (size_t threads = 1; threads <= kMaxLoadThreads; ++threads) {
    NumberedRecords records{.count = 2 * kBad, .unreadable = kBad};
    EXPECT_EQ(records.load(threads).error().message, "read " + std::to_string(kBad));
    EXPECT_TRUE(records.visited_the_first(kBad));
    NumberedRecords both{.count = 2 * kBad, .unreadable = kBad, .undecodable = {kBad - 1}};
    EXPECT_EQ(both.load(threads).error().message, "decode " + std::to_string(kBad - 1));
  }
}

TEST(ParallelLoadTest, LargeRecordsAreNotReadAhead) {
  NumberedRecords records{.count = 10, .padding = kLoadBatchBytes};
  records.decoding = [&](size_t number) { EXPECT_EQ(records.read, number + 1); };
  EXPECT_TRUE(records.load(1).ok());
  EXPECT_TRUE(records.visited_the_first(10));
}

TEST(ParallelLoadTest, RunsEachJobOnce) {
  for (size_t threads = 1; threads <= kMaxLoadThreads; ++threads) {
    std::vector<int> runs(7);
    std::vector<std::function<void()>> jobs;
    jobs.reserve(runs.size());
    for (int& count : runs) jobs.emplace_back([&count] { ++count; });
    run_jobs(jobs, threads);
    EXPECT_EQ(runs, std::vector<int>(7, 1));
  }
}

}  // namespace
}  // namespace shoal::manager
