#include "cli/migrate/migration.h"

#include <algorithm>

#include "base/types/format.h"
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
bool may_still_start(const Value& task, const Situation& situation, bool in_shoal) {
  static const std::set<std::string> kBeforeRunning = {"assigned", "accepted", "preparing", "ready",
                                                       "starting"};
  const std::string id = text_at(task, "NodeID");
  const Value* const node = (in_shoal ? *situation.shoal : situation.swarm).node(id);
  return kBeforeRunning.contains(text_at(task, "Status.State")) && node != nullptr &&
         text_at(*node, "Status.State") == "ready" &&
         (in_shoal ? situation.host_in_shoal(id) : situation.host_in_swarm(id)) != nullptr;
}

Status wait_for_starting_tasks(Engine& engine, const Situation& situation, const Service& service,
                               bool in_shoal) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(kStopSeconds);
  const auto starts = [&](const Value& task) {
    return (!in_shoal || text_at(task, "ServiceID") == service.id) &&
           may_still_start(task, situation, in_shoal);
  };
  while (true) {
    // Shoal's service has been removed, and so a filter cannot name it.
    const std::string filter = in_shoal ? "" : "?" + filter_query("service", service.id);
    const Value tasks = SHOAL_TRY(engine.get("/tasks" + filter));
    if (std::ranges::none_of(items_at(tasks, ""), starts)) return ok_status();
    if (!engine.pause_before(deadline)) {
      return deadline_exceeded(format("a task of {} is still starting in {} after {} seconds",
                                      service.name, in_shoal ? "Shoal" : "Swarm", kStopSeconds));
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
    const Service* const own = in_shoal ? target().service(service->name) : service;
    if (own != nullptr) {
      SHOAL_TRY(wait_for_starting_tasks(in_shoal ? shoal() : swarm(), situation_, *own, in_shoal));
    }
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
