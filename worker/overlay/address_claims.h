// AddressClaims indexes the endpoints of one network by their addresses and their MAC, and decides
// between endpoints that have the same one.
//
// The managers give an address to one lease at a time, so the earlier of two leases has ended. An
// endpoint therefore loses to every later rival, and the result does not depend on the order in
// which a host learns of them. Pure.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/types/id.h"
#include "worker/session/record.h"

namespace shoal::worker {

struct Claimant {
  std::string key;  // in gossip
  NodeId owner;     // empty for an endpoint of this host
  EndpointRecord record;
  std::string network_name{};
  // It stays in this host's kernel even if it loses, so this host cannot reach any of its rivals.
  bool pinned = false;
  bool loses = false;
  bool superseded = false;  // It is hidden, and another endpoint has taken its name.
};

class AddressClaims {
 public:
  // The claimant must neither move nor change its record until it is removed.
  void add(Claimant& claimant);
  void remove(const Claimant& claimant);

  bool contains(const Ip& ip) const { return by_ip_.contains(ip); }
  // The claimant itself need not have been added. A rival may be listed more than once.
  std::vector<Claimant*> rivals_of(const Claimant& claimant) const;
  bool must_lose(const Claimant& claimant) const;

 private:
  std::unordered_multimap<Ip, Claimant*> by_ip_;
  std::multimap<Mac, Claimant*> by_mac_;
};

}  // namespace shoal::worker
