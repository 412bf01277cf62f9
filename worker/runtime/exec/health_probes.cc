#include "worker/runtime/exec/health_probes.h"

#include <atomic>
#include <memory>
#include <string>

#include "worker/runtime/container.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/exec/health_output.h"
#include "worker/runtime/lifecycle/rules.h"

namespace shoal::worker {
namespace {

constexpr int32_t kNoExitCode = -1;  // Docker's value for a check that timed out or did not run
constexpr int32_t kKilledExitCode = 128 + lifecycle::kSigKill;
constexpr std::chrono::milliseconds kDrainInterval{50};

// One run of a health check command.
struct HealthCheck {
  const int64_t started_at = wall_now();
  HealthOutput output;
  std::atomic<bool> timed_out{false};
  std::atomic<bool> finished{false};

  // `problem` says why there is no exit code, and is empty when there is one.
  containers::HealthCheckResult finish(int32_t exit_code, const std::string& problem) {
    finished = true;
    output.drain();
    const std::string text = output.text();
    containers::HealthCheckResult result;
    result.set_started_at(started_at);
    result.set_finished_at(wall_now());
    result.set_exit_code(problem.empty() ? exit_code : kNoExitCode);
    result.set_output(problem + (problem.empty() || text.empty() ? "" : ": ") + text);
    return result;
  }
};

// In Docker's words.
std::string timeout_message(Duration timeout) {
  const int64_t ms = timeout / std::chrono::milliseconds(1);
  return "Health check exceeded timeout (" +
         (ms % 1000 == 0 ? std::to_string(ms / 1000) + "s)" : std::to_string(ms) + "ms)");
}

// A check that writes more than a pipe holds would block. The pipes are polled, so that slow checks
// do not each occupy a thread.
void keep_draining(Crew& crew, const std::weak_ptr<HealthCheck>& weak) {
  crew.after(kDrainInterval, [&crew, weak] {
    const auto check = weak.lock();
    if (!check || check->finished) return;
    check->output.drain();
    keep_draining(crew, weak);
  });
}

// A signal is lost while containerd does not answer, and the check would then never end.
void kill_until_exited(ExecProcesses& processes, Crew& crew, const ContainerPtr& of,
                       const std::string& exec, Duration waited = {}) {
  if (processes.has_exited(of, exec)) return;
  processes.kill(of, exec);
  retry_later(crew, waited, [&processes, &crew, of, exec](Duration delay) {
    kill_until_exited(processes, crew, of, exec, delay);
  });
}

}  // namespace

void HealthProbes::run(const ContainerPtr& of, const Done& done) {
  containers::ExecRequest request;
  Duration timeout{};
  {
    const std::lock_guard lock(table_.mutex());
    const containers::Health& health = of->spec().health();
    if (health.shell()) {
      for (const char* word : {"/bin/sh", "-c"}) request.add_command(word);
    }
    request.mutable_command()->MergeFrom(health.test());
    timeout = Duration(health.timeout());
  }
  request.set_container(of->id());
  const auto check = std::make_shared<HealthCheck>();
  const auto not_run = [done, check](const Error& error) {
    if (lifecycle::is_transient(error)) return done(std::nullopt);
    done(check->finish(kNoExitCode, error.message));
  };
  containers::ExecResponse response;
  const auto exec = processes_.prepare(of, request, response, kHealthExec);
  if (!exec) return not_run(exec.error());
  const auto abandon = [&](const Error& error) {
    processes_.forget(of, *exec);
    not_run(error);
  };
  if (const Status opened = check->output.open(response.stdout(), response.stderr()); !opened) {
    return abandon(opened.error());
  }
  if (const auto runs = table_.running(of->id()); !runs) return abandon(runs.error());
  keep_draining(crew_, check);
  processes_.detach(of, *exec, [done, check, timeout, not_run](const Result<int32_t>& code) {
    if (!code) return not_run(code.error());
    if (!check->timed_out) return done(check->finish(*code, ""));
    // A command that exited by itself may have done so in time, while containerd did not answer.
    if (*code != kKilledExitCode) return done(std::nullopt);
    done(check->finish(*code, timeout_message(timeout)));
  });
  if (const Status started = processes_.start(of, *exec); !started) return not_run(started.error());
  // A check that takes too long is killed, and fails when its exit is reported.
  crew_.after(timeout, [this, of, exec = *exec, weak = std::weak_ptr(check)] {
    if (processes_.has_exited(of, exec)) return;
    if (const auto late = weak.lock()) late->timed_out = true;
    kill_until_exited(processes_, crew_, of, exec);
  });
}

}  // namespace shoal::worker
