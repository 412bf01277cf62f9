// Asks the local link which machines have some IPv4 addresses. It sends the ARP probes of RFC 5227,
// which change no neighbor cache, and which Linux does not answer as a proxy. It blocks for 0.1 s.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/types/ip.h"

namespace shoal::diagnose {

struct AddressClaims {
  Ip address;
  std::string interface;  // empty if the address is neither on this host nor on one of its links
  Mac own_mac;
  // The MAC addresses that answered, except those of this host and of its default router, which may
  // answer for every address.
  std::set<Mac> others;
};

// Returns one entry for each address, in their order.
std::vector<AddressClaims> find_address_claims(const std::vector<Ip>& addresses);

}  // namespace shoal::diagnose
