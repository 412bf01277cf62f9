#include "cli/deploy/plan/order.h"

#include <algorithm>

#include "cli/deploy/plan/data_facts.h"
#include "model/project_services.h"

namespace shoal::cli::deploy {
namespace {

// A database that needs longer than this should have a health check.
constexpr Duration kMinUpdateGrace = std::chrono::minutes(1);
constexpr Duration kMaxUpdateGrace = std::chrono::minutes(8);
constexpr Duration kMaxWaitForHealth = std::chrono::seconds(20);

// Docker's defaults stand in for the settings of the image.
Duration health_budget(const Value& spec) {
  constexpr uint64_t kMaxCountedRetries = 1000;
  const Value& check = at(at(spec, kContainerPath), "Healthcheck");
  const auto time = [&check](const char* key) {
    return std::min(Duration(static_cast<int64_t>(number_at(check, key))), kMaxUpdateGrace);
  };
  const Duration interval =
      time("Interval") > Duration() ? time("Interval") : kDefaultHealthInterval;
  const auto retries = static_cast<int>(std::min(number_at(check, "Retries"), kMaxCountedRetries));
  return time("StartPeriod") + interval * (retries == 0 ? 3 : retries);
}

bool keeps_data(const Service& service) {
  return std::ranges::any_of(items_at(service.spec, kMountsPath), is_data_mount);
}

}  // namespace

void StartOrder::observe(const Service& service, const Observation& seen, Instant now) {
  using manager::TaskState;
  bool starts = false;
  bool old_task_serves = false;
  for (const control::ListedTask& each : seen.tasks) {
    const services::Task& task = each.task();
    if (static_cast<TaskState>(task.desired()) > TaskState::kRunning) continue;
    const auto state = static_cast<TaskState>(task.status().state());
    const bool is_new = task.revision() == seen.state.service().revision();
    // The message tells how the health check fares. A task with a reason has no process yet.
    const bool is_checked = state == TaskState::kStarting && !task.status().message().empty() &&
                            task.status().reason() == 0 && task.status().exit_code() == 0;
    starts = starts || (is_new && is_checked);
    old_task_serves = old_task_serves || (!is_new && state == TaskState::kRunning);
  }
  const bool rolls_back =
      seen.state.service().update().state() == services::UpdateStatus::ROLLING_BACK;
  if (starts && !service.is_job() && !old_task_serves && !rolls_back) {
    starting_.try_emplace(service.key, Starting{now, health_budget(service.spec)});
  } else {
    starting_.erase(service.key);
  }
}

bool StartOrder::may_pass(const Service& service, const Dependency& dependency, Instant now) const {
  const auto found = starting_.find(dependency.key);
  if (!dependency.only_started || found == starting_.end()) return false;
  if (plan_.services.at(service.key).action == Action::kCreate && !service.is_job()) return true;
  // A short wait often spares a running server its crashes, and a job its only attempt.
  return now - found->second.since >= std::min(found->second.budget / 3, kMaxWaitForHealth);
}

std::map<std::string, bool> StartOrder::dependencies_of(const Service& service) const {
  std::map<std::string, bool> awaited;
  // Each service follows its dependencies in this list.
  const std::vector<Service>& all = plan_.stack.services;
  for (auto each = all.rbegin(); each != all.rend(); ++each) {
    if (each->key != service.key && !awaited.contains(each->key)) continue;
    for (const Dependency& dependency : each->dependencies) {
      bool& waits = awaited[dependency.key];
      waits = waits || !dependency.only_started;
    }
  }
  return awaited;
}

Duration StartOrder::grace_of(const Service& service) const {
  const std::map<std::string, bool> dependencies = dependencies_of(service);
  Duration grace{};
  for (const Service& other : plan_.stack.services) {
    if (other.key == service.key || other.is_job()) continue;
    const auto link = dependencies.find(other.key);
    // Many files rely on restarts alone, and do not name the database as a dependency.
    const bool may_need = link != dependencies.end()
                              ? !link->second
                              : keeps_data(other) && !dependencies_of(other).contains(service.key);
    if (!may_need) continue;
    if (const auto found = starting_.find(other.key); found != starting_.end()) {
      grace = std::max({grace, kMinUpdateGrace, found->second.budget});
    } else if (plan_.services.at(other.key).action != Action::kKeep) {
      grace = std::max(grace, kMinUpdateGrace);
    }
  }
  return std::min(grace, kMaxUpdateGrace);
}

Service StartOrder::with_grace(Service service, const Facts& facts) const {
  const Deployed* const deployed = facts.service(service.name);
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(grace_of(service)).count();
  if (deployed != nullptr && seconds != 0 && !service.is_job()) {
    put_entry(service.spec, "Labels", manager::kUpdateGraceLabel,
              std::to_string(seconds) + "@" + at(deployed->document, "Version.Index").text());
  }
  return service;
}

}  // namespace shoal::cli::deploy
