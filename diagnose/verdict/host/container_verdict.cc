#include "diagnose/verdict/host/container_verdict.h"

#include <optional>

#include "base/codec/shell_word.h"
#include "model/restart_loop.h"

namespace shoal::diagnose::host_check {
namespace {

using containers::ContainerStatus;

// This bounds the size of the answer.
constexpr size_t kMaxContainerFindings = 16;

bool is_between_exits(const ContainerFacts& container, WallTime now) {
  const ContainerStatus& status = container.status;
  const WallTime started{status.started_at()};
  // A user ended the runs before these, by stopping or restarting the container.
  const std::span<const Duration> runs =
      std::span(container.runs).first(std::min<size_t>(container.runs.size(), status.restarts()));
  return runs.size() >= 2
             ? is_restart_loop(runs, now - started)
             : is_restart_loop(status.restarts(), started - container.created_at, now - started);
}

std::vector<std::string> restart_evidence(const ContainerStatus& status) {
  // As in Docker, a start resets the exit code.
  const std::string last = status.state() == ContainerStatus::RUNNING
                               ? "it is running at the moment"
                               : "its last exit code was " + std::to_string(status.exit_code());
  std::vector<std::string> lines{"Its restart count is " + std::to_string(status.restarts()) +
                                 ", and " + last + "."};
  if (status.oom_killed()) lines.emplace_back("The kernel killed it for lack of memory.");
  if (!status.error().empty()) lines.push_back(as_sentence("it did not start: " + status.error()));
  return lines;
}

std::optional<diagnose::Finding> judge_container(const std::string& host,
                                                 const ContainerFacts& container, WallTime now) {
  const ContainerStatus& status = container.status;
  const std::string subject = "Container \"" + container.name + "\" on " + host;
  const std::string name = as_shell_word(container.name);
  const std::string read_logs = "Run `shoal logs " + name + "` on " + host + " to see why it exits";
  const bool running = status.state() == ContainerStatus::RUNNING;
  if (status.state() == ContainerStatus::RESTARTING ||
      (running && is_between_exits(container, now))) {
    const bool once = status.restarts() < 2;
    const auto make = running || once ? diagnose::warning_finding : diagnose::error_finding;
    return make(
        Code::kContainerRestarting,
        {subject + (once ? " is restarting." : " keeps restarting."),
         read_logs + (status.exit_code() == 0 ? ". A server must stay in the foreground." : "."),
         restart_evidence(status)});
  }
  if (status.state() == ContainerStatus::EXITED && status.restarts() > 0 && !status.stopped() &&
      status.exit_code() != 0) {
    return diagnose::warning_finding(
        Code::kContainerRestarting,
        {subject + " kept failing, and its restart policy has given up.",
         read_logs + ", and `shoal start " + name + "` to try again.", restart_evidence(status)});
  }
  // A paused container cannot answer its health check.
  if (!running || status.paused() || status.health() != "unhealthy") return std::nullopt;
  return diagnose::make_finding(
      Code::kContainerUnhealthy,
      {subject + " fails its health check.",
       "Run `shoal inspect " + name + "` on " + host + ", and read State.Health.Log.",
       {"Its failing streak is " + std::to_string(status.failing_streak()) + "."}});
}

}  // namespace

Outcome judge_containers(const std::string& host, const std::vector<ContainerFacts>& containers,
                         WallTime now) {
  Outcome out;
  size_t troubled = 0;
  for (const ContainerFacts& container : containers) {
    std::optional<diagnose::Finding> finding = judge_container(host, container, now);
    if (finding && finding->code() == Code::kContainerRestarting) {
      finding->set_log_container(container.name);
    }
    if (finding && ++troubled <= kMaxContainerFindings) out.findings.push_back(std::move(*finding));
  }
  if (troubled > kMaxContainerFindings) {
    out.findings.back().add_evidence("`shoal ps -a` shows " +
                                     std::to_string(troubled - kMaxContainerFindings) +
                                     " more containers with a problem.");
  }
  out.detail = (troubled == 0 ? "none" : std::to_string(troubled)) + " restarting or unhealthy";
  return out;
}

}  // namespace shoal::diagnose::host_check
