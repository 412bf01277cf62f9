// Decides whether a health check or a task's start failed through the fault of the host. Such a
// check has no result, and such a start uses no restart attempt. Pure.
//
// containerd and the OCI runtimes report an errno only as text, so these rules read that text.
#pragma once

#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "base/types/error.h"
#include "base/types/health_warning.h"
#include "base/types/shortage.h"

namespace shoal::worker::lifecycle {

struct CheckLimits {
  std::set<Shortage> own;   // The container has a limit of its own on these.
  std::set<Shortage> host;  // The node has a warning about these.
};

std::set<Shortage> shortages_in(const std::vector<HealthWarning>& warnings);

// Returns the resource of the host whose lack kept a task from starting. A task's own mounts and
// limits cause the same errors, so most count only if the node has `warned` of that resource.
std::optional<Shortage> start_shortage(const Error& error, const std::set<Shortage>& warned);
// Returns the resource of the host whose lack, according to `error`, kept a check from starting.
std::optional<Shortage> host_shortage(const Error& error, const CheckLimits& limits);
// Returns whether a check that did not start counts as failed.
bool is_failed_check(const Error& error, const CheckLimits& limits);
// Returns whether a command that failed with this output lacked the host's processes or
// descriptors. A container can print anything, so the node must have that warning too.
bool was_starved_by_host(std::string_view output, const CheckLimits& limits);

}  // namespace shoal::worker::lifecycle
