// RelayTable holds the routes by which a relay forwards records.
//
// A relayed record has no header of its own, so it is as large as a direct one. The relay finds its
// destination by its source address and its session number, like a TURN channel (RFC 8656). A
// member creates or refreshes such a route with each message that it sends through the relay.
//
// Pure; one owner.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/types/deadlines.h"
#include "base/types/ip.h"
#include "vxlan/crypt/noise.h"

namespace shoal::vxlan {

// From now on, records of `session` that come from `from` are sent to `to`, or nowhere.
struct SetRelayRoute {
  HostPort from;
  uint32_t session = 0;
  std::optional<HostPort> to;
};

class RelayTable {
 public:
  // A relayed path is probed at least every 10 s.
  static constexpr Duration kLifetime = std::chrono::seconds(60);
  // Enough for a thousand peers during a rekeying.
  static constexpr size_t kMaxRoutesOfMember = 4096;

  struct End {
    PublicKey key{};
    HostPort address;
  };

  // Returns false if the source has too many routes, or uses this number for another destination.
  // Its probes then fail, and its next handshake picks another number.
  bool bind(const End& source, uint32_t session, const End& destination, Instant now);
  // The member has a new address. Without one, the routes to it are removed.
  void move(const PublicKey& destination, const std::optional<HostPort>& address);
  void remove_member(const PublicKey& key);
  void clear();

  void tick(Instant now);
  Instant next_deadline() const { return expiry_.next(); }
  std::vector<SetRelayRoute> take_changes() { return std::exchange(changes_, {}); }

 private:
  using Key = std::pair<PublicKey, uint32_t>;  // source and session
  struct Route {
    HostPort from;
    End destination;
  };
  using Routes = std::map<Key, Route>;

  Routes::iterator erase(Routes::iterator route);

  Routes routes_;
  std::map<PublicKey, size_t> counts_;  // by source
  Deadlines<Key> expiry_;
  std::vector<SetRelayRoute> changes_;
};

}  // namespace shoal::vxlan
