#include "vxlan/crypt/stream.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"

namespace shoal::vxlan {
namespace {

// Moves all that waits through `reader`, in pieces of random sizes.
std::vector<Bytes> drain_stream(StreamQueue& queue, StreamReader& reader) {
  SeededRng rng(1);
  std::vector<Bytes> runs;
  for (ByteView rest = queue.front(); !rest.empty(); rest = queue.front()) {
    const std::span<uint8_t> room = reader.room();
    const size_t count = 1 + rng.below(std::min(rest.size(), room.size()));
    std::ranges::copy(rest.first(count), room.begin());
    queue.consume(count);
    reader.filled(count);
    while (const auto run = reader.next()) runs.emplace_back(run->bytes.begin(), run->bytes.end());
  }
  return runs;
}

TEST(TunnelStream, RunsArriveWholeHoweverTheBytesAreSplit) {
  SeededRng rng(2);
  StreamQueue queue(true);
  StreamReader reader(true);
  std::vector<Bytes> sent;
  for (const size_t size : {1U, 65'535U, 1400U, 65'535U, 65'535U, 65'534U, 2U}) {
    rng.fill(sent.emplace_back(size));
    ASSERT_TRUE(queue.push({sent.back(), std::min<size_t>(size, 1400)}, false, {}));
  }
  EXPECT_EQ(drain_stream(queue, reader), sent);
  EXPECT_FALSE(reader.failed());
}

TEST(TunnelStream, AConnectionWithoutThePrefaceIsRefused) {
  StreamQueue queue(false);
  StreamReader reader(true);
  ASSERT_TRUE(queue.push({Bytes(100), 100}, false, {}));
  EXPECT_TRUE(drain_stream(queue, reader).empty());
  EXPECT_TRUE(reader.failed());
}

TEST(TunnelStream, AFullQueueDropsRecordsAndLetsProbesOvertake) {
  StreamQueue queue(false);
  const Bytes record(1020, 1);
  size_t admitted = 0;
  for (int i = 0; i < 5000; ++i)
    admitted += queue.push({record, record.size()}, false, {}) ? 1U : 0U;
  EXPECT_EQ(admitted, StreamQueue::kMaxRecordBytes / 1024);
  const Bytes probe(60, 2);
  ASSERT_TRUE(queue.push({probe, probe.size()}, true, {}));
  StreamReader reader(false);
  EXPECT_EQ(drain_stream(queue, reader).at(0), probe);
}

TEST(TunnelStream, AStalledQueueAdmitsOnlyShortRecords) {
  StreamQueue queue(false);
  ASSERT_TRUE(queue.push({Bytes(1400), 1400}, false, {}));
  const Instant late = Instant() + StreamQueue::kMaxDelay;
  EXPECT_FALSE(queue.push({Bytes(1400), 1400}, false, late));
  EXPECT_TRUE(queue.push({Bytes(200), 200}, false, late));
}

}  // namespace
}  // namespace shoal::vxlan
