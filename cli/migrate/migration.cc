#include "cli/migrate/migration.h"

#include <algorithm>

#include "cli/migrate/clusters.h"
#include "cli/migrate/inspection.h"
#include "cli/migrate/plan/safeguards.h"
#include "cli/migrate/report.h"

namespace shoal::cli::migrate {
namespace {

// A task gets this long to stop, beyond its grace period.
constexpr uint64_t kStopSeconds = 120;
constexpr uint64_t kNanosecondsPerSecond = 1'000'000'000;

// Such a task has no running container yet, but may get one before its node learns of the stop.
bool may_still_start(const Value& task, const Situation& situation) {
  static const std::set<std::string> kBeforeRunning = {"assigned", "accepted", "preparing", "ready",
                                                       "starting"};
  const Value* const node = situation.swarm.node(text_at(task, "NodeID"));
  return kBeforeRunning.contains(text_at(task, "Status.State")) && node != nullptr &&
         text_at(*node, "Status.State") == "ready" &&
         situation.host_in_swarm(text_at(*node, "ID")) != nullptr;
}

Status wait_for_starting_tasks(Engine& swarm, const Situation& situation, const Service& service) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(kStopSeconds);
  const auto starts = [&situation](const Value& task) { return may_still_start(task, situation); };
  while (true) {
    const Value::Array tasks = SHOAL_TRY(tasks_of(swarm, service.id));
    if (std::ranges::none_of(tasks, starts)) return ok_status();
    if (!swarm.pause_before(deadline)) {
      return deadline_exceeded("a task of " + service.name + " is still starting in Swarm after " +
                               std::to_string(kStopSeconds) + " seconds");
    }
  }
}

}  // namespace

Status Migration::open() {
  SHOAL_TRY(look(command_.names));
  return check_choices(situation_);
}

Status Migration::look(const std::vector<std::string>& names) {
  scope_ = {};
  situation_ = SHOAL_TRY(inspect_fleet(fleet_, command_, names));
  scope_ = SHOAL_TRY(select_scope(situation_, names));
  return ok_status();
}

Status Migration::reread_shoal() {
  situation_.shoal = SHOAL_TRY(read_cluster(shoal()));
  return ok_status();
}

Result<Outputs> Migration::run_steps(const Steps& steps) {
  const StepResults results = fleet_.try_steps(steps);
  for (const auto& [host, result] : results) {
    if (!result) continue;
    for (const std::string& note : texts_at(*result, "Notes")) say("  " + host->name + ": " + note);
  }
  Outputs outputs;
  for (const auto& [host, result] : results) {
    if (!result) return result.error();
    outputs[host] = *result;
  }
  return outputs;
}

Result<Value> Migration::run_step_on(const Host& host, const Value& step) {
  return std::move(fleet_.try_steps({{&host, step}}).at(&host));
}

Steps Migration::on_every_host(const Value& step) const {
  Steps steps;
  for (const Host& host : situation_.hosts) steps[&host] = step;
  return steps;
}

Status Migration::wait_until_stopped(const Group& services, bool in_shoal) {
  uint64_t grace = 0;
  for (const Service* service : services) {
    if (!in_shoal) SHOAL_TRY(wait_for_starting_tasks(swarm(), situation_, *service));
    grace = std::max(grace, number_at(service->spec, "TaskTemplate.ContainerSpec.StopGracePeriod"));
  }
  const Value step =
      step_named("wait", {{"Services", array_of(names_of(services))},
                          {"InShoal", in_shoal},
                          {"Seconds", grace / kNanosecondsPerSecond + kStopSeconds}});
  SHOAL_TRY(run_steps(on_every_host(step)));
  return ok_status();
}

Status Migration::check_health() {
  const std::vector<Host> nodes = SHOAL_TRY(fleet_.nodes());
  for (const Host& node : nodes) {
    if (node.problems.empty() || situation_.host_in_shoal(node.shoal_node) == nullptr) continue;
    return conflict("services in Shoal may be unreachable. " + node.problems.front() +
                    " Then run this command again, or run `shoal migrate rollback` now");
  }
  return ok_status();
}

Status Migration::confirm(const std::string& warning) const {
  if (command_.yes || fleet_.ask(warning)) return ok_status();
  return internal_error("canceled: no service was stopped or removed");
}

}  // namespace shoal::cli::migrate
