#include "containers/lifecycle/rules.h"

#include <string>

#include "base/types/error_reason.h"

namespace shoal::worker::lifecycle {
namespace {

std::string short_id_of(const Settings& settings) { return settings.id.substr(0, 12); }

}  // namespace

Error no_such_container(const Settings& settings) {
  return not_found("No such container: " + settings.name)
      .because(ErrorReason::kNoSuchContainer, settings.name);
}

Error marked_for_removal(const char* participle) {
  return conflict(std::string("container is marked for removal and cannot be ") + participle);
}

Error host_is_shutting_down() {
  return conflict(
      "cannot start a container, because this host is shutting down: if it is not, run `shoald "
      "--resume-containers`");
}

Error survived_kill(const Settings& settings) {
  return deadline_exceeded("container " + short_id_of(settings) +
                           " did not exit after SIGKILL: one of its processes may be blocked on "
                           "a disk or another device");
}

Error shim_does_not_answer(const Settings& settings) {
  return unavailable("the state of container " + settings.name +
                     " is unknown because its shim does not answer: try again");
}

Status check_start(const Settings& settings, const State& state, bool lacks_files,
                   bool host_stopping) {
  if (state.paused) return conflict("cannot start a paused container, try unpause instead");
  if (state.is_running()) return ok_status();
  // A container with auto_remove goes on, so that its failed start removes it.
  if (host_stopping && !settings.auto_remove) return host_is_shutting_down();
  if (!lacks_files) return ok_status();
  return conflict("container " + settings.name +
                  " has secrets or configs, so only its service can start it: run `shoal "
                  "service update --force` to replace the service's tasks");
}

Status check_kill(const Settings& settings, const State& state) {
  if (state.is_active()) return ok_status();
  return conflict("container " + settings.name + " is not running: start it with `shoal start " +
                  settings.name + "`")
      .because(ErrorReason::kContainerNotRunning);
}

Status check_pause(const Settings& settings, const State& state) {
  const std::string subject = "Container " + settings.name;
  if (state.paused) return conflict(subject + " is already paused");
  if (state.is_running()) return ok_status();
  if (!state.is_active()) return conflict(subject + " is not running");
  return conflict(subject + " is restarting, wait until the container is running");
}

Status check_unpause(const Settings& settings, const State& state) {
  if (state.paused) return ok_status();
  return conflict("Container " + settings.name + " is not paused");
}

Status check_remove(const Settings& settings, const State& state, bool force) {
  if (force || !state.is_active()) return ok_status();
  const std::string kind = state.paused ? "paused" : state.is_running() ? "running" : "restarting";
  return conflict("You cannot remove a " + kind + " container " + short_id_of(settings) +
                  (state.paused ? ". Unpause and then stop" : ". Stop") +
                  " the container before attempting removal or force remove");
}

// A task has no restart policy, and a job that handles the signal may still complete.
bool is_stop_signal(const Settings& settings, uint32_t signal) {
  if (signal == kSigKill) return true;
  return !settings.is_task && signal == settings.stop_signal.value_or(kSigTerm);
}

// Docker lets every signal end a pause, unless the container has a stop signal of its own.
bool ends_pause(const Settings& settings, uint32_t signal) {
  return signal == kSigKill || signal == settings.stop_signal.value_or(signal);
}

int32_t exit_code_of_failure(const Error& error) {
  if (error.reason == ErrorReason::kCommandNotFound) return 127;
  const bool cannot_run = error.reason == ErrorReason::kCommandNotExecutable ||
                          error.reason == ErrorReason::kCommandIsDirectory ||
                          error.reason == ErrorReason::kStartDenied;
  return cannot_run ? 126 : 128;
}

bool is_transient(const Status& status) {
  return !status && (status.error().code == ErrorClass::kUnavailable ||
                     status.error().code == ErrorClass::kDeadlineExceeded);
}

}  // namespace shoal::worker::lifecycle
