// The outcome of one simulated run: the first rule that was broken, how often each interesting
// situation occurred, and the history that explains a failure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/time.h"

namespace shoal::manager::service_sim {

inline constexpr WallTime kStartOfRun{1'700'000'000'000'000'000};

struct Report {
  struct Line {
    WallTime at;
    std::string service;  // It is empty if the line concerns the whole cluster.
    std::string text;
    bool operation = false;  // The workload caused it, so even a short history includes it.
  };

  std::string violation;  // It is a fixed sentence, and is empty if all rules held.
  Line detail;
  std::map<std::string_view, size_t> situations;  // The keys are string literals.
  std::vector<Line> history;

  bool failed() const { return !violation.empty(); }
  void saw(std::string_view situation) { ++situations[situation]; }
  void log(Line line) {
    if (!failed()) history.push_back(std::move(line));
  }
  void fail(std::string rule, Line line) {
    if (failed()) return;
    violation = std::move(rule);
    detail = std::move(line);
  }
};

}  // namespace shoal::manager::service_sim
