#include "api/docker/containers/compose_guard.h"

#include <algorithm>
#include <chrono>

#include "base/types/format.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {
namespace {

constexpr char kLabelOfProject[] = "com.docker.compose.project";
constexpr char kLabelOfStack[] = "com.docker.stack.namespace";
// Without a leader, the node's own knowledge decides after this time.
constexpr std::chrono::seconds kProjectLookupTime(2);

template <typename Spec>
bool has_label_value(const Spec& spec, const std::string& key, const std::string& value) {
  const auto label = spec.labels().find(key);
  return label != spec.labels().end() && label->second == value;
}

// Returns "" for another client.
std::string project_listed_by_compose(const Exchange& exchange,
                                      const resources::FindContainersRequest& request) {
  const std::string agent = exchange.header("User-Agent");
  bool is_compose = agent.starts_with("compose/") || agent.starts_with("docker-compose/");
  const std::string prefix = format("{}=", kLabelOfProject);
  std::string project;
  for (const resources::Filter& filter : request.filters()) {
    if (filter.key() != "label") continue;
    // Early releases of Compose 2, and programs that embed it, send another agent.
    is_compose = is_compose || filter.value() == "com.docker.compose.config-hash";
    if (filter.value().starts_with(prefix)) project = filter.value().substr(prefix.size());
  }
  return is_compose ? project : "";
}

Result<containers::ListResponse> containers_labelled(Exchange& exchange, bool all,
                                                     const std::string& key,
                                                     const std::string& value) {
  resources::FindContainersRequest request;
  request.mutable_list()->set_all(all);
  resources::Filter& filter = *request.add_filters();
  filter.set_key("label");
  filter.set_value(format("{}={}", key, value));
  return exchange.call(rpc::kFindContainers, std::move(request));
}

// A node's cache of services does not say whether a stack comes from a project or a stack file.
Result<bool> seems_deployed_here(Exchange& exchange, const std::string& project, bool is_stack) {
  const auto tasks = SHOAL_TRY(containers_labelled(exchange, true, kLabelOfStack, project));
  if (!tasks.containers().empty()) {
    return std::ranges::any_of(tasks.containers(), [&](const containers::Container& task) {
      return has_label_value(task.spec(), kLabelOfProject, project);
    });
  }
  if (!is_stack) return false;
  const auto running = SHOAL_TRY(containers_labelled(exchange, false, kLabelOfProject, project));
  return std::ranges::none_of(running.containers(), [](const containers::Container& each) {
    return has_label_value(each.spec(), "com.docker.compose.oneoff", "False");
  });
}

// This must not be true for a project that `shoal compose` leaves to Compose.
Result<bool> is_deployed_project(Exchange& exchange, const std::string& project) {
  control::StatusRequest request;
  request.set_with_stacks(true);
  const auto status = SHOAL_TRY(exchange.call(rpc::kStatus, std::move(request)));
  const bool is_stack = std::ranges::count(status.stacks(), project) != 0;
  if (!is_stack && status.membership() != control::StatusResponse::LOCKED) return false;
  if (status.has_raft()) {
    const auto deadline = std::chrono::system_clock::now() + kProjectLookupTime;
    if (const auto list = exchange.call(rpc::kListServices, {}, deadline)) {
      return std::ranges::any_of(list->services(), [&](const control::ServiceState& each) {
        return has_label_value(each.service().spec(), kLabelOfProject, project) &&
               has_label_value(each.service().spec(), kLabelOfStack, project);
      });
    }
  }
  return seems_deployed_here(exchange, project, is_stack);
}

}  // namespace

Status check_compose_list(Exchange& exchange, const resources::FindContainersRequest& request) {
  if (!exchange.header(kOneOffHeader).empty() || exchange.has_padded_version()) return ok_status();
  const std::string project = project_listed_by_compose(exchange, request);
  if (project.empty() || !SHOAL_TRY(is_deployed_project(exchange, project))) return ok_status();
  return conflict(
      format("project {} is deployed on the cluster, so Docker's Compose cannot manage it: on a "
             "manager, use `shoal compose` with the same arguments, or `shoal deploy` instead of "
             "`up`",
             project));
}

}  // namespace shoal::api::docker
