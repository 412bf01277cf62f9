// Finds the nodes at which an outside client would enter, given a node, an address, a service or a
// container as the destination.
#include <set>

#include "diagnose/why/application.h"
#include "diagnose/why/entry.h"
#include "diagnose/why/party.h"
#include "diagnose/why/walk.h"
#include "diagnose/why/waves.h"
#include "model/port.h"
#include "model/quote.h"

namespace shoal::diagnose::why {
namespace {

// A published port of the destination.
struct Publication {
  std::string node_id;
  bool everywhere = false;  // The routing mesh has it on all nodes.
  PortRange host;
  PortRange target;
  bool udp = false;

  std::string str() const { return host.str() + ":" + target.str() + (udp ? "/udp" : "/tcp"); }
};

PortRange single_port(uint32_t port) {
  return {static_cast<uint16_t>(port), static_cast<uint16_t>(port)};
}

class OutsideWalk {
 public:
  OutsideWalk(const Directory& directory, const std::optional<Ip>& client,
              const Destination& destination)
      : directory_(directory), client_(client), destination_(destination) {}

  Result<Report> run() const {
    using Kind = Reference::Kind;
    const std::string& name = destination_.name;
    if (destination_.address) return to_address(*destination_.address);
    if (destination_.is_plain_name() && name == "localhost") return to_address(Ip::v4(0x7f000001));
    const Catalog::Service* const service =
        destination_.allows(Kind::kService) ? directory_.service(name) : nullptr;
    if (destination_.allows(Kind::kNode) && destination_.node.empty()) {
      const Result<std::string> node = directory_.find_node(name);
      if (node && service != nullptr) {
        return ambiguity(directory_, name, {}, {shell_word("node/" + name), "service/" + name});
      }
      if (node) return to_node(*node, address_of(*node));
      if (node.error().code != ErrorClass::kNotFound) return node.error();
    }
    if (service != nullptr) return to_service(*service);
    const auto found = SHOAL_TRY(find_workloads(directory_, destination_, directory_.self()));
    if (found.size() > 1) return ambiguity(directory_, name, found, {});
    if (!found.empty()) return to_workload(found.front());
    Hop unknown = unknown_name(directory_, name, {"No node has that name either."});
    unknown.set_name("destination");
    return ending_with(std::move(unknown));
  }

 private:
  static Report ending_with(Hop hop) {
    Report out;
    add_hop(out, std::move(hop));
    return out;
  }
  uint32_t tcp_port() const { return destination_.udp ? 0 : destination_.port; }

  std::string address_of(const std::string& node_id) const {
    const Catalog::Node* const node = directory_.node(node_id);
    return node != nullptr ? node->address() : "";
  }
  Error needs_port(const std::string& hint) const {
    return invalid_argument("a path from outside needs a port after " +
                            quote_input(destination_.name) + ": " + hint);
  }

  Result<Report> to_node(const std::string& node_id, const std::string& address) const {
    if (destination_.port == 0) return needs_port("add a published port, such as :8080");
    return walk_entry(directory_, client_,
                      {node_id, make_flow(address, destination_.port, destination_.udp)});
  }

  Result<Report> to_address(const Ip& ip) const {
    const std::string address = ip.str();
    if (const Catalog::Node* const node = directory_.node_at(address)) {
      return to_node(node->id(), address);
    }
    if (ip.is_loopback()) return to_node(directory_.self(), address);
    Report out;
    const auto floats = [&](const auto& each) {
      return std::ranges::count(each.floating_ips(), address) != 0;
    };
    if (std::ranges::any_of(directory_.catalog().services(), floats)) {
      probe_floating_ips(directory_, {address}, tcp_port(), out);
      if (out.has_cause()) return out;
    }
    agent::TracePublishedPortRequest request;
    request.set_address(address);
    request.set_port(std::max<uint16_t>(destination_.port, 1));
    const std::vector<std::string> nodes = directory_.examinable_nodes();
    std::vector<api::Pending<agent::TracePublishedPortResponse>> answers;
    answers.reserve(nodes.size());
    for (const std::string& node : nodes) {
      answers.push_back(directory_.ask(node, rpc::kTracePublishedPort, request, kReadTimeout));
    }
    for (size_t i = 0; i < nodes.size(); ++i) {
      const auto answer = answers[i].get();
      if (!answer || !answer->address_is_local()) continue;
      const Report beyond = SHOAL_TRY(to_node(nodes[i], address));
      append_report(out, beyond);
      out.set_destination(beyond.destination());
      return out;
    }
    return to_inner_address(address);
  }

  Result<Report> to_inner_address(const std::string& address) const {
    std::string owner;
    if (const Catalog::Service* const service = directory_.service_with_vip(address)) {
      owner = "service " + service->name();
    }
    for (const common::Endpoint& endpoint : directory_.endpoints()) {
      if (owner.empty() && has_address(endpoint, address)) owner = endpoint.spec().name();
    }
    if (!owner.empty()) {
      return invalid_argument(address + " belongs to " + owner + ", and from outside only " +
                              "published ports can be examined: give its name or a node instead");
    }
    FindingText text{.summary = "No node has the address " + address + ".",
                     .remedy =
                         "Give a node's name or one of its own addresses. Shoal cannot examine "
                         "a load balancer or NAT in front of the nodes.",
                     .evidence = {"No examined node has an interface with that address."}};
    if (!directory_.limitation().empty()) {
      text.evidence.push_back(capitalized(directory_.limitation()) + ".");
    }
    return ending_with(
        failed_hop("destination", make_finding(Code::kUnknownName, std::move(text))));
  }

  static void add_mesh_ports(const Catalog::Service& service, std::vector<Publication>& out) {
    for (const Catalog::Port& port : service.ports()) {
      if (port.protocol() == "sctp") continue;
      out.push_back({"", true, single_port(port.published()), single_port(port.target()),
                     port.protocol() == "udp"});
    }
  }
  static void add_host_ports(const Located& located, std::vector<Publication>& out) {
    for (const agent::WorkloadEndpoint& endpoint : located.workload.endpoints()) {
      for (const std::string& text : endpoint.ports()) {
        const Result<PortSpec> spec = parse_port_spec(text);
        if (!spec || spec->protocol == PortProtocol::kSctp) continue;
        const std::optional<PortRange>& host = spec->host;
        if (!host) continue;
        out.push_back(
            {located.node_id, false, *host, spec->port, spec->protocol == PortProtocol::kUdp});
      }
    }
  }

  Result<Report> to_service(const Catalog::Service& service) const {
    std::vector<Publication> ports;
    add_mesh_ports(service, ports);
    const bool in_mesh =
        std::ranges::any_of(ports, [&](const auto& each) { return is_asked(each); });
    if (!in_mesh) {
      // Only a task's node knows its host-mode ports, because it may have allocated them.
      std::vector<control::ListedTask> tasks = directory_.tasks_of(service);
      std::erase_if(tasks, [](const auto& each) { return !is_started(each); });
      tasks.resize(std::min(tasks.size(), kMaxBackends));
      if (tasks.empty() && ports.empty()) return ending_with(no_healthy_task(directory_, service));
      for (const Located& task : locate_tasks(directory_, tasks)) add_ports_of(task, ports);
    }
    if (!destination_.node.empty()) {
      const std::string node = SHOAL_TRY(directory_.find_node(destination_.node));
      std::erase_if(ports,
                    [&](const auto& each) { return !each.everywhere && each.node_id != node; });
      for (Publication& each : ports) each = {node, false, each.host, each.target, each.udp};
    }
    Report out = SHOAL_TRY(enter(party_of(directory_, service), ports));
    if (destination_.node.empty() && (in_mesh || destination_.port == 0)) {
      probe_floating_ips(directory_, {service.floating_ips().begin(), service.floating_ips().end()},
                         tcp_port(), out);
    }
    return out;
  }

  Result<Report> to_workload(const Located& located) const {
    if (located.unexamined.empty() && !located.runs()) {
      return ending_with(not_running(directory_, located, "destination"));
    }
    std::vector<Publication> ports;
    if (const Catalog::Service* const service = directory_.service(located.workload.service_id())) {
      add_mesh_ports(*service, ports);
    }
    add_ports_of(located, ports);
    return enter(party_of(directory_, located), ports);
  }

  // A workload on the host's network, or on a node that did not answer, may have any port.
  void add_ports_of(const Located& located, std::vector<Publication>& out) const {
    const bool any = !located.unexamined.empty() || located.workload.network_mode() == "host";
    const PortRange asked = single_port(destination_.port);
    if (any && asked.first != 0)
      out.push_back({located.node_id, false, asked, asked, destination_.udp});
    add_host_ports(located, out);
  }

  bool is_asked(const Publication& each) const {
    return each.udp == destination_.udp && each.host.first <= destination_.port &&
           destination_.port <= each.host.last;
  }

  Result<Report> enter(const Party& party, const std::vector<Publication>& ports) const {
    std::set<std::string> texts;
    for (const Publication& each : ports) texts.insert(each.str());
    if (destination_.port == 0 && texts.size() > 1) {
      return needs_port("it publishes " + list_text(texts));
    }
    std::vector<Entry> entries;
    std::vector<std::string> hostnames;
    std::set<std::string> seen;
    for (const Publication& each : ports) {
      if (destination_.port != 0 && !is_asked(each)) continue;
      const uint16_t port = destination_.port != 0 ? destination_.port : each.host.first;
      for (const std::string& node :
           each.everywhere ? directory_.examinable_nodes() : std::vector{each.node_id}) {
        if (!seen.insert(node).second) continue;
        entries.push_back({node, make_flow(address_of(node), port, each.udp)});
        hostnames.push_back(directory_.hostname(node));
      }
    }
    if (entries.empty()) return ending_with(unpublished(party, ports, texts));
    return walk_each_node("entry", hostnames,
                          [&](size_t i) { return walk_entry(directory_, client_, entries[i]); });
  }

  Hop unpublished(const Party& party, const std::vector<Publication>& ports,
                  const std::set<std::string>& texts) const {
    const uint16_t port = destination_.port;
    const std::string mapping = (port != 0 ? std::to_string(port) : "PORT") + ":TARGET_PORT" +
                                (destination_.udp ? "/udp" : "");
    FindingText text{.summary = capitalized(party.label) + " does not publish " +
                                (port != 0 ? port_text(port, destination_.udp) : "any port") + ".",
                     .remedy = party.managed ? "Run `shoal service update --publish-add " +
                                                   mapping + " " + shell_word(party.name) + "`."
                                             : "Recreate it with `-p " + mapping + "`.",
                     .evidence = {"Its published ports are: " + list_text(texts) + "."}};
    std::string change = "add `\"" + mapping + "\"` to `ports`";
    for (const Publication& each : ports) {
      if (each.udp != destination_.udp || each.target != single_port(port)) continue;
      change.clear();
      text.remedy = "Connect to port " + each.host.str() + ", which is forwarded to port " +
                    each.target.str() + ".";
    }
    Hop hop = at_node(not_published(std::move(text)), party.node);
    if (party.managed) *hop.mutable_finding() = about_service(hop.finding(), party.name, change);
    return hop;
  }

  const Directory& directory_;
  const std::optional<Ip>& client_;
  const Destination& destination_;
};

}  // namespace

Result<Report> walk_from_outside(const Directory& directory, const std::optional<Ip>& client,
                                 const Destination& destination) {
  return OutsideWalk(directory, client, destination).run();
}

}  // namespace shoal::diagnose::why
