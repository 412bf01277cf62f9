// Decides whether a health check failed through the fault of the host. Such a check has no result.
// Pure.
//
// containerd and the OCI runtimes report an errno only as text, so these rules read that text.
#pragma once

#include <optional>
#include <set>
#include <string_view>

#include "base/types/error.h"
#include "base/types/shortage.h"

namespace shoal::worker::lifecycle {

struct CheckLimits {
  std::set<Shortage> own;   // The container has a limit of its own on these.
  std::set<Shortage> host;  // The node has a warning about these.
};

// Returns the resource of the host whose lack, according to `error`, kept a check from starting.
std::optional<Shortage> host_shortage(const Error& error, const CheckLimits& limits);
// Returns whether a check that did not start counts as failed.
bool is_failed_check(const Error& error, const CheckLimits& limits);
// Returns whether a command that failed with this output lacked the host's processes or
// descriptors. A container can print anything, so the node must have that warning too.
bool was_starved_by_host(std::string_view output, const CheckLimits& limits);

}  // namespace shoal::worker::lifecycle
