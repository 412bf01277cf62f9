#include "diagnose/verdict/host/recent_events.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::diagnose::host_check {
namespace {

// The host has been up for 1,000 seconds.
std::string judged_after(const std::string& record, RecentEvents events = {},
                         bool host_is_full = false) {
  note_kernel_record(record, std::chrono::seconds(1000), events);
  std::string out;
  for (const Finding& each : judge_recent_events("h1", events, host_is_full)) {
    out += each.code() + " " + each.summary() + " " + each.evidence(0);
  }
  return out;
}

TEST(RecentEvents, AHostThatRanOutOfMemoryIsNamedForFiveMinutes) {
  const std::string text = ",-;Out of memory: Killed process 812 (java) total-vm:9000kB\n";
  EXPECT_EQ(judged_after("3,77,701000000" + text),
            "out-of-memory The host h1 has recently run out of memory. The kernel killed java, "
            "most recently 299 s ago.");
  EXPECT_EQ(judged_after("3,77,700000000" + text), "");
  EXPECT_EQ(judged_after("11,77,990000000" + text), "") << "a program wrote it";
  EXPECT_EQ(judged_after("3,77,990000000,-;Memory cgroup out of memory: Killed process 8 (a)"), "");
  for (const char* damaged : {"", ";", "3;Out of memory", "3,;,"})
    EXPECT_EQ(judged_after(damaged), "");
}

TEST(RecentEvents, AFullConntrackTableIsNamedWithItsWorkload) {
  const std::string drop =
      "4,9,990000000,-;nf_conntrack: nf_conntrack: table full, dropping packet";
  EXPECT_THAT(judged_after(drop),
              testing::StartsWith("conntrack-table-full A connection tracking"));
  EXPECT_EQ(judged_after(drop, {}, true), "");
  EXPECT_EQ(judged_after("", {.conntrack_limit = 600, .tables = {{"calm", 539}}}), "");
  EXPECT_THAT(judged_after("", {.conntrack_limit = 600, .tables = {{"calm", 5}, {"busy", 540}}}),
              testing::HasSubstr("the connection tracking table of busy is nearly full"));
}

}  // namespace
}  // namespace shoal::diagnose::host_check
