// A Party is one end of a path: a workload or a service. This file also words the findings that
// end a path before any packet is sent.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/why/report.h"
#include "diagnose/why/lookup.h"

namespace shoal::diagnose::why {

struct Membership {
  std::string id;
  std::string name;
  std::string driver;
  bool attachable = true;
  std::vector<std::string> addresses;  // IPv4 first; for a service, its VIPs
  std::vector<std::string> subnets;
  std::vector<std::string> aliases{};
};

struct Party {
  std::string label;  // such as "service web"
  std::string name;   // what a command calls it: for a task, its service
  std::string node;   // the hostname; empty for a service
  std::string network_mode;
  bool managed = false;              // It is a service or a task.
  bool attached = false;             // It is a namespace that another program attached.
  std::vector<Membership> networks;  // without the ingress network and shoal_gwbridge
};

Party party_of(const Directory& directory, const Located& located);
Party party_of(const Directory& directory, const Catalog::Service& service);

// Returns the stack or the Compose project, or "".
std::string project_of_party(const Party& party);

// Returns the destination's membership in a network that the source is on too.
const Membership* shared_network(const Party& source, const Party& destination);

// Returns the party with only the network on which it has `address`, or else unchanged.
Party only_at(Party party, const std::string& address);
bool is_within(const std::vector<std::string>& subnets, const std::string& address);

// These return a failed hop.
// `asked` is the DNS name that the remedy must make work, if there is one.
Hop no_shared_network(const Party& source, const Party& destination, const std::string& asked = "");
// The two may share another network than that of the address.
Hop unreachable_address(const Party& source, const Party& destination, const std::string& address);
Hop not_running(const Directory& directory, const Located& located, const std::string& hop);
Hop node_down(const std::string& hostname, const std::string& label, const std::string& evidence);
Hop no_healthy_task(const Directory& directory, const Catalog::Service& service);
Hop unknown_name(const Directory& directory, const std::string& name,
                 std::vector<std::string> evidence);

}  // namespace shoal::diagnose::why
