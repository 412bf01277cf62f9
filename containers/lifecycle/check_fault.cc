#include "containers/lifecycle/check_fault.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/codec/option_text.h"
#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "containers/lifecycle/rules.h"

namespace shoal::worker::lifecycle {
namespace {

constexpr std::string_view kOwnThreadText = "cannot start a thread";

constexpr std::pair<std::string_view, Shortage> kShortageTexts[] = {
    {"no space left on device", Shortage::kDisk},
    {"read-only file system", Shortage::kDisk},
    {"disk quota exceeded", Shortage::kDisk},
    {"input/output error", Shortage::kDisk},
    {"too many open files", Shortage::kFiles},
    {"resource temporarily unavailable", Shortage::kProcesses},
    {kOwnThreadText, Shortage::kProcesses},
    // Go aborts like this if it gets no thread, and containerd drops its explanation.
    {"runc did not terminate successfully: exit status 2", Shortage::kProcesses},
};

// shoald, containerd, the shim and runc do these things outside of the container's limits.
constexpr std::string_view kHostStepTexts[] = {kOwnThreadText,
                                               "fork/exec",
                                               "failed to start shim",
                                               "init process I/O",
                                               "io pipe copy",
                                               "cannot enter the network namespace",
                                               "unable to retrieve OCI runtime error"};

bool failed_outside_container(const Error& error) {
  return std::ranges::any_of(kHostStepTexts, [&](std::string_view words) {
    return error.message.find(words) != std::string::npos;
  });
}

std::optional<Shortage> shortage_named_in(std::string_view text) {
  const std::string lowercase = to_lowercase(text);
  for (const auto& [words, shortage] : kShortageTexts) {
    if (lowercase.find(words) != std::string::npos) return shortage;
  }
  return std::nullopt;
}

// These errors are about the command, its user, its working directory or its mounts.
bool blames_command(const Error& error) {
  return error.code == ErrorClass::kInvalidArgument || error.reason != ErrorReason::kNone ||
         error.message.find("chdir") != std::string::npos ||
         error.message.find("error mounting") != std::string::npos;
}

bool only_host_lacks(Shortage shortage, const CheckLimits& limits) {
  return limits.host.contains(shortage) && !limits.own.contains(shortage);
}

}  // namespace

std::set<Shortage> shortages_in(const std::vector<HealthWarning>& warnings) {
  std::set<Shortage> out;
  for (const HealthWarning& warning : warnings) {
    for (const Shortage each : {Shortage::kDisk, Shortage::kFiles, Shortage::kProcesses}) {
      if (warning.code == warning_code_of(each)) out.insert(each);
    }
  }
  return out;
}

std::optional<Shortage> start_shortage(const Error& error, const std::set<Shortage>& warned) {
  const std::optional<Shortage> named = shortage_named_in(error.message);
  if (!named || blames_command(error)) return std::nullopt;
  return failed_outside_container(error) || warned.contains(*named) ? named : std::nullopt;
}

std::optional<Shortage> host_shortage(const Error& error, const CheckLimits& limits) {
  const std::optional<Shortage> named = shortage_named_in(error.message);
  if (!named || blames_command(error)) return std::nullopt;
  const bool outside = failed_outside_container(error) ||
                       error.message.find("open files in system") != std::string::npos;
  return outside || !limits.own.contains(*named) ? named : std::nullopt;
}

bool is_failed_check(const Error& error, const CheckLimits& limits) {
  if (is_transient(error) || host_shortage(error, limits)) return false;
  // runc crashes without naming a cause if it cannot start a thread.
  return blames_command(error) || !only_host_lacks(Shortage::kProcesses, limits);
}

// A command that finds its disk full has run, and the task probably needs that disk.
bool was_starved_by_host(std::string_view output, const CheckLimits& limits) {
  const std::optional<Shortage> named = shortage_named_in(output);
  return named && *named != Shortage::kDisk && only_host_lacks(*named, limits);
}

}  // namespace shoal::worker::lifecycle
