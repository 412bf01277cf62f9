// Decides which peers the rules of a policy match, and which rule allows a connection.
//
// Names are compared without regard to case, as the store and DNS compare them. Aliases never
// count.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "model/policy/rules.h"

namespace shoal::policy {

// Returns the stack that a service's labels name, or "".
std::string stack_of(const manager::Labels& service_labels);

// In `pattern`, `*` matches any characters, or none.
bool matches_pattern(std::string_view pattern, std::string_view name);

// The services of a cluster, indexed by the names that rules can use.
class ServiceIndex {
 public:
  // `name` is the full name, such as "shop_api".
  void add(const manager::ServiceId& id, std::string_view name, std::string_view stack);
  void remove(const manager::ServiceId& id);

  // Returns the services that `rule` matches in the policy of the service `owner`, which is empty
  // for a standalone container. In a stack, a name or pattern is first compared with the names that
  // the stack file gives to its services. If it matches none of them, it is a full name.
  std::vector<manager::ServiceId> match(const PeerRule& rule,
                                        const manager::ServiceId& owner) const;

  // Returns the rule, without ports, that matches only `peer` in the policy of `owner`. There is
  // none if `peer` is unknown, or if a keyword or a service of the owner's stack hides its name.
  std::optional<PeerRule> rule_for(const manager::ServiceId& peer,
                                   const manager::ServiceId& owner) const;

 private:
  using Names = std::multimap<std::string, manager::ServiceId>;  // in lower case
  struct Entry {
    std::string name;
    std::string stack;
  };

  std::map<manager::ServiceId, Entry> services_;
  Names full_names_;
  std::map<std::string, Names> stacks_;
};

// The sender of a connection on an overlay, as the managers' record of its endpoint describes it.
struct Peer {
  manager::ServiceId service;  // empty: a standalone endpoint
  std::string endpoint_name;
};

// The destination port of a connection.
struct Target {
  uint8_t protocol = 0;  // the IP protocol number
  uint16_t port = 0;
};

bool matches_container(const PeerRule& rule, std::string_view endpoint_name);
bool matches_ports(const std::optional<Ports>& ports, Target target);

// `internet` is every address outside these ranges, except the addresses of the cluster's nodes.
// The ranges are of both families, and do not overlap.
std::span<const Prefix> non_internet_ranges();
bool is_internet(const Ip& address, std::span<const Ip> node_addresses);

// These return the first rule that allows the connection, or null if it is denied.
const PeerRule* find_rule(std::span<const PeerRule> rules, const ServiceIndex& services,
                          const manager::ServiceId& owner, const Peer& peer, Target target);
// `address` is the destination for `out`, and the client for `published`.
const AddressRule* find_rule(std::span<const AddressRule> rules, const Ip& address, Target target,
                             std::span<const Ip> node_addresses = {});

}  // namespace shoal::policy
