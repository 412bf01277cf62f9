#include "diagnose/doctor/applications.h"

#include <future>

#include "base/runtime/thread_start.h"
#include "diagnose/doctor/lookups.h"
#include "diagnose/doctor/probing.h"
#include "diagnose/verdict/doctor/wording.h"
#include "diagnose/verdict/workloads/findings.h"
#include "diagnose/verdict/workloads/projects.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr Duration kApplicationTimeout = std::chrono::seconds(4);
constexpr Duration kLogTimeout = std::chrono::seconds(1);
constexpr uint32_t kMaxExaminedFlows = 500;
constexpr uint32_t kQuotedLines = 5;
constexpr size_t kMaxQuotedLogs = 16;

// Returns the answers by hostname. Other checks report the nodes that are silent.
template <typename Request, typename Response>
std::multimap<std::string, Response> ask_all(api::Caller& caller,
                                             const std::vector<ProbedNode>& nodes,
                                             const rpc::Method<Request, Response>& method,
                                             const Request& request = {}) {
  std::multimap<std::string, Response> out;
  call_each(
      nodes.size(),
      [&](size_t i) { return caller.start_on(nodes[i].id, method, request, kApplicationTimeout); },
      [&](size_t i, Result<Response> answer) {
        if (answer) out.emplace(nodes[i].hostname, std::move(*answer));
      });
  return out;
}

ObjectCheck check_symptoms(api::Caller& caller, const std::vector<ProbedNode>& nodes) {
  ObjectCheck check{"workloads"};
  std::optional<std::vector<common::Endpoint>> endpoints;
  uint64_t checked = 0;
  uint64_t running = 0;
  FailingLookups lookups;
  // Two nodes may have the same hostname.
  std::vector<ProbedNode> by_id = nodes;
  for (ProbedNode& node : by_id) node.hostname = node.id;
  auto answers = ask_all(caller, by_id, rpc::kCheckWorkloads);
  for (const auto& [id, host] : nodes) {
    if (!answers.contains(id)) continue;
    agent::CheckWorkloadsResponse& answer = answers.find(id)->second;
    checked += answer.checked();
    running += answer.running();
    for (agent::Symptoms& symptoms : *answer.mutable_symptoms()) {
      lookups.add(id, symptoms);
      if (!symptoms.vacancies().empty() && !endpoints) {
        endpoints.emplace();
        const auto all = caller.call(rpc::kListEndpoints, {}, kLogTimeout);
        if (all) endpoints->assign(all->endpoints().begin(), all->endpoints().end());
      }
      if (endpoints) workloads::drop_owned_addresses(*endpoints, symptoms);
      std::ranges::move(workloads::judge_symptoms(host, symptoms),
                        std::back_inserter(check.findings));
    }
  }
  std::ranges::move(lookups.explain(caller), std::back_inserter(check.findings));
  check.detail = (checked == running ? "" : std::to_string(checked) + " of ") +
                 counted(running, "container") + " checked on " + counted(answers.size(), "node");
  return check;
}

}  // namespace

std::vector<ObjectCheck> check_applications(api::Caller caller,
                                            const std::vector<ProbedNode>& nodes) {
  auto flows = concurrently([&] { return read_flows(caller, nodes, ""); });
  auto probes = concurrently([&] { return ask_all(caller, nodes, rpc::kProbeFloatingIps); });
  ObjectCheck symptoms = check_symptoms(caller, nodes);
  const WallTime now{unix_microseconds() * 1000};
  const RecordedFlows recorded = flows.get();
  for (const auto& [host, answer] : recorded.nodes) {
    std::ranges::move(workloads::judge_denials(answer, now, recorded.listing),
                      std::back_inserter(symptoms.findings));
  }
  const std::map<std::string, Hop> hops = workloads::judge_floating_ips(probes.get());
  if (hops.empty()) return {symptoms};
  ObjectCheck floating{"floating ips"};
  size_t answering = 0;
  for (const auto& [address, hop] : hops) {
    if (hop.result() == Hop::PASSED) ++answering;
    // A health warning gives the reason why no node holds an address.
    if (hop.finding().code() == Code::kFloatingIpUnreachable)
      floating.findings.push_back(hop.finding());
  }
  floating.detail =
      "other nodes reach " + std::to_string(answering) + " of " + std::to_string(hops.size());
  floating.skipped = answering == 0 && floating.findings.empty();
  if (floating.skipped) floating.detail = "no other node could probe them";
  return {symptoms, floating};
}

Result<RunDoctorResponse> check_ports_of(api::Caller& caller, const RunDoctorRequest& request) {
  const auto members = SHOAL_TRY(caller.call(rpc::kListNodes, {}, kApplicationTimeout));
  std::vector<ProbedNode> nodes;
  for (const common::Node& node : members.nodes()) {
    if (node.status().state() != common::NODE_STATE_DOWN)
      nodes.push_back({node.id(), node.description().hostname()});
  }
  agent::CheckWorkloadsRequest question;
  *question.mutable_ports_of() = request.ports_of();
  Report report;
  for (auto& [host, answer] : ask_all(caller, nodes, rpc::kCheckWorkloads, question)) {
    for (agent::Symptoms& symptoms : *answer.mutable_symptoms()) {
      symptoms.clear_survives_kill();
      symptoms.clear_queues();
      symptoms.clear_vacancies();
      symptoms.clear_full_mounts();
      for (Finding& each : workloads::judge_symptoms(host, symptoms)) report.add(std::move(each));
    }
  }
  return std::move(report).finish();
}

RecordedFlows read_flows(api::Caller caller, const std::vector<ProbedNode>& nodes,
                         const std::string& name) {
  agent::ListFlowsRequest question;
  question.set_name(name);
  question.set_limit(kMaxExaminedFlows);
  RecordedFlows out{ask_all(caller, nodes, rpc::kListFlows, question), {}};
  const auto has_denial = [](const auto& node) {
    return std::ranges::any_of(node.second.flows(), workloads::is_denied_workload);
  };
  if (std::ranges::none_of(out.nodes, has_denial)) return out;
  auto pending = caller.start(rpc::kListTasks, {}, kApplicationTimeout);
  auto services = caller.call(rpc::kListServices, {}, kApplicationTimeout);
  auto tasks = pending.get();
  if (services && tasks) out.listing = {std::move(*services), std::move(*tasks)};
  return out;
}

void advise_projects(api::Caller caller, std::span<Finding* const> findings) {
  std::multimap<std::string, Finding*> by_service;
  for (Finding* const finding : findings) {
    if (!finding->services().empty()) by_service.emplace(finding->services(0), finding);
  }
  if (by_service.empty()) return;
  const auto all = caller.call(rpc::kListServices, {}, 2 * kLogTimeout);
  if (!all) return;
  for (const control::ServiceState& state : all->services()) {
    const auto [first, end] = by_service.equal_range(state.service().spec().name());
    for (auto each = first; each != end; ++each)
      workloads::advise_project(state.service(), *each->second);
  }
}

void quote_logs(api::Caller caller, std::span<Finding* const> findings, bool wanted) {
  std::vector<std::pair<Finding*, api::Pending<agent::ReadContainersResponse>>> pending;
  for (Finding* const finding : findings) {
    if (wanted && !finding->log_container().empty() && pending.size() < kMaxQuotedLogs) {
      agent::ReadContainersRequest request;
      request.add_containers(finding->log_container());
      request.set_log_lines(kQuotedLines);
      pending.emplace_back(finding, caller.start_on(finding->log_node_id(), rpc::kReadContainers,
                                                    request, kLogTimeout));
    }
    finding->clear_log_node_id();
    finding->clear_log_container();
  }
  for (auto& [finding, call] : pending) {
    const auto answer = call.get();
    if (!answer || answer->containers().empty()) continue;
    for (const auto& line : answer->containers(0).log())
      finding->add_evidence("Log: " + line.text());
  }
}

}  // namespace shoal::diagnose::doctor
