// The daemon's settings for new containers that have no value of their own.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace shoal::worker {

struct DefaultUlimit {
  int64_t soft = 0;  // -1 is unlimited, as for the next member.
  int64_t hard = 0;

  friend bool operator==(const DefaultUlimit&, const DefaultUlimit&) = default;
};
using DefaultUlimits = std::map<std::string, DefaultUlimit>;  // by name, such as "nofile"

struct ContainerDefaults {
  DefaultUlimits ulimits;
  std::optional<uint32_t> stop_timeout;  // seconds
  std::string log_driver{};              // Empty means json-file.
  std::map<std::string, std::string> log_options{};
  std::string runtime{};  // Empty means runc.
  bool no_new_privileges = false;
};

}  // namespace shoal::worker
