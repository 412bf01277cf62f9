// Runs a program of the host, such as skopeo or nft.
#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal {

struct ProgramOptions {
  // The contents of in-memory files that only the program inherits.
  std::vector<std::string> inputs;
  // Called about five times a second. Returning false has the same effect as running out of time.
  std::function<bool()> keep_going;
  // Receives the standard output and error as they arrive. The result is then empty.
  std::function<void(std::string_view)> on_output{};
  // Replaces the first argument in the error of a failed run, if that is only a wrapper.
  std::string name{};
  // Called with each line of the program's standard error. Returning true kills the program, which
  // then counts as having failed with that line.
  std::function<bool(std::string_view)> is_fatal{};
  // Descriptors that the program keeps open even if it outlives this process, such as a lock.
  std::vector<int> inherited{};

  // Returns the path at which the program can read `content`.
  std::string add_input(std::string content);
};

// What it printed, at most 4 MiB. `arguments`: the first is looked for in PATH. It is killed after
// `time`, or when `stop` is asked for. kNotFound when it is not installed; kInternal, with the last
// line it complained in, when it failed.
Result<std::string> run_program(const std::vector<std::string>& arguments, Duration time,
                                const std::stop_token& stop, const ProgramOptions& options = {});

}  // namespace shoal
