// The zone NETWORK.shoal, which holds the names of one network. An overlay's clients use it, and so
// can the containers on that network.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "worker/dns/names/name_table.h"

namespace shoal::worker::dns {

struct ZoneName {
  NetworkId network;
  Name host;  // the root for NETWORK.shoal itself
};

// Splits a name in the zone of one of `networks`. If zones are nested, the longest one counts.
std::optional<ZoneName> in_client_zone(const NameTable& names, std::span<const NetworkId> networks,
                                       const Name& name);

// Returns the zone as sorted lines of "ADDRESS NAME", without the domain.
std::string client_records(const NameTable& names, const NetworkId& network);

}  // namespace shoal::worker::dns
