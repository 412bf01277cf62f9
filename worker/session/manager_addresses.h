// ManagerAddresses chooses the address at which a worker dials each manager. The session and the
// followers' redirects name a manager by its advertised address, which may be private to its LAN.
//
// The address that answered last comes first. The others are tried after it has failed for
// kPatience, so that a restart or an election does not move a node to another address. A node that
// needs another address for one manager expects the same of the rest. Pure.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::worker {

class ManagerAddresses {
 public:
  static constexpr Duration kPatience = std::chrono::seconds(3);
  static constexpr size_t kMaxCandidates = 8;

  struct Manager {
    HostPort advertised;
    std::vector<HostPort> alternates;  // with the names resolved
  };

  // Takes the result of worth_keeping() in an earlier process.
  void restore(std::map<NodeId, HostPort> kept) { answered_ = std::move(kept); }
  void set_managers(std::map<NodeId, Manager> managers);
  // Returns the addresses that answered, unless they are the advertised ones.
  std::map<NodeId, HostPort> worth_keeping() const;

  // Returns where the next attempt to open a session with `manager` goes.
  HostPort begin_attempt(const HostPort& manager, Instant now);
  // The certificate of `node` was presented at this address.
  void answered(const NodeId& node, const HostPort& address);
  // A session is open, so the next search starts afresh.
  void end_attempts() { attempts_.clear(); }

  // Returns a manager's addresses, the likeliest first.
  std::vector<HostPort> candidates(const NodeId& node) const;
  // These two return an address that they do not know unchanged.
  HostPort likeliest(const HostPort& advertised) const;
  HostPort advertised_for(const HostPort& dialed) const;

 private:
  struct Attempts {
    Instant since;
    size_t impatient = 0;  // the attempts after kPatience
  };

  std::optional<NodeId> advertiser_of(const HostPort& address) const;

  std::map<NodeId, Manager> managers_;
  std::map<NodeId, HostPort> answered_;
  std::map<NodeId, Attempts> attempts_;  // since the manager's last answer
};

}  // namespace shoal::worker
