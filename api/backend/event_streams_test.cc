#include "api/backend/event_streams.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <condition_variable>

#include "api/backend/event_filter.h"
#include "proto/events.pb.h"

namespace shoal::api {
namespace {

using events::EventLog;
using ::testing::ElementsAre;

// A reader that takes a message only when the test says so.
class ManualStream final : public rpc::Stream {
 public:
  void write(const google::protobuf::Message& piece, std::function<void()> written) override {
    const std::lock_guard lock(mutex_);
    for (const auto& event : static_cast<const events::EventBatch&>(piece).events()) {
      ids_.push_back(event.id());
    }
    written_ = std::move(written);
    changed_.notify_all();
  }
  void finish(const Status& status) override {
    const std::lock_guard lock(mutex_);
    end_ = status;
    changed_.notify_all();
  }
  void on_gone(std::function<void()>) override {}
  bool is_gone() override { return false; }

  void wait_for_message() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return written_ || end_; });
  }
  // Reads until `count` events have arrived or the stream has ended, and returns their IDs.
  std::vector<std::string> read(size_t count = SIZE_MAX) {
    std::unique_lock lock(mutex_);
    while (ids_.size() < count && !end_) {
      if (written_) std::exchange(written_, nullptr)();
      changed_.wait(lock);
    }
    return ids_;
  }
  Status end() {
    const std::lock_guard lock(mutex_);
    return end_.value_or(internal_error("the stream is open"));
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> ids_;
  std::function<void()> written_;
  std::optional<Status> end_;
};

class EventStreamsTest : public ::testing::Test {
 protected:
  void append(size_t number) { log.append({.type = "volume", .id = std::to_string(number)}); }
  std::shared_ptr<ManualStream> open(const events::WatchRequest& request = {}) {
    auto stream = std::make_shared<ManualStream>();
    streams.open(request, stream);
    stream->wait_for_message();
    return stream;
  }

  EventLog log;
  std::stop_source stopping;
  EventStreams streams{log, stopping.get_token()};
};

TEST_F(EventStreamsTest, ReplayJoinsLiveEventsWithoutGapOrDuplicate) {
  constexpr size_t kCount = EventLog::kMaxEvents;
  const std::jthread writer([&] {
    for (size_t i = 0; i < kCount; ++i) append(i);
  });
  events::WatchRequest request;
  request.set_since(0);
  const std::vector<std::string> ids = open(request)->read(kCount);
  ASSERT_EQ(ids.size(), kCount);
  for (size_t i = 0; i < kCount; ++i) ASSERT_EQ(ids[i], std::to_string(i));
}

TEST_F(EventStreamsTest, WithoutTimesOnlyNewEventsAreSent) {
  append(1);
  const auto stream = open();
  append(2);
  EXPECT_THAT(stream->read(1), ElementsAre("2"));
  stopping.request_stop();
  stream->read();
  EXPECT_EQ(stream->end().error().code, ErrorClass::kUnavailable);
  EXPECT_EQ(open()->end().error().code, ErrorClass::kUnavailable);
}

TEST_F(EventStreamsTest, AFutureUntilEndsAnIdleStream) {
  append(1);
  events::WatchRequest request;
  request.set_until((events::now() + std::chrono::milliseconds(20)).nanoseconds);
  const auto stream = open(request);
  EXPECT_THAT(stream->read(), ElementsAre("1"));
  EXPECT_TRUE(stream->end().ok());
  EXPECT_GT(events::now().nanoseconds, request.until());
}

TEST_F(EventStreamsTest, AReaderThatMissesAnEventIsCutOff) {
  const auto slow = open();
  for (size_t i = 0; i <= EventLog::kMaxEvents; ++i) append(i);
  EXPECT_THAT(slow->read(), ElementsAre());
  EXPECT_EQ(slow->end().error().code, ErrorClass::kResourceExhausted);
  // A replay is no such miss: it starts with what is left.
  events::WatchRequest request;
  request.set_since(0);
  EXPECT_EQ(open(request)->read(1).front(), "1");
}

TEST_F(EventStreamsTest, LargeEventsAreBoundedByTheirBytes) {
  for (int i = 0; i < 10; ++i) {
    log.append({.attributes = {{"label", std::string(EventLog::kMaxBytes / 4, 'x')}}});
  }
  EXPECT_EQ(log.read(0, SIZE_MAX).records.size(), 3U);
}

TEST(EventFilter, MatchesAsDockerDoes) {
  const events::Record event{
      .type = "container",
      .action = "health_status: healthy",
      .id = "abcdef",
      .attributes = {{"name", "web-1"}, {"image", "host:5000/app:1"}, {"a", "1"}, {"b", ""}}};
  const auto matches = [&](const std::vector<std::pair<const char*, const char*>>& pairs) {
    Filters filters;
    for (const auto& [key, value] : pairs) {
      filters.Add()->set_key(key);
      filters.rbegin()->set_value(value);
    }
    return event_filter(filters).value()(event);
  };
  EXPECT_TRUE(matches({{"event", "health_status"}, {"scope", "local"}}));
  EXPECT_FALSE(matches({{"event", "health"}}));
  EXPECT_FALSE(matches({{"event", "health_status: unhealthy"}}));
  EXPECT_TRUE(matches({{"container", "abc"}}) && matches({{"container", "web"}}));
  EXPECT_TRUE(matches({{"type", "volume"}, {"type", "container"}}));
  EXPECT_FALSE(matches({{"type", "container"}, {"container", "db"}}));
  EXPECT_TRUE(matches({{"image", "host:5000/app"}}) && matches({{"image", "host:5000/app:1"}}));
  EXPECT_FALSE(matches({{"image", "host"}}));
  EXPECT_TRUE(matches({{"label", "a=1"}, {"label", "b"}, {"label", "b="}}));
  EXPECT_FALSE(matches({{"label", "a=1"}, {"label", "c"}}));
}

}  // namespace
}  // namespace shoal::api
