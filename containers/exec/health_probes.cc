#include "containers/exec/health_probes.h"

#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/runtime/health.h"
#include "base/runtime/shortage_log.h"
#include "base/runtime/system_ports.h"
#include "containers/containerd/task_calls.h"
#include "containers/exec/health_output.h"
#include "containers/host/host_files.h"
#include "containers/lifecycle/check_fault.h"
#include "containers/lifecycle/rules.h"
#include "containers/table/container.h"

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

std::set<Shortage> own_limits_of(const containers::ContainerSpec& spec) {
  std::set<Shortage> own;
  if (spec.resources().pids() > 0) own.insert(Shortage::kProcesses);
  for (const containers::Ulimit& limit : spec.ulimits()) {
    if (limit.name() == "nproc") own.insert(Shortage::kProcesses);
    if (limit.name() == "nofile") own.insert(Shortage::kFiles);
  }
  return own;
}

lifecycle::CheckLimits current_check_limits(const std::set<Shortage>& own) {
  return {.own = own, .host = lifecycle::shortages_in(health::current())};
}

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
  std::set<Shortage> own;
  {
    const std::lock_guard lock(table_.mutex());
    const containers::Health& health = of->spec().health();
    if (health.shell()) {
      for (const char* word : {"/bin/sh", "-c"}) request.add_command(word);
    }
    request.mutable_command()->MergeFrom(health.test());
    timeout = Duration(health.timeout());
    own = own_limits_of(of->spec());
  }
  request.set_container(of->id());
  const auto check = std::make_shared<HealthCheck>();
  // The container's own limits apply only from the start of the process.
  const auto not_run = [done, check](const Error& error, const std::set<Shortage>& applying = {}) {
    const lifecycle::CheckLimits limits = current_check_limits(applying);
    if (const auto shortage = lifecycle::host_shortage(error, limits)) {
      ShortageLog::of_process().note(*shortage, "a health check cannot run (" + error.message + ")",
                                     SystemClock().now());
    }
    if (!lifecycle::is_failed_check(error, limits)) return done(std::nullopt);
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
  processes_.detach(of, *exec, [done, check, timeout, not_run, own](const Result<int32_t>& code) {
    if (!code) return not_run(code.error());
    if (!check->timed_out) {
      containers::HealthCheckResult result = check->finish(*code, "");
      const bool starved =
          *code != 0 && lifecycle::was_starved_by_host(result.output(), current_check_limits(own));
      return starved ? done(std::nullopt) : done(std::move(result));
    }
    // A command that exited by itself may have done so in time, while containerd did not answer.
    if (*code != kKilledExitCode) return done(std::nullopt);
    done(check->finish(*code, timeout_message(timeout)));
  });
  if (const Status started = processes_.start(of, *exec); !started) {
    return not_run(started.error(), own);
  }
  // A check that takes too long is killed, and fails when its exit is reported.
  crew_.after(timeout, [this, of, exec = *exec, weak = std::weak_ptr(check)] {
    if (processes_.has_exited(of, exec)) return;
    if (const auto late = weak.lock()) late->timed_out = true;
    kill_until_exited(processes_, crew_, of, exec);
  });
}

}  // namespace shoal::worker
