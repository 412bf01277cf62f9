#include "cli/client/error_text.h"

#include "base/types/error_reason.h"

namespace shoal::cli {

std::string error_text(const Invocation& invocation, const Error& error) {
  const std::string& text = error.message;
  if (error.reason == ErrorReason::kDaemonUnreachable) {
    return text + "; for another host's daemon, use `shoal -H ssh://USER@HOST`";
  }
  std::string doctor = "shoal doctor";
  if (!invocation.host.empty()) doctor = "shoal -H " + invocation.host + " doctor";
  const auto* const join = std::get_if<JoinCommand>(&invocation.command);
  if (join != nullptr && !join->remotes.empty()) doctor += " " + join->remotes.front();
  // A join that has run out of attempts reports the manager as unavailable.
  const bool timed_out = error.code == ErrorClass::kDeadlineExceeded ||
                         (join != nullptr && error.code == ErrorClass::kUnavailable);
  if (!timed_out || invocation.verb == "doctor") return text;
  return text + "; to look for the cause, run `" + doctor + "`";
}

}  // namespace shoal::cli
