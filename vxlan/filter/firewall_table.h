// "table inet shoal-firewall" applies the verdict of the host's input rules (input_verdict.h) to
// the published ports. DNAT sends their packets to the forward hook, past those rules. Pure.
//
//     forward     selects each new connection that DNAT has translated
//     published   lets the host's own workloads pass, and the ports that are not in its sets
//     judge       selects the chain for the interface at which the client arrived
//     closedN     drops what the input rules refuse there, by the connection's original tuple
#pragma once

#include <string>
#include <vector>

#include "vxlan/filter/host_table.h"
#include "vxlan/filter/input_verdict.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kFirewallTable{TableFamily::kInet, "shoal-firewall"};

// These keep their access to the published ports.
struct OwnWorkloads {
  std::vector<std::string> bridges;
  std::vector<GuestAddress> guests;

  friend bool operator==(const OwnWorkloads&, const OwnWorkloads&) = default;
};

// `ports` come from merged_spans().
nft::Table render_firewall_table(const InputVerdict& verdict, const PortSpans& ports,
                                 const OwnWorkloads& own);
// Returns the elements of that table that do not depend on the verdict, in order.
std::vector<MapElement> firewall_elements(const PortSpans& ports, const OwnWorkloads& own);
// The table always has this element.
MapElement firewall_table_marker();

}  // namespace shoal::vxlan
