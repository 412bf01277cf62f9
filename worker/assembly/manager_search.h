// ManagerSearch asks the nodes that this node knows where the managers are, while it has no
// session, and answers the same question while it has one (worker/session/manager_query.h).
//
// A node that was off has missed the rotations of the gossip keys, so the datagrams use the keys of
// the beacons. These depend only on the two nodes' tunnel keys.
//
// Thread rule: the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/ports/ports.h"
#include "model/invitation.h"
#include "worker/dataplane/client/beacon_keys.h"

namespace shoal::worker {

class ManagerSearch {
 public:
  // An election ends sooner.
  static constexpr Duration kPatience = std::chrono::seconds(4);
  static constexpr Duration kInterval = std::chrono::seconds(2);
  static constexpr size_t kNodesPerRound = 4;
  static constexpr int kReturnRounds = 5;

  struct Ports {
    std::function<void(const HostPort& to, ByteView datagram)> send;
    // Returns the managers of this node's session, or nothing without one.
    std::function<std::optional<manager::Invitation>()> own_managers;
    std::function<void(const manager::Invitation&)> on_answer;
  };

  // `nodes` are the members of the cluster, and outlive this object. The search begins after
  // kPatience, because a node starts without a session.
  ManagerSearch(const NodeId& self, const crypto::SecretKey& tunnel_secret,
                const std::map<NodeId, manager::Node>& nodes, Ports ports,
                std::unique_ptr<Timer> timer, const Clock& clock, Rng& rng);

  // Asks for kReturnRounds even with a session. A returning manager may have one with a leader
  // that a restore has superseded meanwhile.
  void ask_on_return();
  void on_session(bool active);
  void receive(const HostPort& from, ByteView datagram);

 private:
  void ask();

  const NodeId self_;
  const std::map<NodeId, manager::Node>& nodes_;
  const Ports ports_;
  const std::unique_ptr<Timer> timer_;
  const Clock& clock_;
  Rng& rng_;
  dataplane::BeaconKeys keys_;
  bool searching_ = false;
  int return_rounds_ = 0;          // that are left
  std::optional<uint64_t> nonce_;  // of this search, from its first round on
  NodeId last_asked_;
};

}  // namespace shoal::worker
