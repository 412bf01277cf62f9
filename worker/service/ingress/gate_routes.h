// Policy routing that sends a task's replies to the right gate (a node's ingress endpoint) on
// kernels without the netdev egress hook. For each gate and address family, the task's network
// namespace gets:
//
//     rule        from all fwmark MARK lookup MARK
//     route       default via NEXT_HOP onlink table MARK
//     neighbour   NEXT_HOP lladdr GATE_MAC permanent
//
// vxlan/filter/ingress_return.h defines the mark and the next hop. The functions are idempotent.
#pragma once

#include <span>
#include <vector>

#include "base/types/error.h"
#include "vxlan/filter/ingress_return.h"
#include "vxlan/model/policy_rule.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

// Returns the rules of one family. The caller adds them with the task's other rules.
std::vector<vxlan::PolicyRule> gate_rules(std::span<const vxlan::IngressGate> gates, Family family,
                                          uint32_t priority);
// Returns kNotFound if the task's interface is gone.
Status put_gate_routes(const vxlan::NamespaceFd& netns, const vxlan::ReturnTables& task,
                       std::span<const vxlan::IngressGate> gates);
Status delete_gate_routes(const vxlan::NamespaceFd& netns, const vxlan::ReturnTables& task,
                          std::span<const vxlan::IngressGate> gates);

}  // namespace shoal::worker
