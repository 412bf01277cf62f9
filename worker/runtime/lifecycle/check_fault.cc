#include "worker/runtime/lifecycle/check_fault.h"

#include <string>
#include <utility>

#include "base/codec/option_text.h"
#include "base/types/error_reason.h"
#include "worker/runtime/lifecycle/rules.h"

namespace shoal::worker::lifecycle {
namespace {

constexpr std::pair<std::string_view, Shortage> kShortageTexts[] = {
    {"no space left on device", Shortage::kDisk},
    {"read-only file system", Shortage::kDisk},
    {"disk quota exceeded", Shortage::kDisk},
    {"input/output error", Shortage::kDisk},
    {"too many open files", Shortage::kFiles},
    {"resource temporarily unavailable", Shortage::kProcesses},
};

std::optional<Shortage> shortage_named_in(std::string_view text) {
  const std::string lowercase = to_lowercase(text);
  for (const auto& [words, shortage] : kShortageTexts) {
    if (lowercase.find(words) != std::string::npos) return shortage;
  }
  return std::nullopt;
}

// These errors are about the command, its user or its working directory.
bool blames_command(const Error& error) {
  return error.code == ErrorClass::kInvalidArgument || error.reason != ErrorReason::kNone ||
         error.message.find("chdir") != std::string::npos;
}

bool only_host_lacks(Shortage shortage, const CheckLimits& limits) {
  return limits.host.contains(shortage) && !limits.own.contains(shortage);
}

}  // namespace

std::optional<Shortage> host_shortage(const Error& error, const CheckLimits& limits) {
  const std::optional<Shortage> named = shortage_named_in(error.message);
  if (!named || blames_command(error)) return std::nullopt;
  // The shim and runc start their programs outside of the container's limits.
  const bool outside = error.message.find("fork/exec") != std::string::npos ||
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
