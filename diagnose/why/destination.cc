#include "diagnose/why/destination.h"

#include <algorithm>
#include <functional>

#include "base/codec/text.h"
#include "diagnose/why/targets.h"
#include "model/container/project.h"

namespace shoal::diagnose::why {
namespace {

// A shorter name such as "db" is not meant as the beginning of an ID.
constexpr size_t kMinIdPrefix = 4;

struct Candidate {
  Party party;
  const Catalog::Service* service = nullptr;
  std::optional<Located> located;
  bool in_dns = false;  // The resolver should know the name on a shared network.
};

// DNS also knows NAME.NETWORK.
bool is_dns_name(const Directory& directory, const std::string& asked, const std::string& name,
                 const std::string& network_id) {
  if (equal_ignoring_case(asked, name)) return true;
  const Catalog::Network* const network = directory.network(network_id);
  return network != nullptr && equal_ignoring_case(asked, name + "." + network->name());
}

// Finds services by name or alias, and endpoints by alias, as the resolver does.
std::vector<Candidate> by_dns_name(const Directory& directory, std::string asked) {
  if (asked.ends_with('.')) asked.pop_back();
  const std::string service_name = asked.starts_with("tasks.") ? asked.substr(6) : asked;
  std::vector<Candidate> out;
  for (const Catalog::Service& service : directory.catalog().services()) {
    bool matches = equal_ignoring_case(service_name, service.name());
    for (const Catalog::ServiceNetwork& network : service.networks()) {
      const auto named = [&](const std::string& each) {
        return is_dns_name(directory, service_name, each, network.id());
      };
      matches = matches || named(service.name()) || std::ranges::any_of(network.aliases(), named);
    }
    if (matches) out.push_back({party_of(directory, service), &service, std::nullopt, true});
  }
  for (const common::Endpoint& endpoint : directory.endpoints()) {
    const auto named = [&](const std::string& each) {
      return is_dns_name(directory, asked, each, endpoint.network_id());
    };
    if (!endpoint.service_id().empty() || out.size() >= kMaxBackends ||
        (!named(endpoint.spec().name()) &&
         std::ranges::none_of(endpoint.spec().aliases(), named))) {
      continue;
    }
    Located located = from_endpoint(directory, endpoint);
    out.push_back({party_of(directory, located), nullptr, std::move(located), true});
  }
  return out;
}

class Resolver {
 public:
  Resolver(const Directory& directory, const Located& source, const Destination& destination)
      : directory_(directory),
        source_(source),
        from_(party_of(directory, source)),
        project_(project_of_party(from_)),
        destination_(destination) {}

  Result<Resolution> run() {
    if (destination_.address) return Resolution{{}, {destination_.name}};
    if (destination_.is_plain_name()) {
      agent::TraceSourceRequest request;
      request.set_handle(source_.workload.handle());
      request.set_name(destination_.name);
      dns_ = SHOAL_TRY(
                 directory_.ask(source_.node_id, rpc::kTraceSource, request, kSourceTimeout).get())
                 .name();
      if (!dns_.addresses().empty()) {
        add_hop(out_.report, dns_.hop());
        out_.by_hosts_file = dns_.answered_by() == "/etc/hosts";
        use({dns_.addresses().begin(), dns_.addresses().end()});
        return std::move(out_);
      }
      if (!dns_.hop().has_finding()) {
        const Finding slow = unexplained("The lookup of " + destination_.name + " does not finish.",
                                         {dns_.hop().detail()}, {from_.node});
        *dns_.mutable_hop() = at_node(failed_hop("dns", slow), from_.node);
      }
    }
    const std::vector<Candidate> candidates = SHOAL_TRY(find_candidates());
    if (candidates.empty()) {
      SHOAL_TRY(explain_unknown());
    } else {
      // The best candidate is the one that is closest to being reachable.
      follow(*std::ranges::max_element(candidates, {}, [&](const Candidate& each) {
        return std::tuple(shared_network(from_, each.party) != nullptr, !is_stopped(each),
                          project_of_party(each.party) == project_);
      }));
    }
    return std::move(out_);
  }

 private:
  static bool is_stopped(const Candidate& candidate) {
    return candidate.located && candidate.located->unexamined.empty() && !candidate.located->runs();
  }
  void fail(Hop hop) {
    if (hop.node().empty()) hop.set_node(from_.node);
    add_hop(out_.report, std::move(hop));
  }

  // Programs use IPv4 if a name has both families, or fall back to it.
  void use(std::vector<std::string> addresses) {
    const auto is_v6 = [](const std::string& each) { return each.find(':') != std::string::npos; };
    const auto v6 = std::ranges::find_if(addresses, is_v6);
    if (v6 != addresses.end() && !std::ranges::all_of(addresses, is_v6)) {
      const std::string flow = flow_text(make_flow(*v6, destination_.port, destination_.udp));
      add_hop(out_.report,
              at_node(skipped_hop("ipv6", "to examine it, give " + flow + " as the destination"),
                      from_.node));
      std::erase_if(addresses, is_v6);
    }
    out_.addresses = std::move(addresses);
  }

  // The resolver hides all other matches if the source's own project has the name.
  bool is_own_service(const Candidate& candidate) const {
    if (project_.empty() || candidate.service == nullptr) return false;
    return shared_network(from_, candidate.party) != nullptr &&
           std::ranges::any_of(candidate.service->networks(), [this](const auto& network) {
             return tagged_project(network.aliases()) == project_;
           });
  }

  Result<std::vector<Candidate>> find_candidates() const {
    std::vector<Candidate> out;
    const bool plain = destination_.is_plain_name();
    if (plain) out = by_dns_name(directory_, destination_.name);
    const auto is_own = [this](const Candidate& each) { return is_own_service(each); };
    if (std::ranges::any_of(out, is_own)) std::erase_if(out, std::not_fn(is_own));
    const Catalog::Service* const service = directory_.service(destination_.name);
    if (out.empty() && service != nullptr && destination_.node.empty() &&
        destination_.allows(Reference::Kind::kService)) {
      out.push_back({party_of(directory_, *service), service});
    }
    if (std::ranges::any_of(out, [](const Candidate& each) { return each.service != nullptr; })) {
      return out;
    }
    // An endpoint's record lacks the workload's state and its local networks, so its node is asked.
    Reference reference = destination_;
    if (!out.empty()) {
      const auto shared = std::ranges::find_if(
          out, [&](const Candidate& each) { return shared_network(from_, each.party) != nullptr; });
      const Located known =
          (shared != out.end() ? *shared : out.front()).located.value_or(Located());
      reference.name = known.workload.name();
      reference.node = known.node_id;
    }
    std::vector<Located> found = SHOAL_TRY(find_workloads(directory_, reference, source_.node_id));
    std::erase_if(found, [&](const Located& each) {
      return each.by_prefix && destination_.name.size() < kMinIdPrefix;
    });
    if (found.size() > 1 && (!plain || found.front().by_prefix)) {
      return ambiguity(directory_, destination_.name, found, {});
    }
    const bool in_dns = !out.empty();
    if (!found.empty()) out.clear();
    for (Located& each : found) {
      const bool named =
          plain && std::ranges::any_of(each.workload.endpoints(), [&](const auto& one) {
            return one.name() == destination_.name;
          });
      out.push_back({party_of(directory_, each), nullptr, std::move(each), in_dns || named});
    }
    return out;
  }

  void follow(const Candidate& to) {
    if (to.located && is_stopped(to))
      return fail(not_running(directory_, *to.located, "destination"));
    const Membership* const network = shared_network(from_, to.party);
    if (network == nullptr) {
      const std::string down = to.located ? directory_.down_evidence(to.located->node_id) : "";
      // The networks of a workload that is known only by its ID are unknown too.
      if (!down.empty() && to.party.networks.empty()) {
        return fail(node_down(to.party.node, to.party.label, down));
      }
      return fail(no_shared_network(from_, to.party, destination_.name));
    }
    if (to.service != nullptr && to.service->backends().empty()) {
      return fail(no_healthy_task(directory_, *to.service));
    }
    if (to.in_dns) {
      add_hop(out_.report,
              at_node(passed_hop("network", "both are on " + network->name), from_.node));
      return explain_missing_record(to, *network);
    }
    add_hop(out_.report, at_node(skipped_hop("dns",
                                             "the destination is not a DNS name, so its "
                                             "address on " +
                                                 network->name + " is used"),
                                 from_.node));
    use(network->addresses.empty() && to.service != nullptr ? task_addresses(*to.service, *network)
                                                            : network->addresses);
  }

  std::vector<std::string> task_addresses(const Catalog::Service& service,
                                          const Membership& network) const {
    std::vector<std::string> out;
    const auto ours = std::ranges::find(from_.networks, network.id, &Membership::id);
    if (ours == from_.networks.end()) return out;
    for (const Catalog::Backend& backend : service.backends()) {
      std::ranges::copy_if(backend.addresses(), std::back_inserter(out),
                           [&](const auto& address) { return is_within(ours->subnets, address); });
    }
    return out;
  }

  void explain_missing_record(const Candidate& to, const Membership& network) {
    const std::string& name = destination_.name;
    FindingText text{
        .summary = "The name " + name + " does not resolve in " + from_.label + ", although " +
                   to.party.label + " is on the same network.",
        .remedy = "Check that its resolv.conf names 127.0.0.11, and that the alias is set on " +
                  network.name + ". Then run `shoal doctor` on a manager.",
        .evidence = {dns_.hop().detail()},
        .nodes = {from_.node}};
    const bool remote = to.located && to.located->node_id != source_.node_id;
    if (network.driver != "overlay" && (remote || network.name == "bridge")) {
      text.summary = "The name " + name + " does not resolve, because " +
                     (remote ? "only overlay networks share names between hosts."
                             : "the default bridge network has no DNS.");
      text.remedy = "Connect to " + list_text(network.addresses) + ", or connect both to " +
                    (remote ? "an overlay network." : "a network from `shoal network create`.");
    } else if (dns_.outcome() == agent::NameTrace::FAILED) {
      return fail(dns_.hop());
    } else if (remote && to.located) {
      const std::string down = directory_.down_evidence(to.located->node_id);
      if (!down.empty()) return fail(node_down(to.party.node, to.party.label, down));
      if (to.located->node_silent) {
        return fail(node_down(to.party.node, to.party.label, to.located->unexamined));
      }
      if (auto fault = find_gossip_fault(directory_, source_.node_id, to.located->node_id)) {
        fault->add_evidence("Gossip carries DNS records, and " + from_.node + " has none for " +
                            name + ".");
        add_hop(out_.report, at_node(failed_hop("gossip", *fault), from_.node));
        return fail(dns_.hop());
      }
    }
    const bool reserved = !project_.empty() && dns_.outcome() == agent::NameTrace::NODATA &&
                          network.name != "bridge" && !is_own_service(to);
    if (reserved) {
      text.summary = "The name " + name + " belongs to a member of project " + project_ +
                     " that is not running or was removed, so it does not resolve to " +
                     to.party.label + ".";
      text.remedy = "Start or deploy that member again, or use the other one's full name.";
    }
    fail(failed_hop("dns", make_finding(Code::kUnknownName, std::move(text))));
  }

  Status explain_unknown() {
    const std::string& name = destination_.name;
    const Result<std::string> node = directory_.find_node(name);
    const Catalog::Node* const known = node ? directory_.node(*node) : nullptr;
    if (destination_.kind == Reference::Kind::kNode) {
      if (!node) return node.error();
      if (known == nullptr)
        return invalid_argument("give an address of this host instead of " + name);
      out_.addresses = {known->address()};
      return ok_status();
    }
    // A name without a dot is almost always meant to be a workload's, whatever the upstreams do.
    const bool external = name.find('.') != std::string::npos && !name.starts_with("tasks.");
    const bool similar = !near_names(directory_, name).empty();
    if (destination_.is_plain_name() &&
        (dns_.outcome() == agent::NameTrace::FAILED || (external && !similar))) {
      fail(dns_.hop());
      return ok_status();
    }
    const auto& lookups = dns_.hop().finding().evidence();
    std::vector<std::string> evidence(lookups.begin(), lookups.end());
    if (evidence.empty()) evidence.emplace_back("No name and no ID matches.");
    Hop hop = unknown_name(directory_, name, std::move(evidence));
    if (known != nullptr) {
      hop.mutable_finding()->set_remedy("Shoal's DNS has no names of nodes. To reach the node " +
                                        name + ", connect to " + known->address() + ".");
    }
    fail(std::move(hop));
    return ok_status();
  }

  const Directory& directory_;
  const Located& source_;
  const Party from_;
  const std::string project_;
  const Destination& destination_;
  agent::NameTrace dns_;
  Resolution out_;
};

}  // namespace

Result<Resolution> resolve_destination(const Directory& directory, const Located& source,
                                       const Destination& destination) {
  return Resolver(directory, source, destination).run();
}

std::vector<std::string> names_behind(const Directory& directory, const Party& source,
                                      const std::string& name) {
  std::vector<std::string> out{name};
  if (const Catalog::Service* const service = directory.service_with_vip(name))
    out.push_back(service->name());
  for (const Candidate& each : by_dns_name(directory, name)) {
    if (shared_network(source, each.party) != nullptr) out.push_back(each.party.name);
  }
  return out;
}

std::string hidden_by_hosts_entry(const Directory& directory, const Party& source,
                                  const std::string& name, const std::string& address) {
  const auto has_it = [&address](const auto& owner) {
    return std::ranges::count(owner.addresses, address) != 0;
  };
  // Every hosts file has the workload's own hostname.
  if (std::ranges::any_of(source.networks, has_it)) return "";
  std::string hidden;
  for (const Candidate& each : by_dns_name(directory, name)) {
    if (std::ranges::any_of(each.party.networks, has_it)) return "";
    if (shared_network(source, each.party) != nullptr) hidden = each.party.label;
  }
  return hidden;
}

std::optional<Hop> known_elsewhere(const Directory& directory, const Party& source,
                                   const std::string& name_or_address) {
  std::vector<Party> parties;
  for (Candidate& each : by_dns_name(directory, name_or_address)) {
    if (!each.party.networks.empty()) parties.push_back(std::move(each.party));
  }
  if (const Catalog::Service* const service = directory.service_with_vip(name_or_address)) {
    parties.push_back(party_of(directory, *service));
  }
  for (const common::Endpoint& endpoint : directory.endpoints()) {
    if (endpoint.node_id().empty() || directory.network(endpoint.network_id()) == nullptr) continue;
    if (has_address(endpoint, name_or_address)) {
      parties.push_back(party_of(directory, from_endpoint(directory, endpoint)));
    }
  }
  for (const Party& party : parties) {
    if (shared_network(source, only_at(party, name_or_address)) != nullptr) return std::nullopt;
  }
  if (parties.empty()) return std::nullopt;
  return unreachable_address(source, parties.front(), name_or_address);
}

}  // namespace shoal::diagnose::why
