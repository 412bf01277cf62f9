#include "base/runtime/shortage_log.h"

#include <gtest/gtest.h>

namespace shoal {
namespace {

std::string shortage_warnings(ShortageLog& shortages, Duration at,
                              std::vector<HealthWarning> measured = {}) {
  shortages.add_warnings(measured, Instant() + at);
  std::string out;
  for (const HealthWarning& each : measured) out += each.code.name() + ":" + each.cause;
  return out;
}

TEST(ShortageLog, AWarningKeepsItsTextUntilTheFailuresHaveEnded) {
  ShortageLog shortages;
  shortages.note(Shortage::kProcesses, "first", Instant());
  shortages.note(Shortage::kProcesses, "second", Instant() + ShortageLog::kMemory / 2);
  EXPECT_EQ(shortage_warnings(shortages, ShortageLog::kMemory), "process-limit:first");
  EXPECT_EQ(shortage_warnings(shortages, ShortageLog::kMemory * 2), "");
}

TEST(ShortageLog, AMeasuredWarningReplacesTheFailure) {
  ShortageLog shortages;
  shortages.note(Shortage::kDisk, "failed", Instant());
  EXPECT_EQ(shortage_warnings(shortages, {}, {{Code::kDiskFull, "measured", ""}}),
            "disk-full:measured");
  EXPECT_EQ(shortage_warnings(shortages, {}), "");
}

}  // namespace
}  // namespace shoal
