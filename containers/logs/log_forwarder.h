// LogForwarder sends a container's lines to its collector, and never makes the container wait.
//
// shoal-log appends the lines to a backlog, which is a file without a name. A child process reads
// it and does everything that may block. Lines are dropped while the backlog is full.
//
// containerd may run in other namespaces than shoald, so the child joins shoald's. It outlives
// shoal-log until the backlog is empty, or until it has delivered nothing for ten seconds.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "containers/logs/logger_config.h"

namespace shoal::worker {

class LogForwarder {
 public:
  // shoald must be running. The backlog is on the file system of `directory`.
  LogForwarder(const std::string& directory, LoggerConfig config);

  // Starts the child. The process must have only one thread, and must ignore SIGPIPE.
  void start();
  // Takes whole lines in Kubernetes' format (log_line.h).
  void add(std::string_view lines);

 private:
  struct Counters;
  class Child;

  const LoggerConfig config_;
  std::vector<UniqueFd> namespaces_;  // shoald's, where they differ
  UniqueFd backlog_;
  uint64_t max_bytes_ = 0;
  Counters* counters_ = nullptr;  // shared with the child
  UniqueFd wake_;                 // a pipe to the child
};

}  // namespace shoal::worker
