#include "tests/sim/cluster/judge/status_is_true.h"

#include <algorithm>
#include <string>
#include <vector>

#include "manager/control/services.h"

namespace shoal::cluster_sim::judge {
namespace {

constexpr Duration kStatusLimit = 75s;

}  // namespace

bool StatusIsTrue::is_warned_of(const Life& life, const ManagerDaemon& leader) const {
  const std::string job = '"' + truth_.history().service_of(*life.task).stored.spec.name + '"';
  const auto names_job = [&job](const HealthWarning& warning) {
    return warning.code == "job-state-unknown" && warning.cause.find(job) != std::string::npos;
  };
  if (life.node->down.holds() && std::ranges::any_of(leader.process().warnings(), names_job)) {
    return true;
  }
  const auto says_unknown = [&](const HealthWarning& warning) {
    const std::string& code = warning.code.name();
    if (code == "no-session" || code == "daemon-down" || code == "eviction-held") return true;
    // A daemon needs no containerd to know that a reboot has ended all tasks.
    return (code == "containerd-hung" || code == "containerd-unreachable") &&
           !truth_.rebooted_since(life);
  };
  return std::ranges::any_of(leader.health_of(life.node->stored), says_unknown);
}

void StatusIsTrue::check(const ServiceFacts& service, const ManagerDaemon& leader) {
  size_t justified = 0;
  std::vector<const Life*> ended;
  for (const auto& [id, task] : service.open) {
    const Life* const life = truth_.life_of(id);
    if (life == nullptr || !task->wanted() || !task->reported) continue;
    if (life->runs() || is_warned_of(*life, leader)) {
      ++justified;
    } else {
      ended.push_back(life);
    }
  }
  if (ended.empty()) return;
  // `service ls` shows this count.
  const auto shown = manager::control::inspect_service(leader.store(), service.stored.id.view());
  if (!shown || shown->running <= justified) return;
  for (const Life* life : ended) {
    const HostTruth& host = truth_.host(life->host);
    std::optional<Exception> exception;
    // Any other cause of an unobserved exit can itself be observed, and calls for a warning.
    if (host.ailment == "daemon-starved") exception = Exception::kUnobservedExit;
    if (truth_.disorder()) exception = truth_.disorder();
    const Instant event = std::max(host.changed, truth_.quorum().began);
    if (!clocks_.overdue(life->task->stored.id, event, kStatusLimit, exception)) continue;
    verdicts_.violation(
        "status/" + first_of({truth_.trouble_of_managers(), truth_.trouble_of(*life)}),
        life->name + " ended " + std::to_string((truth_.now() - life->ended) / 1s) +
            " s ago, but is counted as running, and no warning says that its node's state is "
            "unknown");
  }
}

void StatusIsTrue::check() {
  const ManagerDaemon* const leader = truth_.cluster().leader();
  // The clocks go on during an election.
  if (leader == nullptr || !truth_.quorum().holds()) return;
  for (const auto& [id, service] : truth_.history().services()) check(service, *leader);
  clocks_.end_round();
}

}  // namespace shoal::cluster_sim::judge
