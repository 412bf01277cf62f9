// Stops and starts services in the order of their dependencies.
#include <algorithm>
#include <iostream>

#include "api/view/service_view.h"
#include "base/types/format.h"
#include "cli/client/terminal/interruption.h"
#include "cli/compose/goal_wait.h"
#include "cli/compose/live_jobs.h"
#include "cli/compose/verbs.h"

namespace shoal::cli::compose {
namespace {

using Goals = std::map<std::string, Goal>;

constexpr char kInterrupted[] = "Some services may be left out or stopped: run the command again.";

const services::Service& service_of(const Context& context, const std::string& key) {
  return context.deployment.services.at(key).state.service();
}

// A task's grace period is fixed. It may be longer than the user has asked for, but not shorter.
Status check_timeout(const Context& context, const Names& keys) {
  if (context.arguments.all("timeout").empty()) return ok_status();
  const int64_t asked = SHOAL_TRY(context.arguments.number("timeout"));
  for (const std::string& key : keys) {
    const int64_t grace = grace_seconds(service_of(context, key));
    const std::string text =
        format("--timeout cannot change the {} seconds that {} has to stop", grace, key);
    if (asked > grace)
      return invalid_argument(text + ": raise its stop_grace_period, and run `shoal deploy`");
    if (asked < grace) std::cerr << "WARNING: " << text << "\n";
  }
  return ok_status();
}

Status request_state(Client& client, const services::Service& service, bool stop) {
  control::UpdateServiceRequest request;
  request.set_service(service.id());
  request.set_run_state(stop ? control::RUN_STATE_STOP : control::RUN_STATE_START);
  // The daemon checks the spec of every update, and would look for its image.
  request.set_spec_version(service.spec_version());
  request.set_resolve_image(control::RESOLVE_IMAGE_NEVER);
  *request.mutable_spec() = service.spec();
  SHOAL_TRY(client.call(kUpdateService, request));
  return ok_status();
}

// Changes the services concurrently, and adds those that fail to `failed`.
void reach(const Context& context, const Goals& goals, std::map<std::string, Error>& failed) {
  const bool dry_run = context.arguments.is_on("dry-run");
  std::map<std::string, Status> results;
  for (const auto& [key, goal] : goals) {
    const bool stop = goal == Goal::kStopped;
    std::cerr << (dry_run ? " (dry run)" : "") << " Service " << key
              << (stop ? " Stopping\n" : " Starting\n");
    if (!dry_run)
      results.emplace(key, request_state(context.client, service_of(context, key), stop));
  }
  const Instant began = context.cluster.now();
  const Result<uint32_t> seconds = context.arguments.number("wait-timeout");
  const Duration limit = std::chrono::seconds(seconds ? *seconds : 0);
  for (auto& [key, result] : results) {
    const bool stop = goals.at(key) == Goal::kStopped;
    if (result) {
      result = await_goal(context.client, context.cluster, service_of(context, key).id(),
                          goals.at(key), began, limit);
    }
    if (result) {
      std::cerr << " Service " << key << (stop ? " Stopped\n" : " Started\n");
    } else {
      failed.emplace(key,
                     result.error().wrap(key + (stop ? " has not stopped" : " has not started")));
    }
  }
}

Goals all_stopped(const Names& keys) {
  Goals goals;
  for (const std::string& key : keys) goals[key] = Goal::kStopped;
  return goals;
}

Status outcome_of(const std::map<std::string, Error>& failed) {
  ErrorList errors;
  for (const auto& [key, error] : failed) errors.add(error);
  return errors.empty() ? ok_status() : Status(errors.join());
}

// A failure holds back only the services that depend on the failed one.
Status start_in_order(const Context& context, const Names& keys, const Names& dependents,
                      bool stop_first) {
  const Deployment& deployment = context.deployment;
  const Interruption interruption(kInterrupted);
  const Goal least = context.arguments.is_on("wait") ? Goal::kHealthy : Goal::kStarted;
  std::map<std::string, Error> failed;
  const auto has_failed = [&](const std::string& key) { return failed.contains(key); };
  for (const Names& group : deployment.in_order(keys)) {
    Names ready;
    Goals goals;
    for (const std::string& key : group) {
      if (std::ranges::any_of(deployment.with_dependencies({key}), has_failed)) {
        std::cerr << " Service " << key << " Skipped, because a dependency has failed\n";
        continue;
      }
      if (const std::string other = dependent_that_left(deployment, key); !other.empty()) {
        const std::string why = format("it belongs to a release that {} has left", other);
        std::cerr << " Service " << key << " Skipped, because " << why << "\n";
        if (std::ranges::count(context.arguments.operands, key) == 0) continue;
        failed.emplace(
            key,
            conflict(format("job {} was not run, because {}: see `shoal compose ps`", key, why)));
        continue;
      }
      ready.insert(key);
      goals[key] = std::max(least, goal_for(deployment, key, dependents));
    }
    // A service is started again even if one of its nodes has not confirmed the stop.
    if (stop_first) reach(context, all_stopped(ready), failed);
    reach(context, goals, failed);
  }
  return outcome_of(failed);
}

}  // namespace

Status stop_services(const Context& context, const Names& keys) {
  SHOAL_TRY(check_timeout(context, keys));
  const Interruption interruption(kInterrupted);
  for (const Value& container : context.deployment.containers) {
    const bool named = context.arguments.operands.empty() ||
                       keys.contains(entry_at(container, "Labels", kServiceKeyLabel));
    if (!named || context.arguments.is_on("dry-run")) continue;
    SHOAL_TRY(context.fleet.shoal().post("/containers/" + text_at(container, "Id") + "/stop"));
  }
  std::vector<Names> groups = context.deployment.in_order(keys);
  std::ranges::reverse(groups);
  std::map<std::string, Error> failed;
  for (const Names& group : groups) reach(context, all_stopped(group), failed);
  return outcome_of(failed);
}

Status start_services(const Context& context, const Names& keys, const Names& dependents) {
  SHOAL_TRY(context.arguments.number("wait-timeout"));
  return start_in_order(context, keys, dependents, false);
}

Status restart_services(const Context& context, const Names& keys) {
  SHOAL_TRY(check_timeout(context, keys));
  return start_in_order(context, keys, keys, true);
}

}  // namespace shoal::cli::compose
