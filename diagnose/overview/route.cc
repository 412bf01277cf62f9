// Serves GetOverview. It makes the calls, and compose.h combines their answers.
#include <algorithm>

#include "diagnose/flows/gather.h"
#include "diagnose/overview/compose.h"
#include "diagnose/overview/drawn_flows.h"
#include "diagnose/overview/service_details.h"
#include "diagnose/routes.h"

namespace shoal::diagnose {
namespace {

// The page asks again every few seconds, so a late answer is worth less than a partial one.
constexpr std::chrono::milliseconds kListTimeout{1500};
constexpr std::chrono::milliseconds kDetailTimeout{1000};
// There is no overview without the status, which is slow only on an overloaded host.
constexpr std::chrono::milliseconds kStatusTimeout{3000};
// These bound the calls that one overview causes on the leader. A broken path that no report
// covers still appears as a warning of its nodes.
constexpr size_t kMaxInspectedNetworks = 64;
constexpr size_t kMaxPathReports = 32;
constexpr uint32_t kMaxFlowsOfNode = 500;

// Returns the networks whose address usage matters most: those with the most endpoints.
std::vector<std::string> busiest_networks(const OverviewFacts& facts) {
  std::map<std::string, size_t> endpoints;
  for (const auto& endpoint : facts.endpoints.endpoints()) ++endpoints[endpoint.network_id()];
  std::vector<std::string> ids;
  for (const common::Network& network : facts.networks.networks()) {
    if (!network.subnets().empty()) ids.push_back(network.id());
  }
  std::ranges::stable_sort(ids, std::greater(), [&](const auto& id) { return endpoints[id]; });
  ids.resize(std::min(ids.size(), kMaxInspectedNetworks));
  return ids;
}

// Returns the first error of the lists that only managers have.
Status gather_lists(api::Caller& caller, OverviewFacts& facts) {
  auto nodes = caller.start(rpc::kListNodes, {}, kListTimeout);
  auto networks = caller.start(rpc::kListNetworks, {}, kListTimeout);
  auto endpoints = caller.start(rpc::kListEndpoints, {}, kListTimeout);
  auto services = caller.start(rpc::kListServices, {}, kListTimeout);
  auto tasks = caller.start(rpc::kListTasks, {}, kListTimeout);
  Status first;
  const auto take = [&first](auto& pending, auto& into) {
    auto answer = pending.get();
    if (answer) {
      into = std::move(*answer);
    } else if (first) {
      first = answer.error();
    }
  };
  take(nodes, facts.nodes);
  take(networks, facts.networks);
  take(endpoints, facts.endpoints);
  take(services, facts.services);
  take(tasks, facts.tasks);
  return first;
}

// Returns the nodes to ask for their paths, the most important first. In a large cluster, only
// nodes with a faulty path or behind NAT are worth a call.
std::vector<std::string> nodes_to_ask(const control::ListNodesResponse& nodes) {
  std::vector<std::string> ids = nodes_with_broken_paths(nodes);
  const bool small = static_cast<size_t>(nodes.nodes_size()) <= kMaxPathReports;
  for (const common::Node& node : nodes.nodes()) {
    if (node.status().state() != common::NODE_STATE_READY) continue;
    if (!small && node.addresses().nat_address().empty()) continue;
    if (std::ranges::count(ids, node.id()) == 0) ids.push_back(node.id());
  }
  return ids;
}

void gather_details(api::Caller& caller, OverviewFacts& facts) {
  std::vector<api::Pending<agent::ListPathsResponse>> reports;
  reports.push_back(caller.start(rpc::kListPaths, {}, kDetailTimeout));
  for (const std::string& id : nodes_to_ask(facts.nodes)) {
    if (id == facts.status.node().id() || reports.size() == kMaxPathReports) continue;
    reports.push_back(caller.start_on(id, rpc::kListPaths, {}, kDetailTimeout));
  }
  std::vector<api::Pending<control::InspectNetworkResponse>> inspections;
  for (const std::string& id : busiest_networks(facts)) {
    control::InspectNetworkRequest request;
    request.set_network(id);
    inspections.push_back(caller.start(rpc::kInspectNetwork, std::move(request), kDetailTimeout));
  }
  // Without a policy in the cluster, only this host's own containers can have flows to show.
  agent::ListFlowsRequest question;
  question.set_limit(kMaxFlowsOfNode);
  const control::ListNodesResponse no_nodes;
  facts.flows = flows::combine_flows(
      {}, gather_flows(caller, facts.status, uses_policy(facts) ? facts.nodes : no_nodes, question,
                       kDetailTimeout));
  for (auto& pending : reports) {
    if (auto paths = pending.get()) facts.paths.push_back(std::move(*paths));
  }
  for (auto& pending : inspections) {
    if (auto inspected = pending.get()) {
      const std::string id = inspected->network().id();
      facts.usage[id] = std::move(*inspected);
    }
  }
}

Result<diagnose::GetOverviewResponse> get_overview(std::string hostname, api::Caller& caller) {
  OverviewFacts facts;
  facts.hostname = std::move(hostname);
  auto status = caller.start(rpc::kStatus, {}, kStatusTimeout);
  const Status listed = gather_lists(caller, facts);
  facts.status = SHOAL_TRY(status.get());
  facts.now = events::now();
  gather_details(caller, facts);
  facts.events = events::process_log().read(0, events::EventLog::kMaxBytes);

  diagnose::GetOverviewResponse out = compose_overview(facts);
  out.set_now(facts.now.nanoseconds / 1'000'000);
  if (!facts.flows.warnings().empty() && facts.flows.since() != 0) {
    out.add_notices("Some flows are missing. `shoal flows` says which.");
  }
  const auto is_leaderless = [](const common::HealthWarning& warning) {
    return warning.code() == Code::kQuorumLost || warning.code() == Code::kNoLeader;
  };
  if (facts.status.membership() == control::StatusResponse::INACTIVE) {
    out.add_notices("This host is not part of a cluster, so only its local networks are shown.");
  } else if (!listed && facts.status.node().spec().role() == common::ROLE_WORKER) {
    out.add_notices(
        "This node is a worker, so it knows only its own endpoints, paths and warnings. Run "
        "`shoal ui` on a manager to see the whole cluster.");
  } else if (!listed) {
    out.set_lists_missing(true);
    out.add_notices("The managers did not list the cluster's objects: " + listed.error().message);
  } else if (std::ranges::any_of(facts.status.health(), is_leaderless)) {
    out.add_notices("The cluster has no leader, so this manager's view may be out of date.");
  }
  return out;
}

}  // namespace

void add_overview_route(api::BlockingRoutes& routes, std::string (*own_hostname)()) {
  routes.add(rpc::kGetServiceDetails, get_service_details);
  routes.add(rpc::kGetOverview, [own_hostname](const auto&, api::Caller& caller) {
    return get_overview(own_hostname(), caller);
  });
}

}  // namespace shoal::diagnose
