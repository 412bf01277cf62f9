#include "diagnose/why/targets.h"

#include <algorithm>
#include <set>

#include "diagnose/doctor/port_probe.h"
#include "diagnose/why/application.h"
#include "diagnose/why/party.h"

namespace shoal::diagnose::why {
namespace {

uint64_t growth(uint64_t before, uint64_t after) { return after > before ? after - before : 0; }

// Returns the transport of the workload's endpoint that has `address`, or "" if it is unknown.
std::string transport_at(const std::optional<Located>& located, const std::string& address) {
  if (!located || !located->unexamined.empty()) return "";
  for (const agent::WorkloadEndpoint& endpoint : located->workload.endpoints()) {
    for (const std::string& each : endpoint.addresses()) {
      if (without_length(each) != address) continue;
      return endpoint.encryption().empty() ? "vxlan" : endpoint.encryption();
    }
  }
  return "";
}

std::optional<Finding> fault_of(const doctor::LinkReport& link, agent::ProbeKind kind) {
  if (link.cause && link.cause->code() != Code::kSourceFilterDrops) return link.cause;
  const auto port = link.ports.find(kind);
  const auto fault = link.blocked.find(port == link.ports.end() ? "" : port->second);
  return fault == link.blocked.end() ? std::nullopt : std::optional(fault->second);
}

}  // namespace

std::vector<std::string> choose_backends(const Directory& directory,
                                         std::vector<std::string> addresses) {
  std::ranges::sort(addresses);
  addresses.erase(std::unique(addresses.begin(), addresses.end()), addresses.end());
  if (addresses.size() <= kMaxBackends) return addresses;
  std::map<std::string, std::string> nodes;  // by address
  for (const Catalog::Service& service : directory.catalog().services()) {
    for (const Catalog::Backend& backend : service.backends()) {
      for (const std::string& each : backend.addresses()) nodes[each] = backend.node_id();
    }
  }
  std::map<std::string, size_t> seen;  // by node
  std::multimap<size_t, std::string> ranked;
  for (const std::string& address : addresses) ranked.emplace(seen[nodes[address]]++, address);
  addresses.clear();
  for (const auto& [rank, address] : ranked) {
    if (addresses.size() < kMaxBackends) addresses.push_back(address);
  }
  return addresses;
}

doctor::LinkReport examine_link(const Directory& directory, const std::string& one,
                                const std::string& other) {
  api::Caller caller = directory.caller();
  return probe_link(caller, {one, directory.hostname(one)}, {other, directory.hostname(other)},
                    directory.has_leader() && directory.down_evidence(other).empty());
}

std::optional<Finding> find_gossip_fault(const Directory& directory, const std::string& one,
                                         const std::string& other) {
  if (!directory.has_leader() || !directory.down_evidence(other).empty()) return std::nullopt;
  const doctor::LinkReport link = examine_link(directory, one, other);
  std::optional<Finding> fault = fault_of(link, agent::GOSSIP_UDP);
  std::optional<Finding> tcp_fault = fault_of(link, agent::GOSSIP_TCP);
  if (!fault) return tcp_fault;
  if (tcp_fault && tcp_fault->summary() != fault->summary()) {
    fault->add_evidence(tcp_fault->summary());
  }
  return fault;
}

void Targets::add(const agent::DestinationTrace& trace, bool on_overlay, std::string endpoint_id) {
  End end{from_node_, std::move(endpoint_id)};
  if (on_overlay) {
    const Catalog::Node* const vtep = directory_.node_at(trace.vtep());
    end.node_id = directory_.node_of_endpoint(trace.flow().address())
                      .value_or(vtep != nullptr ? vtep->id() : from_node_);
  }
  legs_.push_back({.source_node = directory_.hostname(from_node_),
                   .trace = trace,
                   .crosses_underlay = end.node_id != from_node_});
  ends_.push_back(std::move(end));
}

void Targets::start(const std::string& transport) {
  agent::CheckPathsRequest request;
  request.set_transport(transport);
  std::set<std::string> peers;
  for (const End& end : ends_) {
    if (end.node_id != from_node_) peers.insert(end.node_id);
  }
  request.mutable_peer_ids()->Add(peers.begin(), peers.end());
  if (!peers.empty()) paths_ = directory_.ask(from_node_, rpc::kCheckPaths, request, kProbeTimeout);

  describe();
  std::vector<size_t> running;
  for (size_t i = 0; i < legs_.size(); ++i) {
    const std::optional<Located>& located = ends_[i].workload;
    if (located && located->runs()) running.push_back(i);
  }
  for (auto& [i, answer] : trace(running)) {
    if (answer) {
      legs_[i].arrival = std::move(*answer);
    } else {
      legs_[i].unexamined = answer.error().message;
    }
  }
  probe_control_ports();
}

// Only the first failing leg becomes the cause, so one probe is enough.
void Targets::probe_control_ports() {
  for (size_t i = 0; i < legs_.size(); ++i) {
    Leg& leg = legs_[i];
    const bool entry = lacks_peer_entry(leg);
    if (!entry && !lacks_keys(leg)) continue;
    leg.blocked_control_port =
        entry ? find_gossip_fault(directory_, from_node_, ends_[i].node_id)
              : fault_of(examine_link(directory_, from_node_, ends_[i].node_id), agent::TUNNEL_UDP);
    if (leg.blocked_control_port) {
      leg.blocked_control_port->add_evidence(
          entry ? "Gossip carries the neighbor and FDB entries, and one of them is missing."
                : "The nodes agree on their ESP keys over that port, and the keys are missing.");
    }
    return;
  }
}

void Targets::describe() {
  std::vector<api::Pending<agent::DescribeWorkloadResponse>> answers;
  for (size_t i = 0; i < legs_.size(); ++i) {
    agent::DescribeWorkloadRequest request;
    request.set_reference(ends_[i].endpoint_id);
    if (request.reference().empty()) request.set_address(legs_[i].trace.flow().address());
    answers.push_back(
        directory_.ask(ends_[i].node_id, rpc::kDescribeWorkload, request, kReadTimeout));
  }
  for (size_t i = 0; i < legs_.size(); ++i) {
    Leg& leg = legs_[i];
    End& end = ends_[i];
    const auto answer = answers[i].get();
    if (answer && !answer->workloads().empty()) {
      const Located located{end.node_id, answer->workloads(0)};
      leg.target = label_of(located.workload);
      if (!located.runs()) leg.stopped = not_running(directory_, located, "destination");
      end.workload = located;
    } else if (!answer) {
      leg.unexamined = answer.error().message;
      leg.node_silent = directory_.means_silence(answer.error());
    } else if (leg.crosses_underlay) {
      leg.unexamined = "no workload on that node has the address at present";
    } else {
      continue;
    }
    leg.target_node = directory_.hostname(end.node_id);
    const std::string down = directory_.down_evidence(end.node_id);
    if (!down.empty()) leg.if_silent = node_down(leg.target_node, leg.trace.flow().address(), down);
  }
}

std::map<size_t, Result<agent::TraceTargetResponse>> Targets::trace(
    const std::vector<size_t>& wanted) const {
  std::map<size_t, api::Pending<agent::TraceTargetResponse>> pending;
  for (const size_t i : wanted) {
    const std::optional<Located>& located = ends_[i].workload;
    if (!located) continue;
    agent::TraceTargetRequest request;
    request.set_handle(located->workload.handle());
    *request.mutable_flow() = legs_[i].trace.flow();
    request.set_source_address(legs_[i].trace.source_address());
    pending.emplace(i, directory_.ask(ends_[i].node_id, rpc::kTraceTarget, request, kReadTimeout));
  }
  std::map<size_t, Result<agent::TraceTargetResponse>> out;
  for (auto& [i, answer] : pending) out.emplace(i, answer.get());
  return out;
}

void Targets::finish(const std::vector<agent::DestinationTrace>& probes) {
  for (size_t i = 0; i < probes.size() && i < legs_.size(); ++i) legs_[i].trace = probes[i];
  count_arrivals();
  add_paths();
  add_link();
  add_applications();
}

void Targets::add_applications() {
  std::map<size_t, SymptomQuery> queries;
  for (size_t i = 0; i < legs_.size(); ++i) {
    const std::optional<Located>& located = ends_[i].workload;
    if (!located || !legs_[i].arrival || located->workload.kind() == agent::Workload::ENDPOINT) {
      continue;
    }
    queries.try_emplace(i, directory_, located->node_id, located->workload.id());
  }
  for (auto& [i, query] : queries) legs_[i].application = query.as_server(legs_[i].trace.flow());
}

// Only the first failing leg becomes the cause, so one examination is enough.
void Targets::add_link() {
  const auto leg = std::ranges::find_if(legs_, needs_link);
  if (leg == legs_.end() || leg->blocked_control_port) return;
  const std::string& node = ends_[static_cast<size_t>(leg - legs_.begin())].node_id;
  const doctor::LinkReport link = examine_link(directory_, from_node_, node);
  for (size_t i = 0; i < legs_.size(); ++i) {
    if (ends_[i].node_id == node) legs_[i].link = link;
  }
}

// A target's counters tell whether the packets of a silent probe arrived.
void Targets::count_arrivals() {
  std::vector<size_t> silent;
  for (size_t i = 0; i < legs_.size(); ++i) {
    const agent::DestinationTrace& probes = legs_[i].trace;
    if (legs_[i].arrival && (probes.connect().outcome() == agent::ProbeResult::TIMED_OUT ||
                             probes.ping().outcome() == agent::ProbeResult::TIMED_OUT)) {
      silent.push_back(i);
    }
  }
  for (const auto& [i, answer] : trace(silent)) {
    Leg& leg = legs_[i];
    if (!answer || !leg.arrival) continue;
    const agent::ReceiveCounters& before = leg.arrival->totals();
    const agent::ReceiveCounters& after = answer->totals();
    leg.checksum_errors += growth(before.tcp_checksum_errors(), after.tcp_checksum_errors());
    if (leg.crosses_underlay) {
      leg.checksum_errors +=
          growth(before.host_udp_checksum_errors(), after.host_udp_checksum_errors());
    }
    leg.echo_arrived = after.echo_requests() > before.echo_requests();
  }
}

void Targets::add_paths() {
  if (!paths_) return;
  const Result<agent::CheckPathsResponse> paths = paths_->get();
  for (size_t i = 0; i < legs_.size(); ++i) {
    Leg& leg = legs_[i];
    if (!leg.crosses_underlay) continue;
    leg.path_unknown =
        paths ? leg.source_node + " has no endpoint of " + leg.target_node + " to probe"
              : paths.error().message;
    if (!paths) continue;
    const std::string transport = transport_at(ends_[i].workload, leg.trace.flow().address());
    for (const agent::PathCheck& check : paths->checks()) {
      if (check.path().peer_id() != ends_[i].node_id) continue;
      const bool guess = transport.empty() && (!leg.path || check.path().transport() == "vxlan");
      if (guess || check.path().transport() == transport) leg.path = check;
    }
  }
}

}  // namespace shoal::diagnose::why
