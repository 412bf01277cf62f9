// A container's log on disk: PATH, and the older files PATH.1, PATH.2, ... of a bounded size. If
// these are compressed, their names end with ".gz". Docker uses the same names.
//
// Written by shoal-log, which containerd's shim starts with the container, so that nothing is lost
// while shoald is away; read by shoald.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "containers/logs/log_line.h"

struct gzFile_s;

namespace shoal::worker {

struct LogBounds {
  uint64_t bytes = 10U << 20;  // of one file
  uint32_t files = 3;
  bool compress = false;
};

class LogWriter {
 public:
  // The directory of `path` must exist.
  LogWriter(std::string path, LogBounds bounds);
  // Whole lines. False when the disk takes no more: they are lost, and the container goes on.
  bool write(std::string_view lines);

 private:
  void open();
  void follow_path();
  void rotate();

  const std::string path_;
  const LogBounds bounds_;
  UniqueFd file_;
  uint64_t size_ = 0;
  std::jthread compressor_;
};

class LogReader {
 public:
  struct Line {
    WallTime time;
    bool from_stderr = false;
    std::string text;  // with its end of line, but for a part of one
  };

  // `tail`: only that many lines of those that are there; absent: all.
  // A name that ends with "-json.log" has Docker's format.
  LogReader(std::string path, std::optional<uint64_t> tail);

  // The next lines, some hundred or 64 KiB at most; none: there are no more yet.
  std::vector<Line> read();

 private:
  // Opens the file that follows; false when there is none.
  bool advance();
  void skip_to_tail(uint64_t tail);
  bool fill();
  bool was_truncated() const;

  const std::string path_;
  UniqueFd file_;
  std::shared_ptr<gzFile_s> compressed_;  // reads `file_` if that is compressed
  uint64_t inode_ = 0;
  std::string first_line_;  // of a plain `file_`; its time tells it from any later one
  bool drained_ = false;    // read once more after it was put aside
  std::string buffer_;      // what was read and not told yet
};

}  // namespace shoal::worker
