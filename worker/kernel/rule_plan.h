// Plans Shoal's routing policy rules around those of other programs. Pure.
//
// A rule that is added without a priority, as wg-quick's are, gets the number just below the lowest
// existing one. No fixed priority is therefore early enough, and Shoal's rules move ahead of the
// first foreign rule instead. They match only marked packets, so they change no other traffic. With
// P as their priority, the host has:
//
//     P-1   iif shoal_ingress goto P+1       a client's address may be in the ingress subnet
//     P     fwmark MESH lookup 8353
//     P+1   iif shoal_ingress nop
//     P+1   to BRIDGE_SUBNET fwmark PUBLISHED lookup main        only beside foreign rules
//     ...   from ADDRESS lookup TABLE                            a foreign rule
//     ...   fwmark UPLINK lookup TABLE                           its copy
//
// The kernel routes a reply before it restores the source address that the client connected to, so
// a "from" rule never matches that reply. The copy matches a mark that stands for the address
// (vxlan/model/policy_rule.h).
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "base/types/health_warning.h"
#include "vxlan/model/policy_rule.h"

namespace shoal::worker {

using PolicyRules = std::vector<vxlan::PolicyRule>;

// The routing table of the mesh, on the host and in tasks' namespaces.
inline constexpr uint32_t kIngressTableNumber = 8353;
// P, unless a foreign rule precedes it.
inline constexpr uint32_t kIngressPriority = 8353;

// Each of these recognizes the rules that one planner owns, including those of older versions.
bool is_mesh_rule(const vxlan::PolicyRule& rule);
bool is_uplink_rule(const vxlan::PolicyRule& rule);

// Returns P for a family. `present` is always every rule of the namespace.
uint32_t leading_priority(const PolicyRules& present, Family family);

// Returns the host's rules from P-1 to the "nop", in the order in which they can be added.
PolicyRules plan_mesh_rules(const PolicyRules& present, std::span<const Family> families);
// Warns of rules that take all traffic, and whose priority is too low for Shoal to precede.
std::vector<HealthWarning> find_capturing_rules(const PolicyRules& present);

// Returns whether other programs route by policy. If none does, the host needs no uplink rules.
bool has_foreign_routing(const PolicyRules& present);

struct UplinkFacts {
  std::vector<Ip> addresses;  // at which ports are published
  std::vector<Prefix> own_bridges;
  // The addresses of other programs' bridges. A client on one of them is answered directly, unless
  // the bridge is an uplink with source routing.
  std::vector<Prefix> foreign_bridges;
  bool has_mesh = false;
};

struct UplinkPlan {
  PolicyRules rules;
  std::map<Ip, uint32_t> uplinks;  // the bits of kUplinkMask for each address with source routing
  std::vector<HealthWarning> warnings;
};

UplinkPlan plan_uplinks(const PolicyRules& present, const UplinkFacts& facts);

}  // namespace shoal::worker
