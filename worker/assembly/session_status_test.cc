#include "worker/assembly/session_status.h"

#include <gtest/gtest.h>

#include "base/types/error_reason.h"

namespace shoal::worker {
namespace {

struct SessionStatusTest : testing::Test {
  using Change = SessionStatus::Change;

  static Error removal(const char* generation) {
    Error error = not_found("the node was removed");
    error.reason = ErrorReason::kNodeRemoved;
    error.subject = generation;
    return error;
  }
  Change lose(const Error& error) {
    return status.on_lost({Ip::v4(0x0a000001), 2377}, error, fence, now);
  }

  Instant now = Instant() + std::chrono::hours(1);
  const GenerationFence fence{{.generation = 2}, now};
  SessionStatus status;
};

TEST_F(SessionStatusTest, EveryLossHasAReasonUntilTheNextSession) {
  EXPECT_EQ(lose({}), Change::kNone);
  EXPECT_EQ(status.error().message, "no session with the manager at 10.0.0.1:2377");
  status.on_active();
  EXPECT_EQ(status.error().message, "");
}

TEST_F(SessionStatusTest, FailedAttemptsDoNotExtendTheTimeToReconnect) {
  lose(unavailable("closed"));
  EXPECT_TRUE(status.is_reconnecting(now));
  now = now + SessionStatus::kReconnectTime;
  lose(unavailable("closed"));
  EXPECT_FALSE(status.is_reconnecting(now));
  status.on_active();
  lose(unavailable("closed"));
  EXPECT_TRUE(status.is_reconnecting(now));
}

TEST_F(SessionStatusTest, ARefusalIsReportedOnceAndRemovesNothing) {
  for (const ErrorClass code :
       {ErrorClass::kUnauthenticated, ErrorClass::kPermissionDenied, ErrorClass::kNotFound}) {
    EXPECT_EQ(lose({code, "refused"}), Change::kRefused);
    EXPECT_EQ(lose({code, "refused"}), Change::kNone);
    EXPECT_TRUE(status.refused());
    EXPECT_FALSE(status.removed());
    lose(unavailable("closed"));
    EXPECT_FALSE(status.refused());
  }
}

TEST_F(SessionStatusTest, OnlyASessionUndoesARemoval) {
  EXPECT_EQ(lose(removal("2")), Change::kRemoved);
  EXPECT_EQ(lose(unavailable("not the leader")), Change::kNone);
  EXPECT_TRUE(status.removed());
  EXPECT_TRUE(status.refused());
  status.on_active();
  EXPECT_FALSE(status.removed());
  EXPECT_FALSE(status.refused());
}

TEST_F(SessionStatusTest, ALeaderOfAnEarlierGenerationCannotRemoveTheNode) {
  EXPECT_EQ(lose(removal("1")), Change::kRefused);
  EXPECT_FALSE(status.removed());
}

}  // namespace
}  // namespace shoal::worker
