// RunFiles: the socket and the PID file of shoal-dataplane in the run directory.
//
// They are opened as root. All other methods work without privileges.
#pragma once

#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::worker::dataplane {

class RunFiles {
 public:
  // Returns kConflict if another process serves this directory.
  static Result<RunFiles> open(const std::string& run_dir);

  int listener() const { return listener_.get(); }
  // Returns no descriptor if the peer is not the user who started this process.
  UniqueFd accept() const;
  // No daemon can find this process once its PID file is gone.
  bool removed() const;

 private:
  UniqueFd directory_;
  UniqueFd pid_file_;
  UniqueFd listener_;
  uid_t owner_ = 0;
};

}  // namespace shoal::worker::dataplane
