// ProjectLog merges the logs of a project's services, as "db-1  | ready". Pure.
//
// A replica's earlier tasks stand for the earlier runs of one container in Compose, so they share
// its name and its tail.
#pragma once

#include <optional>

#include "cli/compose/deployment.h"

namespace shoal::cli::compose {

class ProjectLog {
 public:
  struct Options {
    bool prefix = true;
    bool timestamps = false;
    uint32_t index = 0;  // 0: all replicas
    int64_t until = INT64_MAX;
  };

  explicit ProjectLog(Options options) : options_(options) {}

  void add(const std::string& key, const control::ServiceLogsResponse& response);
  size_t held_bytes() const { return held_bytes_; }
  // Returns the lines since the last call by time, and at most `tail` for each replica.
  std::string take(std::optional<uint64_t> tail);

 private:
  struct Line {
    int64_t time = 0;
    std::string replica;
    std::string text;
  };

  const Options options_;
  std::map<std::string, std::string> replicas_;  // by task ID
  std::vector<Line> lines_;
  size_t held_bytes_ = 0;
  size_t width_ = 0;
};

}  // namespace shoal::cli::compose
