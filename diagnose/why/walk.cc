#include "diagnose/why/walk.h"

#include <algorithm>
#include <set>

#include "diagnose/why/application.h"
#include "diagnose/why/destination.h"
#include "diagnose/why/probe_window.h"
#include "diagnose/why/targets.h"

namespace shoal::diagnose::why {
namespace {

using agent::DestinationTrace;
using agent::TraceSourceResponse;

class Walk {
 public:
  Walk(const Directory& directory, const Located& source, const Destination& destination)
      : directory_(directory),
        source_(source),
        from_(party_of(directory, source)),
        destination_(destination) {}

  Result<Report> run() {
    if (!source_.runs()) {
      add_hop(out_, not_running(directory_, source_, "source"));
      return std::move(out_);
    }
    Resolution resolution = SHOAL_TRY(resolve_destination(directory_, source_, destination_));
    if (resolution.report.has_cause()) return std::move(resolution.report);
    if (resolution.addresses.empty()) {
      add_hop(out_, at_node(unknown_name(directory_, destination_.name,
                                         {"The destination has no address at present."}),
                            from_.node));
      return std::move(out_);
    }
    total_ = resolution.addresses.size();
    addresses_ = choose_backends(directory_, std::move(resolution.addresses));
    TraceSourceResponse state = SHOAL_TRY(trace(addresses_, false).get());
    if (state.destinations().empty()) return data_loss("the source's node traced no destination");
    add_network_hop(state.destinations(0));
    append_report(out_, resolution.report);

    const Catalog::Service* const service = directory_.service_with_vip(addresses_.front());
    const bool unserved = service != nullptr && service->backends().empty() &&
                          membership(addresses_.front()) != nullptr;
    if (state.destinations(0).vip() || unserved) {
      if (!enter_vip(state.destinations(0))) return std::move(out_);
      state = SHOAL_TRY(trace(addresses_, false).get());
    } else if (membership(addresses_.front()) == nullptr) {
      // A client needs only one of an external name's addresses.
      addresses_.resize(1);
      total_ = 1;
    }
    SHOAL_TRY(probe(state));
    explain_ends(resolution.by_hosts_file);
    return std::move(out_);
  }

 private:
  api::Pending<TraceSourceResponse> trace(const std::vector<std::string>& addresses,
                                          bool probes) const {
    agent::TraceSourceRequest request;
    request.set_handle(source_.workload.handle());
    request.set_skip_probes(!probes);
    for (const std::string& address : addresses) {
      *request.add_destinations() = make_flow(address, destination_.port, destination_.udp);
    }
    return directory_.ask(source_.node_id, rpc::kTraceSource, request, kSourceTimeout);
  }

  // Returns the source's network whose subnets hold the address.
  const Membership* membership(const std::string& address) const {
    const auto found = std::ranges::find_if(
        from_.networks, [&](const Membership& each) { return is_within(each.subnets, address); });
    return found == from_.networks.end() ? nullptr : &*found;
  }

  std::string transport(const Membership* network) const {
    for (const agent::WorkloadEndpoint& endpoint : source_.workload.endpoints()) {
      if (network == nullptr || endpoint.network_id() != network->id) continue;
      return endpoint.encryption().empty() ? "vxlan" : endpoint.encryption();
    }
    return "";
  }

  void add_network_hop(const DestinationTrace& first) {
    const std::string& address = first.flow().address();
    const Catalog::Service* const service = directory_.service_with_vip(address);
    if (service != nullptr) out_.set_destination("service " + service->name());
    const Membership* const network = membership(address);
    if (network == nullptr) return;
    add_hop(out_, at_node(passed_hop("network", address + " is on the source's " + network->driver +
                                                    " network " + network->name),
                          from_.node));
  }

  // Replaces the addresses with the VIP's backends. Returns false if the path ends here.
  bool enter_vip(const DestinationTrace& vip) {
    vip_ = vip.flow().address();
    const Catalog::Service* const service = directory_.service_with_vip(vip_);
    const bool unhealthy =
        vip.backends().empty() && service != nullptr && service->backends().empty();
    for (const Hop& hop : vip.hops()) {
      if (!unhealthy || hop.name() != "vip") add_hop(out_, hop);
    }
    if (unhealthy) add_hop(out_, at_node(no_healthy_task(directory_, *service), from_.node));
    if (vip.backends().empty() && !out_.has_cause()) {
      add_hop(out_, at_node(failed_hop("backends",
                                       unexplained("The VIP " + vip_ + " has no backend.",
                                                   {"Its nftables map is empty."}, {from_.node})),
                            from_.node));
    }
    total_ = std::set(vip.backends().begin(), vip.backends().end()).size();
    addresses_ = choose_backends(directory_, {vip.backends().begin(), vip.backends().end()});
    return !out_.has_cause();
  }

  void open_window(std::optional<ProbeWindow>& window) const {
    agent::IgnoreProbesRequest probes;
    if (!destination_.udp) probes.add_tcp_ports(destination_.port);
    for (const agent::WorkloadEndpoint& endpoint : source_.workload.endpoints()) {
      probes.add_endpoint_ids(endpoint.id());
      for (const std::string& each : endpoint.addresses())
        probes.add_addresses(without_length(each));
    }
    add_node_addresses(directory_, source_.node_id, probes);
    std::set<std::string> nodes = {source_.node_id};
    for (const std::string& address : addresses_) {
      if (const auto node = directory_.node_of_endpoint(address)) nodes.insert(*node);
      if (const Catalog::Node* const node = directory_.node_at(address)) nodes.insert(node->id());
    }
    // The connection to the VIP may also reach a backend that is not examined.
    if (const Catalog::Service* const service = directory_.service_with_vip(vip_)) {
      for (const Catalog::Backend& backend : service->backends()) nodes.insert(backend.node_id());
    }
    window.emplace(directory_, std::move(nodes), std::move(probes));
  }

  // Returns the address that a published port's policy sees. The node masquerades what leaves it.
  std::optional<Ip> published_client(const Leg& leg, const Catalog::Node& entry) const {
    const Catalog::Node* const own = directory_.node(source_.node_id);
    if (!knows_policy(directory_) || own == nullptr) return std::nullopt;
    const Result<Ip> address =
        Ip::parse(own == &entry ? leg.trace.source_address() : own->address());
    return address ? std::optional(*address) : std::nullopt;
  }

  Status probe(const TraceSourceResponse& state) {
    std::vector<std::string> probed = addresses_;
    // A VIP answers no ping.
    const bool connects_to_vip = !vip_.empty() && destination_.port != 0 && !destination_.udp;
    if (connects_to_vip) probed.push_back(vip_);
    std::optional<ProbeWindow> window;
    if (source_.workload.has_policy() || knows_policy(directory_)) open_window(window);
    api::Pending<TraceSourceResponse> pending = trace(probed, true);

    const Membership* const network = membership(addresses_.front());
    Targets targets(directory_, source_.node_id);
    for (const DestinationTrace& each : state.destinations()) {
      if (targets.legs().size() == addresses_.size()) break;
      const Membership* const on = membership(each.flow().address());
      targets.add(each, on != nullptr && on->driver == "overlay");
    }
    targets.start(transport(network));
    const TraceSourceResponse probes = SHOAL_TRY(pending.get());
    window.reset();
    if (static_cast<size_t>(probes.destinations_size()) != probed.size()) {
      return data_loss("the source's node probed too few destinations");
    }
    targets.finish({probes.destinations().begin(), probes.destinations().end()});

    std::vector<Leg>& legs = targets.legs();
    for (size_t i = 0; i < legs.size(); ++i) {
      legs[i].checksum_errors += probes.tcp_checksum_errors();
      if (legs[i].crosses_underlay) legs[i].checksum_errors += probes.host_udp_checksum_errors();
      legs[i].policy_in_use = knows_policy(directory_);
      if (!legs[i].if_silent) legs[i].if_silent = explain_silence(legs[i], targets.workload(i));
    }
    if (total_ > legs.size()) {
      add_hop(out_, at_node(skipped_hop("backends", "only " + std::to_string(legs.size()) + " of " +
                                                        std::to_string(total_) + " are examined"),
                            from_.node));
    }
    append_report(out_, judge_backends(legs));
    for (const Leg& leg : legs) {
      if (!leg.path || !leg.path->path().behind_nat()) continue;
      const agent::Path& path = leg.path->path();
      const bool direct =
          path.state() == agent::Path::HEALTHY && path.relay().empty() && !path.over_tcp();
      if (!direct) explain_relay(directory_, {leg.source_node, leg.target_node}, out_);
    }
    if (connects_to_vip) add_vip_connection(*probes.destinations().rbegin());
    if (out_.destination().empty() && legs.size() == 1 && !legs[0].target.empty()) {
      out_.set_destination(legs[0].target + " on " + legs[0].target_node);
    }
    if (legs.size() == 1 && legs[0].target_node.empty()) explain_external(legs[0]);
    return ok_status();
  }

  void explain_ends(bool by_hosts_file) {
    const std::string& address = vip_.empty() ? addresses_.front() : vip_;
    const agent::TraceFlow flow = make_flow(address, destination_.port, destination_.udp);
    if (const Membership* const network = membership(address)) {
      explain_hidden_server(directory_, source_, *network, flow, out_);
    }
    if (by_hosts_file) explain_hosts_entry(directory_, from_, destination_.name, address, out_);
    if (out_.has_cause() || source_.workload.kind() == agent::Workload::ENDPOINT) return;
    SymptomQuery query(directory_, source_.node_id, source_.workload.id());
    if (const std::optional<Finding> fault = query.as_client(flow)) add_warning(out_, *fault);
  }

  // Returns the hop that explains why an address may not answer at all.
  std::optional<Hop> explain_silence(const Leg& leg, const std::optional<Located>& target) const {
    const std::string& address = leg.trace.flow().address();
    if (membership(address) != nullptr) return std::nullopt;
    if (!target) {
      std::optional<Hop> hop = known_elsewhere(directory_, from_, address);
      if (hop) {
        hop->mutable_finding()->add_evidence(
            "The packets take the source's default route instead. If you mean a machine outside "
            "the cluster that has the same address, it does not answer.");
      }
      return hop;
    }
    // The host itself is on all of its bridges.
    if (from_.network_mode == "host") return std::nullopt;
    return unreachable_address(from_, party_of(directory_, *target), address);
  }

  void add_vip_connection(const DestinationTrace& vip) {
    const std::string outcome = flow_text(vip.flow()) + " " + outcome_text(vip.connect());
    Hop hop = at_node(passed_hop("connection", "TCP to the VIP " + outcome), from_.node);
    if (vip.connect().outcome() != agent::ProbeResult::ANSWERED) {
      hop.set_result(Hop::FAILED);
      *hop.mutable_finding() =
          unexplained("The connection to the VIP " + outcome + ", and no examined hop explains it.",
                      {std::to_string(addresses_.size()) + " of " + std::to_string(total_) +
                       " backends were examined, and they accept direct connections."},
                      {from_.node});
    }
    add_hop(out_, std::move(hop));
  }

  // A failed address without a workload may be a node's, or an upstream server's wildcard answer.
  void explain_external(const Leg& leg) {
    const std::string code = out_.cause().code();
    if (code != Code::kConnectionFailed && code != Code::kConnectionRefused) return;
    const std::string& address = leg.trace.flow().address();
    const Catalog::Node* const entry = directory_.node_at(address);
    if (destination_.port != 0 && entry != nullptr) {
      Destination published = destination_;
      static_cast<Reference&>(published) = {.name = address, .address = *Ip::parse(address)};
      const Result<Report> beyond =
          walk_from_outside(directory_, published_client(leg, *entry), published);
      if (!beyond || !beyond->has_cause()) return;
      out_.clear_cause();
      append_report(out_, *beyond);
    } else if (!destination_.address) {
      std::optional<Hop> elsewhere = known_elsewhere(directory_, from_, destination_.name);
      if (!elsewhere) return;
      elsewhere->mutable_finding()->add_evidence("The name resolves to " + address + " instead.");
      out_.clear_cause();
      add_hop(out_, std::move(*elsewhere));
    }
  }

  const Directory& directory_;
  const Located& source_;
  const Party from_;
  const Destination& destination_;
  std::string vip_;
  std::vector<std::string> addresses_;  // those that are examined
  size_t total_ = 0;                    // including the others
  Report out_;
};

}  // namespace

Result<Report> walk_from_workload(const Directory& directory, const Located& source,
                                  const Destination& destination) {
  return Walk(directory, source, destination).run();
}

}  // namespace shoal::diagnose::why
