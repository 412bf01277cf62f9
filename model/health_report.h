// The limits on the health warnings that one node reports to the leader. Both ends apply them.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "base/codec/unicode.h"
#include "base/types/health_warning.h"

namespace shoal::manager {

// The leader keeps every node's report in memory, and `node ls` returns them in one message.
inline constexpr size_t kMaxReportedWarnings = 32;
inline constexpr size_t kMaxWarningCode = 64;
inline constexpr size_t kMaxWarningText = 1024;
inline constexpr size_t kMaxReportBytes = 8192;

// Returns the warnings that fit, as printable text. The first warning of each code comes first, so
// that many warnings of one kind cannot hide the other kinds.
inline std::vector<HealthWarning> bounded_report(const std::vector<HealthWarning>& warnings) {
  std::vector<HealthWarning> out;
  std::vector<HealthWarning> repeats;
  for (const HealthWarning& warning : warnings) {
    HealthWarning item{WarningCode::received(printable_text(warning.code.name(), kMaxWarningCode)),
                       printable_text(warning.cause, kMaxWarningText),
                       printable_text(warning.remedy, kMaxWarningText)};
    auto& list = std::ranges::count(out, item.code, &HealthWarning::code) == 0 ? out : repeats;
    if (list.size() < kMaxReportedWarnings) list.push_back(std::move(item));
  }
  out.insert(out.end(), repeats.begin(), repeats.end());
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(out.size(), kMaxReportedWarnings); ++count) {
    bytes += out[count].code.name().size() + out[count].cause.size() + out[count].remedy.size();
    if (bytes > kMaxReportBytes) break;
  }
  out.resize(count);
  return out;
}

}  // namespace shoal::manager
