// Stops and starts services in the order of their dependencies.
#include <algorithm>
#include <iostream>

#include "api/view/service_view.h"
#include "cli/client/terminal/interruption.h"
#include "cli/compose/progress.h"
#include "cli/compose/verbs.h"

namespace shoal::cli::compose {
namespace {

using namespace std::chrono_literals;
using Goals = std::map<std::string, Goal>;

constexpr uint32_t kDefaultGraceSeconds = 10;
// Draining a task's connections takes up to a minute before its grace period begins.
constexpr Duration kStopMargin = 2min;
constexpr Duration kStartLimit = 10min;
constexpr Duration kJobLimit = 1h;
constexpr Duration kElectionLimit = 1min;
constexpr char kInterrupted[] = "Some services may be left out or stopped: run the command again.";

const services::Service& service_of(const Context& context, const std::string& key) {
  return context.deployment.services.at(key).state.service();
}

int64_t grace_seconds(const services::Service& service) {
  const containers::ContainerSpec container = readable_container(service.spec().task());
  return container.has_stop_timeout() ? int64_t{container.stop_timeout()} : kDefaultGraceSeconds;
}

// A task's grace period is fixed. It may be longer than the user has asked for, but not shorter.
Status check_timeout(const Context& context, const Names& keys) {
  if (context.arguments.all("timeout").empty()) return ok_status();
  const int64_t asked = SHOAL_TRY(context.arguments.number("timeout"));
  for (const std::string& key : keys) {
    const int64_t grace = grace_seconds(service_of(context, key));
    const std::string text = joined({"--timeout cannot change the ", std::to_string(grace),
                                     " seconds that ", key, " has to stop"});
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
  // An older leader sees an update that changes nothing.
  request.set_spec_version(service.spec_version());
  request.set_resolve_image(control::RESOLVE_IMAGE_NEVER);
  *request.mutable_spec() = service.spec();
  const services::Service after = SHOAL_TRY(client.call(kUpdateService, request)).service();
  if (stop ? after.stopped() : after.started_at() != 0) return ok_status();
  return unimplemented(
      "the leader runs an older shoald: upgrade all managers, or use `shoal service scale`");
}

Status await_goal(const Context& context, const services::Service& service, Goal goal,
                  Instant began) {
  Duration limit = std::chrono::seconds(SHOAL_TRY(context.arguments.number("wait-timeout")));
  if (limit == Duration()) limit = goal == Goal::kCompleted ? kJobLimit : kStartLimit;
  if (goal == Goal::kStopped) limit = kStopMargin + std::chrono::seconds(grace_seconds(service));
  deploy::Cluster& cluster = context.cluster;
  for (Instant answered = cluster.now();; cluster.pause()) {
    const Result<Observation> seen = cluster.observe(service.id());
    const Result<Names> down = seen ? read_down_nodes(context.client) : Result<Names>(seen.error());
    if (!down) {
      if (down.error().code == ErrorClass::kNotFound || cluster.now() - answered > kElectionLimit)
        return down.error();
      continue;
    }
    answered = cluster.now();
    if (SHOAL_TRY(has_reached(goal, *seen, *down, answered - began))) return ok_status();
    if (answered - began <= limit) continue;
    return deadline_exceeded(joined({"it is not done after ", std::to_string(limit / 1s),
                                     " seconds: see `shoal compose ps` and `shoal doctor`"}));
  }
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
  for (auto& [key, result] : results) {
    const bool stop = goals.at(key) == Goal::kStopped;
    if (result) result = await_goal(context, service_of(context, key), goals.at(key), began);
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

Result<Names> read_down_nodes(Client& client) {
  const auto list = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  Names down;
  for (const common::Node& node : list.nodes()) {
    if (node.status().state() == common::NODE_STATE_DOWN) down.insert(node.id());
  }
  return down;
}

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
