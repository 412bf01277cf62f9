#include "diagnose/doctor/objects.h"

#include "diagnose/doctor/probing.h"
#include "diagnose/verdict/doctor/failover_checks.h"
#include "diagnose/verdict/doctor/object_checks.h"
#include "diagnose/verdict/doctor/service_checks.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr Duration kReadTimeout = std::chrono::seconds(4);
// Each answer lists all endpoints of its network.
constexpr size_t kMaxInspectedNetworks = 2000;

void append(Findings& all, const Findings& more) {
  all.insert(all.end(), more.begin(), more.end());
}

ObjectCheck check_subnets(api::Caller& caller, bool manager) {
  const auto networks = caller.call(rpc::kListNetworks, {}, kReadTimeout);
  if (!networks) return {"subnets", networks.error().message, true};
  ObjectCheck check{"subnets"};
  std::vector<std::string> ids;
  for (const common::Network& network : networks->networks()) {
    // A worker does not know the usage of an overlay.
    if (network.subnets().empty() || (!manager && network.spec().driver() == "overlay")) continue;
    ids.push_back(network.id());
  }
  size_t inspected = 0;
  const auto give_up = std::chrono::steady_clock::now() + kReadTimeout;
  call_each(
      std::min(ids.size(), kMaxInspectedNetworks),
      [&](size_t i) {
        control::InspectNetworkRequest request;
        request.set_network(ids[i]);
        return caller.start(rpc::kInspectNetwork, request,
                            give_up - std::chrono::steady_clock::now());
      },
      [&](size_t, const Result<control::InspectNetworkResponse>& network) {
        if (!network) return;
        ++inspected;
        append(check.findings, judge_subnets(*network));
      });
  check.detail = (inspected == ids.size() ? "" : std::to_string(inspected) + " of ") +
                 counted(ids.size(), "network") + " checked for free addresses";
  if (!manager) return check;
  control::InspectClusterRequest request;
  request.set_local(true);
  if (const auto cluster = caller.call(rpc::kInspectCluster, request, kReadTimeout)) {
    append(check.findings, judge_pools(*cluster, *networks));
  }
  return check;
}

}  // namespace

std::vector<ObjectCheck> check_objects(api::Caller& caller, bool manager, ServiceListing& listing) {
  if (!manager) return {check_subnets(caller, false)};
  auto pending_services = caller.start(rpc::kListServices, {}, kReadTimeout);
  auto pending_tasks = caller.start(rpc::kListTasks, {}, kReadTimeout);
  const WallTime now{unix_microseconds() * 1000};
  std::vector<ObjectCheck> checks{check_subnets(caller, true)};
  auto services = pending_services.get();
  auto tasks = pending_tasks.get();
  if (!services || !tasks) {
    checks.push_back({"tasks", (services ? tasks.error() : services.error()).message, true});
    return checks;
  }
  uint64_t running = 0;
  for (const control::ServiceState& service : services->services()) running += service.running();
  checks.push_back({"tasks",
                    counted(static_cast<uint64_t>(services->services_size()), "service") + ", " +
                        counted(running, "task") + " running",
                    false, judge_services(*services, *tasks, now)});
  append(checks.back().findings, judge_failover(*services, *tasks));
  listing = {std::move(*services), std::move(*tasks)};
  return checks;
}

void check_task_images(const ServiceListing& listing, Examination& all) {
  std::vector<NodeImages> nodes;
  for (size_t i = 0; i < all.hosts.size(); ++i) {
    const std::optional<agent::CheckHostResponse>& host = all.hosts[i];
    const common::NodeDescription& node = all.survey.nodes[i].stored.description();
    if (host) nodes.push_back({node.os() + "/" + node.architecture(), host->task_images()});
  }
  const auto tasks = std::ranges::find(all.objects, "tasks", &ObjectCheck::name);
  if (tasks != all.objects.end()) append(tasks->findings, judge_images(listing, nodes));
}

}  // namespace shoal::diagnose::doctor
