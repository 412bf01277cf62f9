#include "diagnose/verdict/trace/policy_verdict.h"

#include <algorithm>

#include "diagnose/verdict/flows/flow_book.h"
#include "diagnose/verdict/trace/subject.h"

namespace shoal::diagnose {
namespace {

using policy::AddressRule;
using policy::PeerRule;

constexpr char kPolicyHop[] = "policy";
// A longer list is not printed.
constexpr size_t kMaxPrintedRules = 2000;

std::string party_text(const PolicyParty& party) {
  return (party.service.empty() ? "container " : "service ") + party.name;
}

// A ping has no port.
std::optional<policy::Ports> rule_ports(policy::Target target) {
  if (target.port == 0) return std::nullopt;
  return policy::Ports{{target.port, target.port}, static_cast<PortProtocol>(target.protocol)};
}

std::string target_text(policy::Target target) {
  if (target.port == 0) return "pings";
  return port_text(target.port, target.protocol == static_cast<uint8_t>(PortProtocol::kUdp));
}

Prefix single_address(const Ip& address) { return {address, static_cast<uint8_t>(address.bits())}; }

// One label's verdict on one connection.
template <typename Rule>
struct Ruling {
  const PolicyParty& owner;
  const char* label;
  const std::vector<Rule>& rules;
  bool audit;
  std::string connection;  // such as "80/tcp from service blog"

  // `addition` is the rule that would allow the connection, if one can be written.
  Hop hop(const Rule* allowing, const std::optional<Rule>& addition) const {
    const std::string subject = label + (" of " + party_text(owner));
    if (allowing != nullptr) {
      return diagnose::passed_hop(
          kPolicyHop, subject + " allows " + connection + " by " + policy::to_string(*allowing));
    }
    if (audit) {
      return diagnose::passed_hop(
          kPolicyHop, subject + " would deny " + connection + ", but the policy is in audit mode");
    }
    const std::string current = policy::to_string(rules);
    diagnose::FindingText text{
        .summary = "the label " + subject + " does not allow " + connection,
        .remedy = addition ? remedy(*addition)
                           : "no rule can name that client; give its service a name that differs "
                             "from those in the stack, or connect from an endpoint of the cluster",
        .evidence = {current.size() > kMaxPrintedRules
                         ? "none of its " + std::to_string(rules.size()) + " rules matches"
                         : "the label is \"" + current + "\""}};
    if (addition && !addition->ports) {
      text.evidence.emplace_back(
          "the rule in the remedy opens all ports; add :PORT to the destination to get a rule for "
          "one port");
    }
    return diagnose::failed_hop(
        kPolicyHop, about_service(diagnose::error_finding(Code::kPolicyDenied, std::move(text)),
                                  owner.service.empty() ? "" : owner.name,
                                  addition ? compose_change(*addition) : "",
                                  "If the connection should be allowed, "));
  }

  std::string compose_change(const Rule& addition) const {
    const std::string rule = policy::to_string(addition);
    if (rules.empty()) return "set the label `" + (label + ("` to `" + rule + "`"));
    return "append `," + rule + "` to the label `" + label + "`";
  }

  std::string remedy(const Rule& addition) const {
    std::vector<Rule> extended = rules;
    extended.push_back(addition);
    const std::string value = policy::to_string(extended);
    const std::string start = "if the connection should be allowed, ";
    if (value.size() > kMaxPrintedRules) {
      return start + "add the rule `" + policy::to_string(addition) + "` to the label " + label;
    }
    const std::string assignment = shell_word(label + ("=" + value));
    if (owner.service.empty()) {
      return start + "recreate the container with `--label " + assignment + "`";
    }
    return start + "run `shoal service update --label-add " + assignment + " " +
           shell_word(owner.name) + "`" +
           (owner.stack.empty() ? "" : ", and make the same change in the stack file");
  }
};

}  // namespace

const PeerRule* find_inbound_rule(std::span<const PeerRule> rules,
                                  const policy::ServiceIndex& services,
                                  const manager::ServiceId& owner, const policy::Peer& client,
                                  policy::Target target) {
  if (target.protocol != flows::kIcmp && target.protocol != flows::kIcmpV6) {
    return policy::find_rule(rules, services, owner, client, target);
  }
  const auto found = std::ranges::find_if(rules, [&](const PeerRule& rule) {
    const std::array any_port = {PeerRule{rule.kind, rule.name}};
    return policy::find_rule(any_port, services, owner, client, target) != nullptr;
  });
  return found == rules.end() ? nullptr : &*found;
}

Hop judge_confined_task(const std::string& task, const Ip& destination) {
  diagnose::FindingText text{
      .summary = quote_input(task) + " cannot reach " + destination.str() +
                 ", because it is only on internal networks",
      .remedy =
          "give its service a network that was created without --internal, or list the "
          "destination in the service's label shoal.allow.out"};
  return diagnose::failed_hop(kPolicyHop, diagnose::make_finding(Code::kNoRoute, std::move(text)));
}

Hop judge_inbound_policy(const PolicyParty& owner, const policy::Policy& policy,
                         const policy::ServiceIndex& services,
                         const std::optional<PolicyParty>& client, policy::Target target) {
  const std::vector<PeerRule> rules = policy.in.value_or(std::vector<PeerRule>());
  const Ruling<PeerRule> ruling{
      owner, policy::kInLabel, rules, policy.audit,
      target_text(target) + " from " + (client ? party_text(*client) : "an unknown endpoint")};
  if (!client) return ruling.hop(nullptr, std::nullopt);
  std::optional<PeerRule> addition = client->service.empty()
                                         ? PeerRule{policy::PeerKind::kContainer, client->name}
                                         : services.rule_for(client->service, owner.service);
  if (addition) addition->ports = rule_ports(target);
  return ruling.hop(
      find_inbound_rule(rules, services, owner.service, {client->service, client->name}, target),
      addition);
}

Hop judge_outbound_policy(const PolicyParty& owner, const policy::Policy& policy,
                          const Ip& destination, policy::Target target,
                          std::span<const Ip> node_addresses) {
  const std::vector<AddressRule> rules = policy.out.value_or(std::vector<AddressRule>());
  const Ruling<AddressRule> ruling{owner, policy::kOutLabel, rules, policy.audit,
                                   target_text(target) + " to " + destination.str()};
  return ruling.hop(policy::find_rule(rules, destination, target, node_addresses),
                    AddressRule{single_address(destination), rule_ports(target)});
}

Hop judge_published_policy(const PolicyParty& owner, const policy::Policy& policy,
                           const std::optional<Ip>& client, policy::Target target) {
  const std::vector<AddressRule> rules = policy.published.value_or(std::vector<AddressRule>());
  const Ruling<AddressRule> ruling{
      owner, policy::kPublishedLabel, rules, policy.audit,
      target_text(target) + " from " + (client ? client->str() : "any client")};
  if (client) {
    return ruling.hop(policy::find_rule(rules, *client, target),
                      AddressRule{single_address(*client), rule_ports(target)});
  }
  const auto on_port = std::ranges::find_if(
      rules, [&](const AddressRule& rule) { return policy::matches_ports(rule.ports, target); });
  if (on_port == rules.end()) return ruling.hop(nullptr, AddressRule{Prefix(), rule_ports(target)});
  const auto for_all = std::ranges::find_if(rules, [&](const AddressRule& rule) {
    return rule.prefix && rule.prefix->length == 0 && policy::matches_ports(rule.ports, target);
  });
  if (for_all != rules.end()) return ruling.hop(&*for_all, std::nullopt);
  return diagnose::skipped_hop(kPolicyHop, policy::kPublishedLabel + (" of " + party_text(owner)) +
                                               " lists only some clients, such as " +
                                               policy::to_string(*on_port) +
                                               "; give the client's address as the source");
}

}  // namespace shoal::diagnose
