// Child: a running shoal-dataplane, which this daemon or an earlier one has started.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::worker::dataplane {

class Child {
 public:
  // Finds the process by its lock in the run directory, which works even if it is stuck.
  static Result<std::optional<Child>> find(const std::string& run_dir);
  // Executes the open `program`, whose path is `name`. The process inherits `socket`.
  static Result<Child> start(int program, const std::string& name, const std::string& run_dir,
                             int socket, bool net_admin);
  // Removes the socket and the PID file, unless a process holds them.
  static void remove_files(const std::string& run_dir);

  pid_t pid() const { return pid_; }
  // Whether the process runs a program with the same content as the open `program`.
  bool runs(int program) const;
  // Kills the process and waits for its exit. Returns how it ended, for the log.
  Result<std::string> kill();

 private:
  static Result<Child> open(pid_t pid);

  pid_t pid_ = 0;
  UniqueFd pidfd_;
};

}  // namespace shoal::worker::dataplane
