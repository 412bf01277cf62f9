#include "manager/orchestrator/network_labels.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/node_conditions.h"
#include "model/policy/match.h"
#include "model/policy/networks.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

constexpr size_t kMaxNamesInWarning = 3;

std::string service_subject(const Service& service) {
  return "service \"" + service.spec.name + "\"";
}

bool has_address(const NodeAddresses& own, const Ip& address) {
  return own.data_path == address || (own.control && own.control->ip == address) ||
         (own.gossip && own.gossip->ip == address);
}

// The leader knows only the nodes' routes, so a static route to the subnet hides the warning.
bool may_hold_floating_ip(const Node& node, const Ip& address) {
  const auto contains = [&address](const Prefix& route) { return route.contains(address); };
  return node.spec.availability == Availability::kActive && !is_shutting_down(node) &&
         (node.status.state != NodeState::kDown || is_cut_off(node)) &&
         std::ranges::any_of(node.description.host_routes, contains);
}

// A client that `in` denies can still use a published port, where it has its node's address.
void warn_of_open_ports(const Service& service, const PolicyText& policy,
                        std::vector<HealthWarning>& out) {
  if (!policy.in || policy.published || service.ports.empty()) return;
  out.push_back({Code::kPolicyPublishedOpen,
                 service_subject(service) +
                     " has shoal.allow.in, but any client, including a denied container, reaches "
                     "its published port " +
                     std::to_string(service.ports.front().published),
                 "list the clients' subnets in the label shoal.allow.published; for a public "
                 "service, that is \"0.0.0.0/0, [::/0]\""});
}

// Such a rule usually has the target port by mistake.
void warn_of_unpublished_ports(const Service& service, const PolicyText& text,
                               std::vector<HealthWarning>& out) {
  if (!text.published || std::ranges::count(service.ports, 0, &ServicePort::published) != 0) return;
  std::set<std::pair<Protocol, uint16_t>> published;
  for (const ServicePort& port : service.ports) published.emplace(port.protocol, port.published);
  const auto rules = policy::parse_published_rules(*text.published);
  for (const policy::AddressRule& rule : *rules) {
    if (!rule.ports) continue;
    const auto& [range, protocol] = *rule.ports;
    const auto next = published.lower_bound({protocol, range.first});
    if (next != published.end() && *next <= std::pair(protocol, range.last)) continue;
    out.push_back({Code::kPolicyRuleUnmatched,
                   service_subject(service) + ": rule \"" + policy::to_string(rule) +
                       "\" of shoal.allow.published matches no published port",
                   "write the published port, not the target port"});
    return;
  }
}

}  // namespace

std::vector<LabelProblem> find_policy_problems(const Store& store, const ServiceSpec& spec,
                                               const PolicyText& policy,
                                               const ContainerSummary& container) {
  std::vector<LabelProblem> out;
  if (policy.empty()) return out;
  const auto add = [&out](std::optional<LabelProblem> problem) {
    if (problem) out.push_back(*std::move(problem));
  };
  add(policy::network_mode_problem(policy, container.network_mode));
  for (const NetworkUse& use : spec.task.networks) {
    const Network* network = store.network(use.network);
    if (network != nullptr) add(policy::network_problem(policy, network->spec));
  }
  const bool on_ingress =
      std::ranges::count(spec.ports, PublishMode::kIngress, &ServicePort::mode) != 0;
  if (on_ingress && store.ingress() != nullptr) {
    add(policy::network_problem(policy, store.ingress()->spec));
  }
  // A task without any other network is on its node's default bridge.
  if (!on_ingress && spec.task.networks.empty() && container.network_mode.empty()) {
    add(policy::network_problem(policy, {.name = "bridge", .driver = "bridge"}));
  }
  return out;
}

std::optional<LabelProblem> floating_problem(const Store& store, const Ip& address) {
  const auto problem = [&address](const std::string& why) {
    return LabelProblem{"address " + address.str() + " of label shoal.floating " + why,
                        "choose an unused address on the nodes' LAN"};
  };
  const auto contains = [&address](const Prefix& subnet) { return subnet.contains(address); };
  for (const Node* node : store.nodes()) {
    if (has_address(node->addresses, address)) {
      return problem("belongs to node " + store.node_name(node->id));
    }
  }
  for (const Network* network : store.networks()) {
    if (std::ranges::any_of(network->subnets, contains, &Subnet::prefix)) {
      return problem("is inside network " + quote_input(network->spec.name));
    }
  }
  return std::nullopt;
}

std::vector<HealthWarning> network_label_warnings(const Store& store, const Service& service,
                                                  const ContainerSummary& container) {
  std::vector<HealthWarning> out;
  const ServiceLabels labels = parse_service_labels(service.spec);
  const std::string subject = service_subject(service) + ": ";
  for (const LabelProblem& problem :
       find_policy_problems(store, service.spec, labels.policy, container)) {
    out.push_back({Code::kPolicyNotEnforced, subject + problem.cause, problem.remedy});
  }
  for (const Ip& address : labels.floating) {
    if (const auto problem = floating_problem(store, address)) {
      out.push_back({Code::kServiceLabelIgnored, subject + problem->cause, problem->remedy});
    } else if (std::ranges::none_of(store.nodes(), [&address](const Node* node) {
                 return may_hold_floating_ip(*node, address);
               })) {
      out.push_back({Code::kFloatingIpNoNode,
                     subject + "no node can take the floating IP " + address.str() +
                         ", because no live, active node is on its subnet",
                     "set shoal.floating to an address on the nodes' LAN, or make a node on that "
                     "subnet available"});
    }
  }
  warn_of_open_ports(service, labels.policy, out);
  warn_of_unpublished_ports(service, labels.policy, out);
  return out;
}

void UnknownPolicyNames::load(const Store& store) {
  owners_.clear();
  for (const Service* service : store.services()) note(*service, false);
  for (const Endpoint* endpoint : store.endpoints()) note(*endpoint, false);
  refresh(store);
}

bool UnknownPolicyNames::applied(const Store& store, const std::vector<Change>& changes) {
  bool changed = false;
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      // The progress of an update changes no name or rule.
      if (!change.removed && service->version != service->spec_version) continue;
      changed = note(*service, change.removed) || changed;
    } else if (const auto* endpoint = std::get_if<Endpoint>(&change.object)) {
      changed = note(*endpoint, change.removed) || changed;
    }
  }
  if (changed) refresh(store);
  return changed;
}

bool UnknownPolicyNames::note(const Service& service, bool removed) {
  const bool had_rules = owners_.erase(service.id.str()) != 0;
  const auto label = service.spec.labels.find(policy::kInLabel);
  if (!removed && label != service.spec.labels.end()) {
    owners_[service.id.str()] = {service_subject(service), service.id, label->second};
  }
  return had_rules || !owners_.empty();
}

bool UnknownPolicyNames::note(const Endpoint& endpoint, bool removed) {
  if (!endpoint.spec.policy.in) return false;
  owners_[endpoint.id.str()] = {
      "container \"" + endpoint.spec.name + "\"", {}, *endpoint.spec.policy.in};
  if (removed) owners_.erase(endpoint.id.str());
  return true;
}

void UnknownPolicyNames::refresh(const Store& store) {
  warnings_.clear();
  if (owners_.empty()) return;
  policy::ServiceIndex services;
  for (const Service* service : store.services()) {
    services.add(service->id, service->spec.name, policy::stack_of(service->spec.labels));
  }
  std::set<std::string> causes;  // A container has an endpoint on each of its networks.
  for (const auto& [id, owner] : owners_) {
    const auto rules = policy::parse_in_rules(owner.rules);
    if (!rules) continue;
    std::set<std::string_view> seen;
    std::vector<std::string> unknown;
    for (const policy::PeerRule& rule : *rules) {
      if (rule.kind != policy::PeerKind::kService || !seen.insert(rule.name).second) continue;
      if (services.match(rule, owner.service).empty()) unknown.push_back(quote_input(rule.name));
      if (unknown.size() > kMaxNamesInWarning) break;
    }
    if (unknown.empty()) continue;
    causes.insert(format("{}: no service matches {}{} in shoal.allow.in", owner.subject,
                         join(unknown | std::views::take(kMaxNamesInWarning), ", "),
                         unknown.size() > kMaxNamesInWarning ? " and others" : ""));
  }
  for (const std::string& cause : causes) {
    warnings_.push_back({Code::kPolicyRuleUnmatched, cause,
                         "correct or remove the name; write STACK_SERVICE for a service of another "
                         "stack, and container:NAME for a standalone container"});
  }
}

}  // namespace shoal::manager
