// Turns a destination's name into the addresses that a workload would connect to, or explains why
// there are none.
#pragma once

#include <string>
#include <vector>

#include "diagnose/why/party.h"

namespace shoal::diagnose::why {

struct Resolution {
  Report report;                       // the hop "dns", or the hops up to the cause
  std::vector<std::string> addresses;  // of one family; empty if the report has a cause
  bool by_hosts_file = false;
};

Result<Resolution> resolve_destination(const Directory& directory, const Located& source,
                                       const Destination& destination);

// Returns the failed hop "network" if a service or an overlay endpoint has that name or address,
// and the source shares no network with it. It asks no other node.
std::optional<Hop> known_elsewhere(const Directory& directory, const Party& source,
                                   const std::string& name_or_address);

// Returns the label of what DNS would give the source for `name`, unless that has `address`.
std::string hidden_by_hosts_entry(const Directory& directory, const Party& source,
                                  const std::string& name, const std::string& address);

// Returns `name`, and the names of the services and containers that `source` would reach by it.
std::vector<std::string> names_behind(const Directory& directory, const Party& source,
                                      const std::string& name);

}  // namespace shoal::diagnose::why
