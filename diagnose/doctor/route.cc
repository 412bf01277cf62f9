// Serves RunDoctor: asks the nodes and the managers, and leaves the conclusions to verdict.h.
#include <future>
#include <map>
#include <numeric>

#include "base/runtime/thread_start.h"
#include "diagnose/doctor/applications.h"
#include "diagnose/doctor/objects.h"
#include "diagnose/doctor/probing.h"
#include "diagnose/routes.h"
#include "diagnose/verdict/doctor/verdict.h"
#include "diagnose/verdict/doctor/wording.h"
#include "proto/control.pb.h"

namespace shoal::diagnose {
namespace doctor {
namespace {

constexpr Duration kLocalTimeout = std::chrono::seconds(5);
constexpr Duration kListTimeout = std::chrono::seconds(2);
// A node that misses this is probed as a silent one, and is asked again afterwards.
constexpr Duration kListenTimeout = std::chrono::milliseconds(1500);
constexpr Duration kNodeCheckTimeout = std::chrono::seconds(5);
// An election ends within this time, or the manager declares the quorum lost.
constexpr Duration kElectionTime = std::chrono::seconds(6);
constexpr Duration kElectionPoll = std::chrono::milliseconds(100);

// Waits for the outcome of an election. It fails unless this node runs a manager.
Result<control::GetRaftStatusResponse> settled_raft_status(api::Caller& caller) {
  control::GetRaftStatusRequest request;
  request.set_only_this(true);
  const auto give_up = std::chrono::steady_clock::now() + kElectionTime;
  while (true) {
    auto raft = SHOAL_TRY(caller.call(rpc::kGetRaftStatus, request, kLocalTimeout));
    const bool settled = raft.leader_id() != 0 || !raft.lost().empty();
    if (settled || std::chrono::steady_clock::now() >= give_up || !caller.sleep(kElectionPoll)) {
      return raft;
    }
  }
}

// A leader that has just died is still believed in, and the list then needs a second try.
Result<control::ListNodesResponse> list_nodes(api::Caller& caller,
                                              control::GetRaftStatusResponse& raft) {
  Result<control::ListNodesResponse> nodes = caller.call(rpc::kListNodes, {}, kListTimeout);
  if (nodes) return nodes;
  raft = SHOAL_TRY(settled_raft_status(caller));
  return caller.call(rpc::kListNodes, {}, kListTimeout);
}

// Without the managers' list, the members are those that gossip knows, and the managers.
Survey members_of(const control::StatusResponse& status,
                  const Result<control::ListNodesResponse>& list) {
  std::map<std::string, SurveyNode> by_id;
  by_id[status.node().id()].name = status.node().description().hostname();
  if (list) {
    for (const common::Node& stored : list->nodes()) {
      SurveyNode& node = by_id[stored.id()];
      node.stored = stored;
      node.name = stored.description().hostname();
      node.manager = stored.manager().raft_id() != 0;
    }
  } else {
    for (const auto& manager : status.managers()) {
      SurveyNode& node = by_id[manager.node_id()];
      node.manager = true;
      node.stored.mutable_addresses()->set_control(manager.address());
      if (node.name.empty()) node.name = manager.address();
    }
  }
  for (const auto& member : status.members()) {
    const bool current = !list && member.state() != "left" && !member.hostname().empty();
    if (!current && !by_id.contains(member.node_id())) continue;
    SurveyNode& node = by_id[member.node_id()];
    node.gossip_state = member.state();
    if (current) node.name = member.hostname();
  }
  std::map<std::string, size_t> uses;
  for (const auto& [id, node] : by_id) ++uses[node.name];
  Survey survey;
  for (auto& [id, node] : by_id) {
    node.id = id;
    node.reference = uses[node.name] == 1 ? reference_to(node.name, id) : id;
    if (node.name.empty()) node.name = id;
    survey.nodes.push_back(std::move(node));
  }
  std::ranges::stable_sort(survey.nodes, {}, &SurveyNode::name);
  survey.self = static_cast<size_t>(
      std::ranges::find(survey.nodes, status.node().id(), &SurveyNode::id) - survey.nodes.begin());
  return survey;
}

// Calls a method on some nodes. The result has an entry for each node of the cluster.
template <typename Request, typename Response, typename RequestFor>
std::vector<std::optional<Response>> ask_nodes(api::Caller& caller, const Survey& survey,
                                               const std::vector<size_t>& nodes,
                                               const rpc::Method<Request, Response>& method,
                                               RequestFor request_for) {
  std::vector<std::optional<Response>> answers(survey.nodes.size());
  call_each(
      nodes.size(),
      [&](size_t i) {
        return caller.start_on(survey.nodes[nodes[i]].id, method, request_for(nodes[i]),
                               kNodeCheckTimeout);
      },
      [&](size_t i, Result<Response> answer) {
        if (answer) answers[nodes[i]] = std::move(*answer);
      });
  return answers;
}

template <typename Predicate>
std::vector<size_t> nodes_where(const Survey& survey, Predicate predicate) {
  std::vector<size_t> nodes;
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    if (predicate(survey.nodes[i])) nodes.push_back(i);
  }
  return nodes;
}

bool is_silent(const SurveyNode& node) { return node.access == SurveyNode::Access::kSilent; }

// If no call gets through the leader, a node's silence says nothing about that node.
void excuse_nodes_without_relay(Survey& survey) {
  if (survey.nodes[survey.self].stored.manager().leader()) return;
  if (nodes_where(survey, std::mem_fn(&SurveyNode::answers)).size() > 1) return;
  for (SurveyNode& node : survey.nodes) {
    if (is_silent(node)) node.error = "calls through the leader fail";
    if (!node.answers()) node.access = SurveyNode::Access::kUnasked;
  }
}

void find_answering_nodes(Prober& prober, Examination& all) {
  Survey& survey = all.survey;
  if (!all.raft) return prober.listen({survey.self}, kLocalTimeout);
  for (const control::RaftMemberStatus& member : all.raft->members()) {
    const auto node = std::ranges::find(survey.nodes, member.node_id(), &SurveyNode::id);
    if (node == survey.nodes.end() || member.raft_id() != all.raft->leader_id()) continue;
    // Without the leader's list, only raft knows this.
    node->stored.mutable_manager()->set_leader(true);
    node->stored.mutable_manager()->set_reachable(true);
  }
  std::vector<size_t> everyone(survey.nodes.size());
  std::iota(everyone.begin(), everyone.end(), 0);
  prober.listen(everyone, kListenTimeout);
  if (!survey.nodes[survey.self].answers()) prober.listen({survey.self}, kLocalTimeout);
  excuse_nodes_without_relay(survey);
}

// A silent node may have been slow, or between two sessions. Its probes then prove nothing.
void ask_silent_nodes_again(Prober& prober, Survey& survey) {
  const std::vector<size_t> silent = nodes_where(survey, [&](const SurveyNode& node) {
    return is_silent(node) && std::ranges::any_of(survey.flows, [&](const Flow& flow) {
             return &survey.nodes[flow.to] == &node && flow.passed;
           });
  });
  prober.listen(silent, kListenTimeout);
  for (const size_t index : silent) {
    if (!survey.nodes[index].answers()) continue;
    survey.nodes[index].error = "it did not answer at first";
    std::erase_if(survey.flows, [&](const Flow& flow) { return flow.to == index; });
  }
}

// A large answer would get stuck in a black hole, and block the connection that carries it. The
// node would then lose its session, so it is not asked for more than the probes.
std::vector<size_t> nodes_safe_to_ask(Survey& survey) {
  for (const Flow& flow : survey.flows) {
    if (!flow.is_black_hole()) continue;
    for (const auto& [end, other] :
         {std::pair(flow.from, flow.to), std::pair(flow.to, flow.from)}) {
      if (!survey.nodes[end].stored.manager().leader()) continue;
      // This node's own connection to the leader carries the calls to all others.
      for (size_t i = 0; i < survey.nodes.size(); ++i) {
        const bool at_risk = i != survey.self && (i == other || other == survey.self);
        if (!at_risk || !survey.nodes[i].answers()) continue;
        survey.nodes[i].error = "its answers would have to cross the MTU black hole";
      }
    }
  }
  return nodes_where(survey, [&](const SurveyNode& node) {
    return &node == &survey.nodes[survey.self] || (node.answers() && node.error.empty());
  });
}

Result<diagnose::RunDoctorResponse> examine_cluster(api::Caller& caller,
                                                    const control::StatusResponse& status,
                                                    const agent::CheckHostRequest& own_request) {
  Examination all{.named_managers = own_request.managers_size() != 0};
  Result<control::ListNodesResponse> list = unavailable("this node runs no manager");
  if (status.has_raft()) {
    if (auto raft = settled_raft_status(caller)) {
      list = list_nodes(caller, all.raft.emplace(std::move(*raft)));
    }
  }
  Survey& survey = all.survey = members_of(status, list);
  Prober prober(caller, survey);
  find_answering_nodes(prober, all);

  ServiceListing listing;
  auto objects = concurrently([&]() -> std::vector<ObjectCheck> {
    if (!all.raft || list) return check_objects(caller, list.ok(), listing);
    return {{"subnets", "the leader does not answer", true},
            {"tasks", "the leader does not answer", true}};
  });
  plan_flows(survey);
  prober.probe();
  if (plan_for_dropouts(survey)) {
    excuse_nodes_without_relay(survey);
    prober.probe();
  }
  excuse_unused_ports(survey);

  // These threads read only the IDs of the nodes, which the prober leaves alone.
  const std::vector<size_t> answering = nodes_safe_to_ask(survey);
  auto hosts = concurrently([&] {
    return ask_nodes(caller, survey, answering, rpc::kCheckHost, [&](size_t node) {
      return node == survey.self ? own_request : agent::CheckHostRequest();
    });
  });
  auto paths = concurrently([&] {
    return ask_nodes(caller, survey, answering, rpc::kCheckPaths,
                     [](size_t) { return agent::CheckPathsRequest(); });
  });
  std::vector<ProbedNode> examined;
  examined.reserve(answering.size());
  for (const size_t i : answering) examined.push_back({survey.nodes[i].id, survey.nodes[i].name});
  auto applications =
      concurrently([caller, examined] { return check_applications(caller, examined); });
  prober.find_rules();
  prober.probe_slow_links();
  ask_silent_nodes_again(prober, survey);
  prober.probe_full_segments();
  all.hosts = hosts.get();
  if (all.named_managers && !all.hosts[survey.self]) {
    // The user must learn of an invalid address.
    all.hosts[survey.self] =
        SHOAL_TRY(caller.call(rpc::kCheckHost, own_request, kNodeCheckTimeout));
  }
  all.paths = paths.get();
  all.objects = objects.get();
  std::ranges::move(applications.get(), std::back_inserter(all.objects));
  check_task_images(listing, all);
  if (caller.stopping().stop_requested()) return api::stopping_error();

  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    std::optional<agent::CheckHostResponse>& host = all.hosts[i];
    if (host) {
      for (Finding& finding : *host->mutable_findings())
        finding.set_log_node_id(survey.nodes[i].id);
    }
    survey.nodes[i].clock_synchronized = host && host->clock_synchronized();
    if (const auto& checked = all.paths[i]) note_paths(survey, i, *checked);
  }
  diagnose::RunDoctorResponse response = judge_cluster(all);
  response.set_hostname(survey.nodes[survey.self].name);
  response.set_role(survey.nodes[survey.self].manager || all.raft ? "manager" : "worker");
  response.set_nodes(static_cast<uint32_t>(survey.nodes.size()));
  return response;
}

Result<diagnose::RunDoctorResponse> run_doctor(const diagnose::RunDoctorRequest& request,
                                               api::Caller& caller) {
  agent::CheckHostRequest own_request;
  *own_request.mutable_managers() = request.managers();
  const auto status = SHOAL_TRY(caller.call(rpc::kStatus, {}, kLocalTimeout));
  caller.set_self(status.node().id());
  if (!request.ports_of().empty()) return check_ports_of(caller, request);
  if (!status.node().description().hostname().empty()) {
    return examine_cluster(caller, status, own_request);
  }
  auto pending = caller.start(rpc::kCheckHost, own_request, kNodeCheckTimeout);
  ServiceListing unused;
  std::vector<ObjectCheck> objects = check_objects(caller, false, unused);
  const agent::CheckHostResponse host = SHOAL_TRY(pending.get());
  std::ranges::move(check_applications(caller, {{"", host.hostname()}}),
                    std::back_inserter(objects));
  diagnose::RunDoctorResponse response = judge_single_host(host, objects);
  response.set_hostname(host.hostname());
  response.set_role(status.node().id().empty() ? "none" : host.manager() ? "manager" : "worker");
  return response;
}

}  // namespace
}  // namespace doctor

void add_doctor_route(api::BlockingRoutes& routes) {
  routes.add(rpc::kRunDoctor, [](const RunDoctorRequest& request, api::Caller& caller) {
    Result<RunDoctorResponse> response = doctor::run_doctor(request, caller);
    if (!response) return response;
    auto& all = *response->mutable_findings();
    const std::vector<Finding*> findings(all.pointer_begin(), all.pointer_end());
    doctor::advise_projects(caller, findings);
    doctor::quote_logs(caller, findings, request.quote_logs());
    return response;
  });
}

}  // namespace shoal::diagnose
