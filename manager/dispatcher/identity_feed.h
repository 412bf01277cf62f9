// IdentityFeed decides which identities the leader sends to which nodes.
//
// A node receives the identities of a network while it hosts an endpoint with a policy there. It
// first gets all of them, in the batch that brings the policy, and then every change without delay.
// Nodes that have missed the same changes share their messages. Without a policy, nothing is kept
// or sent.
//
// Changes are numbered in rounds. A node acknowledges a round when its kernel follows it
// (start_gate.h). Rounds grow from one leader to the next, so a late acknowledgement proves nothing
// about a newer change.
//
// Pure, as the Dispatcher that it is a part of.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "manager/dispatcher/service_views.h"

namespace shoal::manager {

class IdentityFeed {
 public:
  // A node that has missed more changes of one network gets all of its identities again.
  static constexpr size_t kMaxLoggedChanges = 1024;

  // The nodes that enforce inbound rules on a network, with the number of such endpoints.
  using Enforcers = std::map<NodeId, size_t>;

  struct Batch {
    std::vector<SharedNews> parts;
    uint64_t round = 0;  // 0: The node has nothing to acknowledge.
  };

  IdentityFeed(const Store& store, const ServiceViews& views) : store_(store), views_(views) {}

  // Call load() for each endpoint afterwards, and then greet every session.
  void begin();
  void load(const EndpointId& id);
  void clear();

  // The endpoint was created, changed or removed.
  void note(const EndpointId& id, const NetworkId& network) { changed_[id] = network; }
  // Call it after the views were renewed, with the services whose policy has changed. Returns the
  // nodes that now have something to receive.
  std::set<NodeId> renew(const std::set<ServiceId>& policies);
  // Returns what the node lacks, and counts it as sent. `greeting`: The node has nothing.
  Batch take(const NodeId& node, bool greeting);
  void session_ended(const NodeId& node);

  uint64_t round() const { return round_; }
  // Returns null if no node enforces inbound rules on the network.
  const Enforcers* enforcers(const NetworkId& network) const;

 private:
  struct Guarded {
    NetworkId network;
    NodeId node;
    bool inbound = false;

    friend bool operator==(const Guarded&, const Guarded&) = default;
  };
  struct Feed {
    std::map<NodeId, size_t> hosts;  // with the number of their endpoints that have a policy
    Enforcers enforcers;
    std::deque<std::pair<uint64_t, EndpointId>> log;  // every change after round `logged_after`
    uint64_t logged_after = 0;
    std::vector<SharedNews> everything;
    std::map<size_t, std::vector<SharedNews>> tails;  // by their first position in the log
  };
  struct Receiver {
    std::set<NetworkId> networks;
    uint64_t round = 0;  // It has all changes of those networks up to this round.
  };

  uint64_t next_round() const;
  std::optional<Guarded> guard_of(const EndpointId& id) const;
  void review(const EndpointId& id, std::set<NodeId>& due);
  const std::vector<SharedNews>& everything(const NetworkId& network, Feed& feed) const;
  const std::vector<SharedNews>& changes_after(uint64_t round, Feed& feed) const;
  std::vector<SharedNews> pack(Assignments first, const std::vector<const Endpoint*>& all) const;

  const Store& store_;
  const ServiceViews& views_;
  std::map<EndpointId, NetworkId> changed_;
  std::map<EndpointId, Guarded> guarded_;
  std::map<NetworkId, Feed> feeds_;
  std::map<NodeId, Receiver> receivers_;
  std::set<NodeId> due_;
  uint64_t round_ = 0;
};

}  // namespace shoal::manager
