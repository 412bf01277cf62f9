// Which backend a client has that is to stay with one: that of the highest random weight (Thaler
// and Ravishankar, 1998), a number made of client and backend alone.
//
// So every node finds the same one, and nothing is remembered. A backend that leaves moves its own
// clients and no others, one that comes takes its share of each other's. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/types/ip.h"

namespace shoal::vxlan {

// `client`: any number that is its own. `backends`: one at least, in any order; one that is there
// twice has twice the clients.
Ip backend_of(uint64_t client, std::span<const Ip> backends);

// Which backend each of so many groups of clients has.
std::vector<Ip> client_lots(size_t lots, std::span<const Ip> backends);
// Returns the groups that move to another backend, in ascending order. `lots` is an earlier result
// of client_lots(), and only the backends in `changed` have gained or lost shares since. Only the
// groups of those backends are weighed against all `backends`, which must not be empty.
std::vector<std::pair<uint32_t, Ip>> moved_lots(std::span<const Ip> lots,
                                                std::span<const Ip> backends,
                                                const std::set<Ip>& changed);

}  // namespace shoal::vxlan
