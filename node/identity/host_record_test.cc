#include "node/identity/host_record.h"

#include <gtest/gtest.h>

namespace shoal::node {
namespace {

using OriginKind = worker::StateOrigin::Kind;
constexpr WallTime kToday{1'700'000'000'000'000'000};

OriginKind origin_on(const HostRecord& host) {
  return origin_of({"boot1", "machine1", {"mac1", "mac2"}, {}}, host, kToday).kind;
}

TEST(HostRecord, TellsARebootFromACopy) {
  EXPECT_EQ(origin_on({"boot1", "machine1", {"mac3"}, {}}), OriginKind::kThisBoot);
  EXPECT_EQ(origin_on({"boot2", "machine1", {"mac2", "mac3"}, {}}), OriginKind::kEarlierBoot);
  EXPECT_EQ(origin_on({"boot2", "machine1", {}, {}}), OriginKind::kEarlierBoot);
  EXPECT_EQ(origin_on({"boot2", "machine1", {"mac3"}, {}}), OriginKind::kOtherHost);
  EXPECT_EQ(origin_on({"boot2", "machine2", {"mac1"}, {}}), OriginKind::kOtherHost);
}

TEST(HostRecord, TheProbationSurvivesARestartAndEnds) {
  const HostRecord host{"boot", "machine", {"mac"}, kToday};
  const auto left = [&](Duration later) { return origin_of(host, host, kToday + later).probation; };
  EXPECT_EQ(left(std::chrono::minutes(20)), std::chrono::minutes(40));
  EXPECT_EQ(left(std::chrono::hours(2)), Duration());
  EXPECT_EQ(left(-std::chrono::hours(2)), Duration());
}

TEST(HostRecord, ThisHostIsReadBackAndATruncatedFileIsNot) {
  HostRecord host = describe_this_host();
  host.copied_at = kToday;
  const std::string text = encode_host_record(host);
  EXPECT_EQ(decode_host_record(text), host);
  EXPECT_EQ(decode_host_record(text.substr(0, 12)).boot, "");
}

}  // namespace
}  // namespace shoal::node
