#include "worker/kernel/rule_plan.h"

#include <algorithm>
#include <set>

#include "vxlan/filter/ingress_table.h"
#include "vxlan/model/model.h"

namespace shoal::worker {
namespace {

using vxlan::PolicyRule;
using RuleAction = PolicyRule::Action;

// Shoal precedes foreign rules from this priority on. Its own first rule then has at least priority
// 2. Below that, wg-quick's two rules would both get priority 0, and apply in the wrong order.
constexpr uint32_t kFirstPrecededPriority = 5;
constexpr size_t kMaxUplinks = 15;  // the values of kUplinkMask, without kNoUplink

bool is_foreign_rule(const PolicyRule& rule) {
  return !is_mesh_rule(rule) && !is_uplink_rule(rule);
}

bool is_foreign_lookup(const PolicyRule& rule) {
  return is_foreign_rule(rule) && rule.action == RuleAction::kLookup &&
         rule.priority < vxlan::kMainPriority && rule.target != vxlan::kLocalTable;
}

bool is_copyable(const PolicyRule& rule) {
  return is_foreign_lookup(rule) && !rule.inverted && !rule.has_other_selectors;
}

// The copy keeps its place among the foreign rules, but never precedes the rules for bridges.
PolicyRule copy_of(PolicyRule rule, const PolicyRules& present) {
  rule.priority = std::max(rule.priority, leading_priority(present, rule.family) + 2);
  rule.protocol = vxlan::kKernelProtocol;
  return rule;
}

// Returns copies, still without a mark, of the rules that route the host's own packets from there.
PolicyRules source_rules_of(const Ip& address, const PolicyRules& present) {
  PolicyRules out;
  for (const PolicyRule& rule : present) {
    if (!rule.from || !rule.from->contains(address) || !is_copyable(rule)) continue;
    if (rule.mask != 0 || !(rule.iif.empty() || rule.iif == "lo")) continue;
    PolicyRule& copy = out.emplace_back(copy_of(rule, present));
    copy.from.reset();
    copy.iif.clear();
  }
  return out;
}

// Addresses with the same rules share an uplink.
void add_source_rules(const PolicyRules& present, const std::set<Ip>& addresses, Family family,
                      UplinkPlan& plan) {
  std::map<PolicyRules, uint32_t> uplinks;
  for (const Ip& address : addresses) {
    if (address.family() != family) continue;
    const PolicyRules rules = source_rules_of(address, present);
    if (rules.empty()) continue;
    if (!uplinks.contains(rules)) {
      if (uplinks.size() == kMaxUplinks) {
        plan.warnings.push_back(
            {Code::kTooManySourceRoutes,
             "this host has more than " + std::to_string(kMaxUplinks) +
                 " different source routing rules, so replies from published ports at " +
                 address.str() + " ignore them",
             "give the rules of one uplink the same priority, or use one rule for its subnet"});
        return;
      }
      uint32_t bits = static_cast<uint32_t>(uplinks.size()) << 24;
      if (bits >= vxlan::kNoUplink) bits += 1U << 24;
      uplinks.emplace(rules, bits);
      for (PolicyRule rule : rules) {
        rule.mark = vxlan::kBridgeKind | bits;
        rule.mask = vxlan::kEitherKindMask | vxlan::kUplinkMask;
        plan.rules.push_back(std::move(rule));
      }
    }
    plan.uplinks.emplace(address, uplinks.at(rules));
  }
}

// "fwmark 2" compares all bits, so it does not match once the mesh has added its own.
void add_mark_rules(const PolicyRules& present, PolicyRules& out) {
  for (const PolicyRule& rule : present) {
    const bool compares_top_byte = (rule.mask & vxlan::kMarkByte) != 0;
    if (!compares_top_byte || rule.mark == 0 || (rule.mark & vxlan::kMarkByte) != 0) continue;
    if (!is_copyable(rule)) continue;
    PolicyRule& copy = out.emplace_back(copy_of(rule, present));
    copy.mark |= vxlan::kMeshKind;
    copy.mask = (rule.mask & ~vxlan::kMarkByte) | vxlan::kMarkKindMask;
  }
}

}  // namespace

bool is_mesh_rule(const PolicyRule& rule) {
  // Only rules of the mesh have Shoal's own protocol: those in tasks, and 0.1.0's on the host.
  if (rule.protocol == vxlan::kRouteProtocol) return true;
  if (rule.protocol != vxlan::kKernelProtocol) return false;
  return rule.action == RuleAction::kLookup ? rule.target == kIngressTableNumber
                                            : rule.iif == vxlan::kIngressLink;
}

bool is_uplink_rule(const PolicyRule& rule) {
  return rule.protocol == vxlan::kKernelProtocol && !is_mesh_rule(rule) &&
         (rule.mask & vxlan::kEitherKindMask) == vxlan::kEitherKindMask &&
         (rule.mark & vxlan::kEitherKindMask) == vxlan::kBridgeKind;
}

uint32_t leading_priority(const PolicyRules& present, Family family) {
  uint32_t priority = kIngressPriority;
  for (const PolicyRule& rule : present) {
    if (rule.family == family && rule.priority >= kFirstPrecededPriority && is_foreign_rule(rule)) {
      priority = std::min(priority, rule.priority - 2);
    }
  }
  return priority;
}

PolicyRules plan_mesh_rules(const PolicyRules& present, std::span<const Family> families) {
  const std::string link(vxlan::kIngressLink);
  PolicyRules out;
  for (const Family family : families) {
    const uint32_t priority = leading_priority(present, family);
    out.push_back(
        {.family = family, .priority = priority + 1, .action = RuleAction::kNop, .iif = link});
    out.push_back({.family = family,
                   .priority = priority - 1,
                   .action = RuleAction::kGoto,
                   .target = priority + 1,
                   .iif = link});
    out.push_back({.family = family,
                   .priority = priority,
                   .target = kIngressTableNumber,
                   .mark = vxlan::kMeshKind,
                   .mask = vxlan::kMarkKindMask});
  }
  return out;
}

std::vector<HealthWarning> find_capturing_rules(const PolicyRules& present) {
  std::vector<HealthWarning> out;
  for (const PolicyRule& rule : present) {
    if (rule.priority >= kFirstPrecededPriority || !is_foreign_lookup(rule)) continue;
    const bool selective =
        rule.from || rule.to || !rule.iif.empty() || rule.mask != 0 || rule.has_other_selectors;
    if ((selective && !rule.inverted) || rule.suppress_prefix_length) continue;
    out.push_back(
        {Code::kRoutingRuleFirst,
         std::string(rule.family == Family::kV4 ? "IPv4" : "IPv6") + " routing rule " +
             std::to_string(rule.priority) + " sends traffic to table " +
             std::to_string(rule.target) +
             " before Shoal's rules, so published ports of services may not answer",
         "give that rule a priority of " + std::to_string(kFirstPrecededPriority) + " or more"});
  }
  return out;
}

bool has_foreign_routing(const PolicyRules& present) {
  return std::ranges::any_of(present, [](const PolicyRule& rule) {
    return is_foreign_lookup(rule) && rule.target != vxlan::kMainTable;
  });
}

UplinkPlan plan_uplinks(const PolicyRules& present, const UplinkFacts& facts) {
  UplinkPlan plan;
  const std::set<Ip> addresses(facts.addresses.begin(), facts.addresses.end());
  for (const Family family : {Family::kV4, Family::kV6}) {
    add_source_rules(present, addresses, family, plan);
  }
  std::set<Prefix> direct;
  for (const Prefix& subnet : facts.own_bridges) direct.insert(subnet.network());
  for (const Prefix& address : facts.foreign_bridges) {
    if (!plan.uplinks.contains(address.ip)) direct.insert(address.network());
  }
  // These come first, because without them the copies would also take requests.
  PolicyRules rules;
  rules.reserve(direct.size() + plan.rules.size());
  for (const Prefix& subnet : direct) {
    rules.push_back({.family = subnet.ip.family(),
                     .priority = leading_priority(present, subnet.ip.family()) + 1,
                     .target = vxlan::kMainTable,
                     .mark = vxlan::kBridgeKind,
                     .mask = vxlan::kEitherKindMask,
                     .to = subnet});
  }
  rules.insert(rules.end(), plan.rules.begin(), plan.rules.end());
  if (facts.has_mesh) add_mark_rules(present, rules);
  plan.rules = std::move(rules);
  return plan;
}

}  // namespace shoal::worker
