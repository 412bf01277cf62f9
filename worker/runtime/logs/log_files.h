// A container's log on disk: "log", and older ones "log.1", "log.2", ... of a bounded size.
//
// Written by shoal-log, which containerd's shim starts with the container, so that nothing is lost
// while shoald is away; read by shoald.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "worker/runtime/logs/log_line.h"

namespace shoal::worker {

struct LogBounds {
  uint64_t bytes = 10U << 20;  // of one file
  uint32_t files = 3;
};

class LogWriter {
 public:
  // `directory` is there.
  LogWriter(std::string directory, LogBounds bounds);
  // Whole lines. False when the disk takes no more: they are lost, and the container goes on.
  bool write(const std::string& lines);

 private:
  void open();
  void rotate();

  const std::string directory_;
  const LogBounds bounds_;
  UniqueFd file_;
  uint64_t size_ = 0;
};

class LogReader {
 public:
  struct Line {
    WallTime time;
    bool from_stderr = false;
    std::string text;  // with its end of line, but for a part of one
  };

  // `tail`: only that many lines of those that are there; absent: all.
  LogReader(std::string directory, std::optional<uint64_t> tail);

  // The next lines, some hundred or 64 KiB at most; none: there are no more yet.
  std::vector<Line> read();

 private:
  std::string path_of(uint32_t age) const;
  // Opens the file that follows; false when there is none.
  bool advance();
  void skip_to_tail(uint64_t tail);
  bool fill();

  const std::string directory_;
  UniqueFd file_;
  uint64_t inode_ = 0;
  bool drained_ = false;  // read once more after it was put aside
  std::string buffer_;    // what was read and not told yet
};

}  // namespace shoal::worker
