// Cron is an expression of crontab(5), evaluated in UTC. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::manager {

class Cron {
 public:
  // Takes five fields, or a macro such as @daily. An expression that matches no date is an error.
  static Result<Cron> parse(std::string_view text);

  // Returns the first time that is later than `time`.
  WallTime next_after(WallTime time) const;

 private:
  Cron() = default;
  bool matches(std::chrono::sys_days day) const;

  // Bit N stands for the value N.
  uint64_t minutes_ = 0;
  uint64_t hours_ = 0;
  uint64_t days_ = 0;
  uint64_t months_ = 0;
  uint64_t weekdays_ = 0;
  bool either_day_ = false;  // If both fields of days are restricted, one of them must match.
};

// Such as "2027-01-02 03:00 UTC".
std::string minute_text(WallTime time);

}  // namespace shoal::manager
