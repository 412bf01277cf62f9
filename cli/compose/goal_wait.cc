#include "cli/compose/goal_wait.h"

#include "api/view/service_view.h"
#include "base/types/format.h"

namespace shoal::cli::compose {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kDefaultGraceSeconds = 10;
// Draining a task's connections takes up to a minute before its grace period begins.
constexpr Duration kStopMargin = 2min;
constexpr Duration kStartLimit = 10min;
constexpr Duration kJobLimit = 1h;
constexpr Duration kElectionLimit = 1min;

}  // namespace

Result<Names> read_down_nodes(Client& client) {
  const auto list = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  Names down;
  for (const common::Node& node : list.nodes()) {
    if (node.status().state() == common::NODE_STATE_DOWN) down.insert(node.id());
  }
  return down;
}

int64_t grace_seconds(const services::Service& service) {
  const containers::ContainerSpec container = readable_container(service.spec().task());
  return container.has_stop_timeout() ? int64_t{container.stop_timeout()} : kDefaultGraceSeconds;
}

Status await_goal(Client& client, deploy::Cluster& cluster, const std::string& service, Goal goal,
                  Instant began, Duration limit) {
  if (limit == Duration()) limit = goal == Goal::kCompleted ? kJobLimit : kStartLimit;
  for (Instant answered = cluster.now();; cluster.pause()) {
    const Result<Observation> seen = cluster.observe(service);
    const Result<Names> down = seen ? read_down_nodes(client) : Result<Names>(seen.error());
    if (!down) {
      if (down.error().code == ErrorClass::kNotFound || cluster.now() - answered > kElectionLimit)
        return down.error();
      continue;
    }
    answered = cluster.now();
    if (SHOAL_TRY(has_reached(goal, *seen, *down, answered - began))) return ok_status();
    const services::Service& current = seen->state.service();
    if (goal == Goal::kStopped) limit = kStopMargin + std::chrono::seconds(grace_seconds(current));
    if (answered - began <= limit) continue;
    return deadline_exceeded(
        format("it is not done after {} seconds: see `shoal service ps {}` and `shoal doctor`",
               limit / 1s, current.spec().name()));
  }
}

}  // namespace shoal::cli::compose
