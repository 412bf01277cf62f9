// The settings that widen or narrow a container's access to its host: security options, devices,
// groups and namespaces. These checks depend on neither the host nor the image.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

inline constexpr size_t kMaxSeccompProfile = 256U << 10;  // Docker's own profile has 13 KiB.

struct SecurityOptions {
  bool no_new_privileges = false;
  bool unmasked_paths = false;  // The container sees all of /proc and /sys.
  std::string seccomp;          // Empty, "builtin", "unconfined", or a profile as JSON.
  std::string apparmor;         // Empty, "unconfined", or the name of a loaded profile.
};

// Parses spec.security_options. The last value of an option counts. Returns kInvalidArgument.
Result<SecurityOptions> parse_security_options(const containers::ContainerSpec& spec);

// A number of -1 matches every device.
struct DeviceRule {
  char type = 'a';
  int64_t major = -1;
  int64_t minor = -1;
  std::string access;
};

// Parses a rule such as "c 7:* rwm". Returns kInvalidArgument.
Result<DeviceRule> parse_device_rule(const std::string& text);

}  // namespace shoal
