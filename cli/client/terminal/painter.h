// Painter prints progress: on a terminal it redraws its lines, and elsewhere it prints each line
// that changed.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"

namespace shoal::cli {

class Painter {
 public:
  void paint(const std::vector<std::string>& lines) {
    if (terminal_ && !shown_.empty()) std::printf("\x1b[%zuA", shown_.size());
    for (size_t i = 0; i < lines.size(); ++i) {
      const bool same = i < shown_.size() && shown_[i] == lines[i];
      if (terminal_) std::fputs("\x1b[2K", stdout);
      if (terminal_ || !same) std::printf("%s\n", escape_line(lines[i]).c_str());
    }
    if (terminal_) std::fputs("\x1b[J", stdout);
    shown_ = lines;
    (void)flush_standard_output();
  }

 private:
  const bool terminal_ = isatty(STDOUT_FILENO) != 0;
  std::vector<std::string> shown_;
};

}  // namespace shoal::cli
