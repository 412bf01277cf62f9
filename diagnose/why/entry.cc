#include "diagnose/why/entry.h"

#include <algorithm>
#include <map>

#include "diagnose/why/party.h"
#include "diagnose/why/probe_window.h"
#include "diagnose/why/targets.h"

namespace shoal::diagnose::why {
namespace {

using agent::ProbeResult;
using PortRequest = agent::TracePublishedPortRequest;
using PortTrace = agent::TracePublishedPortResponse;

constexpr char kPublishedHop[] = "published port";

bool connects(const ProbeResult& probe) { return probe.outcome() == ProbeResult::ANSWERED; }
bool fails(const ProbeResult& probe) {
  return !connects(probe) && probe.outcome() != ProbeResult::NOT_SENT;
}

bool is_loopback_text(const std::string& address) {
  const Result<Ip> ip = Ip::parse(address);
  return ip && ip->is_loopback();
}

// An empty or unspecified address stands for several.
bool covers(const std::string& published, const std::string& address) {
  const bool v6 = address.find(':') != std::string::npos;
  return published.empty() || published == address || published == (v6 ? "::" : "0.0.0.0");
}

class EntryWalk {
 public:
  EntryWalk(const Directory& directory, const std::optional<Ip>& client, Entry entry)
      : directory_(directory),
        client_(client ? client->str() : ""),
        node_id_(std::move(entry.node_id)),
        node_(directory.hostname(node_id_)),
        flow_(std::move(entry.flow)),
        port_(port_text(flow_.port(), flow_.udp())) {}

  Result<Report> run() {
    const Result<PortTrace> rules = read_rules(client_);
    if (!rules && rules.error().code == ErrorClass::kInvalidArgument) return rules.error();
    if (!rules && (flow_.address().empty() || node_id_ == directory_.self())) return rules.error();
    if (rules) rules_ = *rules;
    if (!rules) unexamined_ = rules.error().message;
    if (rules_.address_is_local()) flow_.set_address(rules_.address());
    if (rules && !rules_.address_is_local())
      unexamined_ = "no interface has the address; is it NAT?";
    find_mesh_port();
    choose_witness();

    std::optional<ProbeWindow> window;
    if (rules_.has_policy()) open_window(window);
    auto local = connect(node_id_, flow_.address(), unexamined_.empty() && admits(flow_.address()));
    auto remote =
        connect(witness_.value_or(""), flow_.address(), witness_ && admits(witness_address()));
    Targets targets(directory_, node_id_);
    const bool forwards = !rules_.backends().empty() && !is_bound_elsewhere();
    if (forwards) examine_backends(targets);
    local_ = outcome(local);
    remote_ = outcome(remote);
    window.reset();

    if (!rules_.policy().name().empty()) add_hop(out_, at_node(rules_.policy(), node_));
    add_hop(out_, at_node(forwards ? forwarding_hop() : publication_hop(), node_));
    const bool proven = connects(remote_) && (client_.empty() || client_ == witness_address());
    for (Hop hop : rules_.hops()) {
      // A firewall may admit the nodes, and no other client.
      const bool witnessed =
          !client_.empty() || hop.finding().code() != Code::kPortClosedByFirewall;
      if (proven && witnessed && hop.has_finding()) overrule(hop);
      if (hop.result() == Hop::SKIPPED) hop.clear_finding();
      add_hop(out_, std::move(hop));
    }
    if (forwards) add_backends(targets);
    add_connections();
    return std::move(out_);
  }

 private:
  Result<PortTrace> read_rules(const std::string& client) const {
    PortRequest request;
    request.set_address(flow_.address());
    request.set_port(flow_.port());
    request.set_udp(flow_.udp());
    request.set_client_address(client);
    return directory_.ask(node_id_, rpc::kTracePublishedPort, request, kReadTimeout).get();
  }

  std::optional<api::Pending<PortTrace>> connect(const std::string& from,
                                                 const std::string& address, bool wanted) const {
    if (!wanted || flow_.udp()) return std::nullopt;
    PortRequest request;
    request.set_part(PortRequest::CONNECT);
    request.set_address(address);
    request.set_port(flow_.port());
    return directory_.ask(from, rpc::kTracePublishedPort, request, kProbeTimeout);
  }
  static ProbeResult outcome(std::optional<api::Pending<PortTrace>>& pending) {
    if (!pending) return {};
    const Result<PortTrace> answer = pending->get();
    return answer ? answer->connect() : ProbeResult();
  }

  void open_window(std::optional<ProbeWindow>& window) const {
    agent::IgnoreProbesRequest probes;
    probes.add_tcp_ports(flow_.port());
    probes.add_addresses(flow_.address());
    if (witness_) add_node_addresses(directory_, *witness_, probes);
    window.emplace(directory_, std::set{node_id_}, std::move(probes));
  }

  // A test connection that the policy drops would say nothing about the client's.
  bool admits(const std::string& sender) {
    if (!rules_.has_policy()) return true;
    const Result<PortTrace> rules = read_rules(sender);
    if (!rules || rules->policy().result() != Hop::FAILED) return true;
    denied_senders_.push_back(sender);
    return false;
  }

  void find_mesh_port() {
    for (const Catalog::Service& service : directory_.catalog().services()) {
      for (const Catalog::Port& port : service.ports()) {
        if (std::to_string(port.published()) + "/" + port.protocol() != port_) continue;
        if (service_ != nullptr && !covers(port.address(), flow_.address())) continue;
        service_ = &service;
        mesh_address_ = port.address();
        out_.set_destination("service " + service.name());
      }
    }
  }
  bool is_bound_elsewhere() const {
    return rules_.routing_mesh() && !covers(mesh_address_, flow_.address());
  }

  void choose_witness() {
    if (is_loopback_text(flow_.address())) return;
    const Catalog::Node* const client = directory_.node_at(client_);
    for (const std::string& id : directory_.examinable_nodes()) {
      if (id != node_id_ && (!witness_ || (client != nullptr && client->id() == id))) witness_ = id;
    }
  }
  std::string witness_address() const {
    const Catalog::Node* const node = witness_ ? directory_.node(*witness_) : nullptr;
    return node != nullptr ? node->address() : "";
  }

  void examine_backends(Targets& targets) const {
    std::map<std::string, agent::TraceFlow> flows;
    std::vector<std::string> addresses;
    for (const agent::TraceFlow& backend : rules_.backends()) {
      flows[backend.address()] = backend;
      addresses.push_back(backend.address());
    }
    for (const std::string& address : choose_backends(directory_, addresses)) {
      agent::DestinationTrace trace;
      *trace.mutable_flow() = flows[address];
      targets.add(trace, rules_.routing_mesh(), rules_.routing_mesh() ? "" : rules_.publisher_id());
    }
    targets.start("");
    targets.finish({});
  }

  void add_backends(Targets& targets) {
    std::vector<Leg>& legs = targets.legs();
    const bool works = connects(local_) || connects(remote_);
    // A connection proves nothing about the backends that it may not have chosen.
    if (works && rules_.backends_size() == 1) {
      *legs.front().trace.mutable_connect() = connects(local_) ? local_ : remote_;
    }
    if (out_.destination().empty() && !legs.front().target.empty()) {
      out_.set_destination(legs.front().target + " on " + legs.front().target_node);
    }
    backends_listen_ = std::ranges::all_of(
        legs, [](const Leg& leg) { return leg.arrival && leg.arrival->listening(); });
    // The backends were not probed one by one, so a node that is down counts only after a failure.
    if (!fails(local_)) std::ranges::for_each(legs, [](Leg& leg) { leg.if_silent.reset(); });
    Report report = judge_backends(legs);
    if (!report.hops().empty() && report.hops().rbegin()->name() == "connection") {
      report.mutable_hops()->RemoveLast();
    }
    append_report(out_, report);
  }

  Hop forwarding_hop() const {
    std::vector<std::string> backends;
    for (const agent::TraceFlow& backend : rules_.backends())
      backends.push_back(flow_text(backend));
    return passed_hop(kPublishedHop,
                      (rules_.routing_mesh() ? "the routing mesh forwards " : "DNAT of ") +
                          flow_text(flow_) + " to " + list_text(backends));
  }

  Hop published_elsewhere(const std::string& owner,
                          const std::vector<std::string>& addresses) const {
    const std::string where = list_text(addresses);
    FindingText text{
        .summary = capitalized(owner) + " has " + port_ + " only on " + where + ", not on " +
                   flow_.address() + ".",
        .remedy = "Connect to that address, or publish the port without an address.",
        .evidence = {node_ + " forwards nothing that arrives at " + flow_text(flow_) + "."},
        .nodes = {node_}};
    if (!std::ranges::all_of(addresses, is_loopback_text)) {
      if (flow_.address().find(':') != std::string::npos) {
        text.remedy += " A container needs a network with IPv6 to be reached by IPv6.";
      }
      return not_published(std::move(text));
    }
    text.remedy = "Publish the port, or listen, on all addresses instead of " + where + ".";
    return failed_hop(kPublishedHop, make_finding(Code::kListeningOnLoopback, std::move(text)));
  }

  // Explains why the kernel has no DNAT rule for the flow.
  Hop publication_hop() const {
    if (service_ != nullptr && !covers(mesh_address_, flow_.address()) && !connects(local_)) {
      return published_elsewhere("service " + service_->name(), {mesh_address_});
    }
    if (service_ != nullptr && service_->backends().empty() && !connects(remote_)) {
      return no_healthy_task(directory_, *service_);
    }
    if (!unexamined_.empty()) return skipped_hop(kPublishedHop, unexamined_);
    if (service_ != nullptr && covers(mesh_address_, flow_.address()) && flow_.address() != "::1") {
      FindingText text{.summary = "The routing mesh on " + node_ + " does not forward " +
                                  flow_text(flow_) + " to service " + service_->name() + ".",
                       .remedy = "Fix the warnings of `shoal status` on " + node_ + ".",
                       .evidence = {rules_.mesh_problems().begin(), rules_.mesh_problems().end()},
                       .nodes = {node_}};
      text.evidence.emplace_back("Its nftables map has no backend for the port in that family.");
      return failed_hop(kPublishedHop, make_finding(Code::kRoutingMesh, std::move(text)));
    }
    const auto& bound = rules_.publisher_addresses();
    const bool intended =
        std::ranges::any_of(bound, [&](const auto& each) { return covers(each, flow_.address()); });
    if (intended && flow_.address() != "::1") {
      return failed_hop(
          kPublishedHop,
          make_finding(Code::kLocalNetwork,
                       {.summary = node_ + " lacks the DNAT rule for " + port_ + " of " +
                                   rules_.publisher() + ".",
                        .remedy = "shoald restores its rules within seconds. If it does not, read "
                                  "`shoal status` on " +
                                  node_ + ".",
                        .evidence = {"table inet shoal-ports has no element for the port."},
                        .nodes = {node_}}));
    }
    if (connects(local_)) return passed_hop(kPublishedHop, "a process on the host listens on it");
    if (!bound.empty())
      return published_elsewhere(rules_.publisher(), {bound.begin(), bound.end()});
    return unpublished_hop();
  }

  Hop unpublished_hop() const {
    const bool refused = local_.outcome() == ProbeResult::REFUSED;
    auto loopback = connect(node_id_, "127.0.0.1", refused);
    if (connects(outcome(loopback))) {
      return published_elsewhere("a process on " + node_, {"127.0.0.1"});
    }
    std::vector<std::string> ports(rules_.other_ports().begin(), rules_.other_ports().end());
    for (const Catalog::Service& service : directory_.catalog().services()) {
      for (const Catalog::Port& port : service.ports()) {
        ports.push_back(std::to_string(port.published()) + ":" + std::to_string(port.target()) +
                        "/" + port.protocol() + " of service " + service.name());
      }
    }
    FindingText text{.summary = "Nothing publishes " + port_ + " on " + node_ + ".",
                     .remedy =
                         "Publish it with `shoal run -p` or `shoal service update "
                         "--publish-add`, or under `ports` in a Compose file. A stopped container "
                         "publishes nothing.",
                     .evidence = {"Published there: " + list_text(ports, "nothing") + "."},
                     .nodes = {node_}};
    if (!refused) text.evidence.emplace_back("A process on the host may still listen on the port.");
    explain_host_mode(text);
    return not_published(std::move(text));
  }

  void explain_host_mode(FindingText& text) const {
    if (!directory_.has_leader()) return;
    const auto services = directory_.caller().call(rpc::kListServices, {}, kReadTimeout);
    if (!services) return;
    for (const control::ServiceState& each : services->services()) {
      for (const services::Port& port : each.service().spec().ports()) {
        if (port.mode() != services::HOST || port.published() != flow_.port() ||
            port.protocol() != (flow_.udp() ? services::UDP : services::TCP)) {
          continue;
        }
        const std::string& name = each.service().spec().name();
        text.summary = "Service " + name + " publishes " + port_ +
                       " in host mode, and no task of it runs on " + node_ + ".";
        text.remedy = "Connect to a node that `shoal service ps " + shell_word(name) +
                      "` lists, or publish the port in ingress mode.";
      }
    }
  }

  void add_connections() {
    if (flow_.udp()) {
      return add_hop(out_, at_node(skipped_hop("connection", "no UDP datagram is sent"), node_));
    }
    const bool witnessed = remote_.outcome() != ProbeResult::NOT_SENT;
    const std::string to = "TCP to " + flow_text(flow_) + " ";
    if (local_.outcome() != ProbeResult::NOT_SENT && !connects(remote_)) {
      add_connection(node_, to + "from the host itself " + outcome_text(local_), local_);
    }
    if (witnessed) {
      if (fails(remote_) && !out_.has_cause() && explain_witness()) return;
      const std::string witness = directory_.hostname(witness_.value_or(""));
      add_connection(witness, to + "from another node " + outcome_text(remote_), remote_);
    } else if (!denied_senders_.empty()) {
      add_hop(out_, at_node(skipped_hop("connection", "the policy allows no test connection from " +
                                                          list_text(denied_senders_)),
                            node_));
    } else if (!is_loopback_text(flow_.address())) {
      add_hop(out_,
              at_node(skipped_hop("connection", "no other node can test it from outside"), node_));
    }
  }

  void add_connection(const std::string& node, const std::string& detail,
                      const ProbeResult& probe) {
    Hop hop = at_node(passed_hop("connection", detail), node);
    if (fails(probe)) {
      hop.set_result(Hop::FAILED);
      *hop.mutable_finding() = out_.has_cause() ? out_.cause() : failure(probe);
    }
    add_hop(out_, std::move(hop));
  }

  // Looks for a rule that drops only some clients. Returns true if the witness says nothing about
  // the client that was asked for.
  bool explain_witness() {
    const Result<PortTrace> rules = read_rules(witness_address());
    if (!rules) return false;
    for (Hop hop : rules->hops()) {
      if (!hop.has_finding()) continue;
      if (hop.result() == Hop::FAILED && !client_.empty()) {
        add_hop(out_,
                at_node(skipped_hop("connection", "the firewall drops the test connection from " +
                                                      witness_address() + ", but not " + client_),
                        node_));
        return true;
      }
      hop.set_result(Hop::FAILED);
      hop.set_detail(hop.finding().summary());
      add_hop(out_, std::move(hop));
    }
    return false;
  }

  Finding failure(const ProbeResult& probe) const {
    const std::string where = flow_text(flow_);
    const std::string witness = directory_.hostname(witness_.value_or(node_id_));
    const bool refused = probe.outcome() == ProbeResult::REFUSED;
    const std::string down = directory_.down_evidence(node_id_);
    if (!refused && !down.empty()) return node_down(node_, "", down).finding();
    // With several backends, two connections may differ merely because they chose different ones.
    if (connects(local_) && (backends_listen_ || rules_.backends_size() <= 1)) {
      const doctor::LinkReport link =
          examine_link(directory_, witness_.value_or(node_id_), node_id_);
      if (link.cause && link.cause->code() != Code::kSourceFilterDrops) return *link.cause;
      return error_finding(
          Code::kPortBlocked,
          {.summary = port_ + " is blocked from " + witness + " to " + node_ + ".",
           .remedy = "Allow " + port_ + " to " + flow_.address() +
                     " in every firewall, router and security group in front of " + node_ + ".",
           .evidence = {"A connection from " + node_ + " itself succeeds.",
                        "A connection from " + witness +
                            ", which stands in for an outside client, " + outcome_text(probe) +
                            "."},
           .nodes = {witness, node_}});
    }
    std::vector<std::string> evidence = {"The test connection " + outcome_text(probe) + "."};
    if (!directory_.limitation().empty()) {
      evidence.push_back("Some hops were skipped: " + directory_.limitation() + ".");
    }
    if (!refused || backends_listen_) {
      return unexplained("The connection to " + where + " fails, and no examined hop explains it.",
                         evidence, {node_});
    }
    return make_finding(Code::kNothingListening,
                        {.summary = "Nothing accepts connections on " + where + ".",
                         .remedy = "Check that the port is published, and that the server listens "
                                   "on the target port on all addresses instead of 127.0.0.1.",
                         .evidence = evidence,
                         .nodes = {node_}});
  }

  const Directory& directory_;
  const std::string client_;
  const std::string node_id_;
  const std::string node_;
  agent::TraceFlow flow_;
  const std::string port_;

  PortTrace rules_;
  std::string unexamined_;                     // why `rules_` is empty
  const Catalog::Service* service_ = nullptr;  // It has the port in the routing mesh.
  std::string mesh_address_;
  std::optional<std::string> witness_;       // the node that stands in for an outside client
  std::vector<std::string> denied_senders_;  // of test connections that were not opened
  ProbeResult local_;
  ProbeResult remote_;
  bool backends_listen_ = false;
  Report out_;
};

}  // namespace

Result<Report> walk_entry(const Directory& directory, const std::optional<Ip>& client,
                          Entry entry) {
  return EntryWalk(directory, client, std::move(entry)).run();
}

Hop not_published(FindingText text) {
  return failed_hop(kPublishedHop, make_finding(Code::kPortNotPublished, std::move(text)));
}

}  // namespace shoal::diagnose::why
