#include "diagnose/why/application.h"

#include "diagnose/doctor/applications.h"
#include "diagnose/verdict/why/node_warnings.h"
#include "diagnose/verdict/workloads/denials.h"
#include "diagnose/verdict/workloads/findings.h"
#include "diagnose/why/destination.h"
#include "diagnose/why/probe_window.h"
#include "model/policy/rules.h"
#include "proto/agent_host.pb.h"

namespace shoal::diagnose::why {
namespace {

constexpr size_t kMaxFloatingProbers = 32;

agent::CheckWorkloadsRequest symptoms_request(const std::string& container) {
  agent::CheckWorkloadsRequest request;
  request.set_container(container);
  return request;
}

template <typename Items, typename Unwanted>
void drop_items(Items& items, Unwanted unwanted) {
  items.erase(std::remove_if(items.begin(), items.end(), unwanted), items.end());
}

std::optional<Finding> worst_finding(const std::string& host, const agent::Symptoms& symptoms) {
  const std::vector<Finding> findings = workloads::judge_symptoms(host, symptoms);
  return findings.empty() ? std::nullopt : std::optional(findings.front());
}

// The earlier cause was only the symptom.
void replace_cause(const std::string& hop, Finding cause, Report& report) {
  cause.add_evidence(report.cause().summary());
  report.clear_cause();
  add_hop(report, at_node(failed_hop(hop, cause), cause.nodes(0)));
}

FindingText text_of_warning(const std::string& host, const common::HealthWarning& warning) {
  return {"On " + host + ", " + warning.cause(),
          warning.remedy(),
          {host + " reports this health warning."},
          {host}};
}

}  // namespace

SymptomQuery::SymptomQuery(const Directory& directory, const std::string& node_id,
                           const std::string& container)
    : directory_(directory),
      host_(directory.hostname(node_id)),
      answer_(directory.ask(node_id, rpc::kCheckWorkloads, symptoms_request(container),
                            kProbeTimeout)) {}

agent::Symptoms SymptomQuery::receive() {
  const auto answer = answer_.get();
  if (!answer || answer->symptoms().empty()) return {};
  agent::Symptoms symptoms = answer->symptoms(0);
  symptoms.clear_dead_ports();  // The hop "listener" has judged the one port that matters.
  return symptoms;
}

std::optional<Finding> SymptomQuery::as_server(const agent::TraceFlow& flow) {
  agent::Symptoms symptoms = receive();
  drop_items(*symptoms.mutable_queues(), [&](const auto& queue) {
    return flow.udp() || queue.listener().port() != flow.port();
  });
  // A proxy that cannot reach its own backend fails the requests that it gets.
  drop_items(*symptoms.mutable_vacancies(), [](const auto& each) { return each.port() == 0; });
  workloads::drop_owned_addresses(directory_.endpoints(), symptoms);
  return worst_finding(host_, symptoms);
}

// Only an attempt on the same subnet and port can be meant for the same server.
std::optional<Finding> SymptomQuery::as_client(const agent::TraceFlow& flow) {
  agent::Symptoms symptoms = receive();
  symptoms.clear_queues();
  symptoms.clear_full_mounts();
  symptoms.clear_replaced_binds();
  symptoms.clear_throttled_percent();
  drop_items(*symptoms.mutable_vacancies(), [&](const auto& each) {
    return each.port() == 0 || each.port() != flow.port() ||
           !is_within({each.subnet()}, flow.address());
  });
  workloads::drop_owned_addresses(directory_.endpoints(), symptoms);
  return worst_finding(host_, symptoms);
}

void explain_hosts_entry(const Directory& directory, const Party& source, const std::string& name,
                         const std::string& address, Report& report) {
  FindingText text{
      capitalized(source.label) + " resolves " + name + " to " + address + " through /etc/hosts.",
      "Remove or correct the entry, which usually comes from --add-host, --host or extra_hosts.",
      {},
      {source.node}};
  const std::string hidden = hidden_by_hosts_entry(directory, source, name, address);
  if (!hidden.empty())
    text.evidence.push_back("The entry hides " + hidden + ", which has another address.");
  const auto of_source = [&source](Finding finding) {
    return about_service(std::move(finding), source.managed ? source.name : "",
                         "correct the entry in `extra_hosts`");
  };
  if (!report.has_cause()) {
    if (!hidden.empty())
      add_warning(report, of_source(warning_finding(Code::kHostsEntryStale, text)));
  } else if (!hidden.empty() || report.cause().code() == Code::kUnknownAddress) {
    replace_cause("hosts file", of_source(error_finding(Code::kHostsEntryStale, text)), report);
  } else {
    report.mutable_cause()->add_evidence(text.summary);
  }
}

// A host has no route into an overlay, so whatever answers it is another machine.
void explain_hidden_server(const Directory& directory, const Located& source,
                           const Membership& network, const agent::TraceFlow& flow,
                           Report& report) {
  if (report.cause().code() != Code::kUnknownAddress || network.driver != "overlay") return;
  const std::string host = directory.hostname(source.node_id);
  const std::string subnets =
      "the subnet " + list_text(network.subnets) + " of network " + network.name;
  agent::TracePublishedPortRequest request;
  request.set_part(agent::TracePublishedPortRequest::CONNECT);
  request.set_address(flow.address());
  request.set_port(flow.port());
  request.set_udp(flow.udp());
  const auto answer =
      directory.ask(source.node_id, rpc::kTracePublishedPort, request, kProbeTimeout).get();
  if (!answer || answer->connect().outcome() != agent::ProbeResult::ANSWERED) {
    return report.mutable_cause()->add_evidence("If you mean a server outside the cluster, " +
                                                subnets + " hides it.");
  }
  replace_cause(
      "subnet",
      make_finding(
          Code::kSubnetHidesServer,
          {capitalized(subnets) + " hides the server " + flow.address() + " outside the cluster.",
           "Move the workloads to a network whose --subnet does not overlap the server's address.",
           {host + " itself connects to " + flow_text(flow) + "."},
           {host}}),
      report);
}

void explain_ended_source(const Directory& directory, const Catalog::Service& source,
                          const Destination& destination, Report& report) {
  if (!directory.has_leader()) return;
  std::vector<ProbedNode> nodes;
  for (const std::string& id : directory.examinable_nodes())
    nodes.push_back({id, directory.hostname(id)});
  const doctor::RecordedFlows recorded =
      doctor::read_flows(directory.caller(), nodes, source.name());
  const std::vector<std::string> servers =
      names_behind(directory, party_of(directory, source), destination.name);
  const auto protocol =
      static_cast<uint32_t>(destination.udp ? PortProtocol::kUdp : PortProtocol::kTcp);
  std::set<std::string> others;
  for (const auto& [host, node] : recorded.nodes) {
    for (const agent::Flow& flow : node.flows()) {
      const bool on_port =
          destination.port == 0 || (flow.port() == destination.port && flow.protocol() == protocol);
      if (flow.client().name() != source.name() || !on_port) continue;
      std::optional<Finding> denial = workloads::judge_ended_denial(node, flow, recorded.listing);
      if (!denial) continue;
      if (std::ranges::count(servers, flow.server().name()) != 0) {
        denial->set_severity(Finding::ERROR);
        return replace_cause("policy", std::move(*denial), report);
      }
      // Only a running task could tell which address an external name has.
      if (flow.direction() == agent::Flow::OUT) others.insert(flow.server().name());
    }
  }
  if (others.empty()) return;
  report.mutable_cause()->add_evidence(
      "Its label shoal.allow.out denied its last task's connections to " + list_text(others) + ".");
}

void explain_relay(const Directory& directory, const std::vector<std::string>& hostnames,
                   Report& report) {
  for (const std::string& host : hostnames) {
    const auto* const no_relay = directory.health_warning(host, Code::kNoRelay);
    if (no_relay != nullptr && (report.cause().code() == Code::kPathBroken ||
                                report.cause().code() == Code::kConnectionFailed)) {
      replace_cause("relay", error_finding(Code::kNoRelay, text_of_warning(host, *no_relay)),
                    report);
    }
    if (const auto* const blocked = directory.health_warning(host, Code::kPortBlocked)) {
      add_warning(report, warning_finding(Code::kPortBlocked, text_of_warning(host, *blocked)));
    }
  }
}

void explain_by_node_warnings(const Directory& directory, Report& report) {
  constexpr size_t kMaxAskedNodes = 8;
  if (!report.has_cause()) return;
  std::set<std::string> hosts(report.cause().nodes().begin(), report.cause().nodes().end());
  for (const Hop& hop : report.hops()) hosts.insert(hop.node());
  std::vector<Finding> warnings;
  std::vector<api::Pending<agent::CheckHostResponse>> pending;
  agent::CheckHostRequest request;
  request.set_only_limits(true);
  for (const std::string& host : hosts) {
    for (const common::HealthWarning& warning : directory.health_warnings(host)) {
      if (warning.code() == Code::kOtherNodes) continue;
      warnings.push_back(
          make_finding(WarningCode::received(warning.code()), text_of_warning(host, warning)));
    }
    const Result<std::string> id = directory.find_node(host);
    if (id && report.cause().code() == Code::kConnectionFailed && pending.size() < kMaxAskedNodes) {
      pending.push_back(directory.ask(*id, rpc::kCheckHost, request, kReadTimeout));
    }
  }
  for (auto& call : pending) {
    const auto answer = call.get();
    if (!answer) continue;
    for (const Finding& finding : answer->findings()) {
      const bool is_limit = info_of(finding.code()).category == Category::kLimits;
      if (is_limit && !finding.nodes().empty()) warnings.push_back(finding);
    }
  }
  weigh_node_warnings(warnings, report);
}

void probe_floating_ips(const Directory& directory, const std::vector<std::string>& addresses,
                        uint32_t port, Report& report) {
  if (addresses.empty() || report.has_cause()) return;
  agent::ProbeFloatingIpsRequest request;
  request.mutable_addresses()->Add(addresses.begin(), addresses.end());
  request.set_port(port);
  std::vector<std::string> nodes = directory.examinable_nodes();
  nodes.resize(std::min(nodes.size(), kMaxFloatingProbers));
  std::optional<ProbeWindow> window;
  if (knows_policy(directory)) {
    agent::IgnoreProbesRequest probes;
    probes.add_tcp_ports(port);
    for (const std::string& node : nodes) add_node_addresses(directory, node, probes);
    window.emplace(directory, std::set(nodes.begin(), nodes.end()), std::move(probes));
  }
  std::vector<api::Pending<agent::ProbeFloatingIpsResponse>> pending;
  pending.reserve(nodes.size());
  for (const std::string& node : nodes) {
    pending.push_back(directory.ask(node, rpc::kProbeFloatingIps, request, 2 * kReadTimeout));
  }
  std::multimap<std::string, agent::ProbeFloatingIpsResponse> answers;
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (auto answer = pending[i].get())
      answers.emplace(directory.hostname(nodes[i]), std::move(*answer));
  }
  const bool heard_all = std::ssize(answers) == directory.catalog().nodes_size();
  for (auto& [address, hop] : workloads::judge_floating_ips(answers)) {
    // A node on another subnet may hold it.
    if (!heard_all && hop.finding().code() == Code::kFloatingIpUnheld) {
      hop = skipped_hop(hop.name(), "no examined node holds " + address);
    }
    add_hop(report, std::move(hop));
  }
}

}  // namespace shoal::diagnose::why
