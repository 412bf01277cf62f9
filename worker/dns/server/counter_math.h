// Combines two sets of DNS counters, member by member.
#pragma once

#include <algorithm>
#include <array>
#include <bit>

#include "worker/dns/server/dns_server.h"

namespace shoal::worker::dns {

// Every member of DnsCounters is a uint64_t that only grows.
template <typename Operation>
DnsCounters combine(const DnsCounters& a, const DnsCounters& b, Operation operation) {
  using Numbers = std::array<uint64_t, sizeof(DnsCounters) / sizeof(uint64_t)>;
  Numbers out{};
  std::ranges::transform(std::bit_cast<Numbers>(a), std::bit_cast<Numbers>(b), out.begin(),
                         operation);
  return std::bit_cast<DnsCounters>(out);
}

}  // namespace shoal::worker::dns
