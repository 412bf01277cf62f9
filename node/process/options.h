// The command line of shoald, and what its configuration file adds.
#pragma once

#include <optional>
#include <string>

#include "base/runtime/log.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "node/config/config.h"
#include "node/paths.h"

namespace shoal::node {

inline constexpr int kFailureExit = 1;  // the exit code of all that is not about the arguments

// Docker has the same bound. A shorter validity leaves no time for a manager to come back.
inline constexpr Duration kShortestCertExpiry = std::chrono::hours(1);

struct Options {
  Paths paths;
  Config config;            // of the file; flags are not in it
  std::string config_file;  // empty: there is none
  log::Level log_level = log::Level::kInfo;
  std::optional<std::string> log_level_flag;
  bool json_logs = false;
  std::optional<HostPort> metrics_addr;  // from the flag or the file; absent: no metrics listener
  Duration shortest_cert_expiry;
  std::optional<std::string> group;  // from the flag or the file; see ClientGroup::find()
  bool cleanup = false;
  bool close_kept_ports = false;
  bool stop_containers = false;
  bool resume_containers = false;
};

// info when the file says nothing.
log::Level log_level_of(const Config& config);

// Writes the error with which shoald exits to stderr.
void report_failure(const Error& error, bool json_logs);

// The flags, and the configuration file. Nothing when the answer was given already (--help,
// --version, --check-config: printed, `exit_code` 0), the arguments are wrong (a sentence on
// stderr, `exit_code` 2) or the file is (`exit_code` 1).
std::optional<Options> parse_options(int argc, char** argv, int& exit_code);

}  // namespace shoal::node
