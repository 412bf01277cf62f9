// The names of the sets of the tables in edge_table.h.
#pragma once

#include <string_view>

#include "base/types/ip.h"

namespace shoal::vxlan::edge {

struct Name {
  std::string_view v4, v6;

  constexpr std::string_view operator()(Family family) const {
    return family == Family::kV4 ? v4 : v6;
  }
};

// The allow lists. Each key ends with the list's number. The kernel searches a set of ranges field
// by field, which is fastest if the first field is the most selective.
inline constexpr Name kExact{"allow_exact4", "allow_exact6"};        // address, protocol, port
inline constexpr Name kRanges{"allow_ranges4", "allow_ranges6"};     // addresses, protocol, ports
inline constexpr Name kHost{"allow_host4", "allow_host6"};           // address
inline constexpr Name kSubnets{"allow_subnets4", "allow_subnets6"};  // addresses
inline constexpr std::string_view kInternetPorts = "allow_internet_ports";  // protocol, ports
inline constexpr std::string_view kInternet = "allow_internet";
inline constexpr std::string_view kAudited = "allow_and_audit";
inline constexpr std::string_view kListPrefix = "allow_";

// Linux 5.15 cannot use a map as a set, so each map of list numbers has a set of its keys.
inline constexpr Name kSenders{"senders4", "senders6"};
inline constexpr Name kSenderLists{"sender_lists4", "sender_lists6"};
inline constexpr Name kPublishers{"publishers4", "publishers6"};
inline constexpr Name kPublisherLists{"publisher_lists4", "publisher_lists6"};
inline constexpr Name kDirectLists{"direct_lists4", "direct_lists6"};
inline constexpr std::string_view kLimitedPorts = "limited_ports";
inline constexpr std::string_view kPortLists = "port_lists";
inline constexpr Name kLimitedAt{"limited_at4", "limited_at6"};
inline constexpr Name kListsAt{"lists_at4", "lists_at6"};

inline constexpr Name kNeighbours{"neighbours4", "neighbours6"};
inline constexpr Name kNodes{"nodes4", "nodes6"};
inline constexpr Name kPinnedAddresses{"pinned4", "pinned6"};
inline constexpr std::string_view kPinnedLinks = "pinned_links";

// These are in the bridge table.
inline constexpr std::string_view kPinnedPorts = "pinned_ports";
inline constexpr Name kOwnAddresses{"own4", "own6"};
inline constexpr std::string_view kOwnTargets = "own_nd_targets";

}  // namespace shoal::vxlan::edge
