// PolicyPeers renders the elements of policy_table.h that admit peers at one port. Each address of
// a peer maps to a class, and each class has its destination ports. The object remembers the
// classes, so that a peer that comes or goes costs only its own elements. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "vxlan/filter/nft_table.h"
#include "vxlan/model/endpoint_policy.h"

namespace shoal::vxlan {

// The names of two sets that differ only in their address family.
struct FamilySets {
  std::string_view v4, v6;

  std::string_view of(Family family) const { return family == Family::kV4 ? v4 : v6; }
};

namespace policy_rules {

// Maps from a peer to its class, and the destination ports of each class.
inline constexpr FamilySets kPeers{"peers4", "peers6"};
inline constexpr std::string_view kForwarders = "forwarders";
inline constexpr std::string_view kSinglePorts = "ports", kPortBlocks = "port_blocks";
inline constexpr uint32_t kEverythingClass = 0;
inline constexpr uint32_t kBlockSize = 256;

}  // namespace policy_rules

// A floating address of the overlay, with the MAC of the endpoint that holds it.
struct HeldAddress {
  Mac mac;
  Ip address;

  friend bool operator==(const HeldAddress&, const HeldAddress&) = default;
};

// Returns the source addresses that identify the peer.
std::vector<Ip> peer_addresses(const AllowedPeer& peer, std::span<const HeldAddress> floating);

class PolicyPeers {
 public:
  // Adds all elements of the policy's rules to `out`. `port` holds the port's name.
  void render(const Fields& port, const EndpointPolicy& policy,
              std::span<const HeldAddress> floating, std::vector<MapElement>& out);
  // Edits the sorted `elements` of the previous policy into those of `policy`. It changes nothing
  // and returns false if more than peers have changed, or if a class would come or go.
  bool edit(const EndpointPolicy& policy, std::span<const HeldAddress> floating,
            SharedList<MapElement>& elements);

 private:
  using RuleSet = std::vector<size_t>;                // indexes of rules
  using RulesByPeer = std::map<MapElement, RuleSet>;  // The elements have no value.
  struct Class {
    uint32_t number = 0;
    int peers = 0;
  };

  MapElement forwarder_of(const Mac& mac) const;
  std::vector<MapElement> keys_of(const AllowedPeer& peer) const;
  MapElement with_class(MapElement key, const RuleSet& rules) const;
  // Returns the new rules of the peers that have changed, or nothing if one is a forwarder.
  std::optional<RulesByPeer> find_changes(const EndpointPolicy& policy) const;
  bool keeps_classes(const RulesByPeer& changes) const;

  Fields port_;
  EndpointPolicy policy_;
  std::vector<HeldAddress> floating_;
  RulesByPeer rules_of_;
  std::map<RuleSet, Class> classes_;
};

}  // namespace shoal::vxlan
