// "table inet shoal-vip" of an endpoint's namespace: what that namespace sends to the address of a
// service (VIP), of whatever protocol, goes to one of the service's backends.
//
//     chain         what it does with the first packet of a connection
//     output (nat)  size4,6: VIP -> how many backends; pick4,6: that -> a chain
//     ipv4-of-N     draws I of N; backend4,6: VIP . I -> address, which becomes the destination
//     unled         what has a VIP as destination still, as there is no backend: refuse
//     refuse        TCP is reset, others get "port unreachable"
//     prerouting    like output, for packets that the namespace routes, as a VPN gateway does
//     forward       like unled, for those packets
//     record_*      note the backends that the namespace has connected to (dnat_record.h)
//
// So a service costs a connection three look-ups, however many there are, and another backend costs
// two elements and, where none of the namespace's services had as many, a chain. Each place is
// drawn as often as any other; a backend may have several. The source stays as it is: backends see
// the client.
//
// Bytes alone: no IO.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/filter/element_batch.h"

namespace shoal::vxlan {

inline constexpr std::string_view kVipTable = "shoal-vip";
inline constexpr TableId kVipTableId{TableFamily::kInet, kVipTable};
inline constexpr std::string_view kVipMaps[] = {"size4", "backend4", "size6", "backend6"};

// Which chain draws of how many, of each family.
inline constexpr std::pair<std::string_view, Family> kPickMaps[] = {{"pick4", Family::kV4},
                                                                    {"pick6", Family::kV6}};

// A chain that draws one of so many.
struct VipChain {
  Family family = Family::kV4;
  uint32_t size = 0;

  friend auto operator<=>(const VipChain&, const VipChain&) = default;
};

// An edit of the numbered slots that hold a VIP's backends. A size is unset where the VIP does not
// exist. A VIP of size 0 refuses connections.
struct VipSlots {
  Ip vip;
  std::optional<size_t> size_before;
  std::optional<size_t> size;
  std::vector<std::pair<size_t, Ip>> changed;  // These include all slots from `size_before` on.

  bool empty() const { return changed.empty() && size_before == size; }
};

// Compares two whole lists. A null list stands for a VIP that does not exist.
VipSlots slots_between(const Ip& vip, const std::vector<Ip>* before,
                       const std::span<const Ip>* after);
void add_vip_changes(const VipSlots& edit, std::vector<ElementChange>& out);
// What elements of kVipMaps say. kDataLoss when they are no such table's.
Result<std::map<Ip, std::vector<Ip>>> parse_vips(std::span<const MapElement> elements);

// Adds chains and changes elements, in one transaction; `anew`: of a table that takes the place of
// whatever is there.
Bytes encode_vip_batch(bool anew, const std::set<VipChain>& chains,
                       std::span<const ElementChange> changes);

// Returns the table with these chains, and without VIPs.
nft::Table render_vip_table(const std::set<VipChain>& chains);
// Returns the chains among `names` that render_vip_table() may have made.
std::set<VipChain> vip_chains_of(std::span<const std::string> names);

// Whether elements of a pick map lead to these chains of its family.
bool are_picks_of(std::span<const MapElement> elements, Family family,
                  const std::set<VipChain>& chains);

}  // namespace shoal::vxlan
