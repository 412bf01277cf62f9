// NatWatch decides which nodes are behind NAT, and allocates the virtual addresses (model/nat.h).
// Pure, and part of the Dispatcher.
//
// A node is behind NAT if its session comes from an address that is neither the advertised one nor
// the host's own, and if it does not answer a gossip ping at the advertised address. The ping tells
// NAT from a proxy in front of the managers. Only that node can answer it, so another host with the
// same private address proves nothing. A node that has answered is not judged again in its session.
// A node behind NAT is pinged for as long as its session lasts. Raft members are never judged.
//
// A forwarded session has taken another path, and the leader's pings probably fail. The node then
// keeps its verdict. Only a new node, or one with a new address, is judged by what the follower
// saw.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

// A node whose gossip arrives has this long to answer at its advertised address. That is two round
// trips on the slowest supported link.
inline constexpr Duration kNatCheckTime = std::chrono::seconds(2);
// Any other node has this long, because gossip may still be starting on either side.
inline constexpr Duration kSilentNatCheckTime = std::chrono::seconds(15);
inline constexpr Duration kNatCheckInterval = std::chrono::milliseconds(250);
inline constexpr Duration kNatRecheckInterval = std::chrono::seconds(10);

// Where a session comes from.
struct SessionOrigin {
  std::optional<Ip> observed;  // by a manager; absent: the node is not judged
  std::optional<Ip> source;    // by the node, if it has found its route
  bool forwarded = false;
};

struct AddressCheck {
  NodeId node;
  HostPort address;
};

class NatWatch {
 public:
  explicit NatWatch(const Store& store) : store_(store) {}

  void registered(const NodeId& node, const NodeDescription& description,
                  const NodeAddresses& addresses, const SessionOrigin& origin, Instant now);
  void session_ended(const NodeId& node);
  // The store has changed or removed the node.
  void node_changed(const NodeId& node);
  void clear();

  // Returns the checks for which tick() needs the evidence first.
  std::vector<AddressCheck> due(Instant now) const;
  // The node's last gossip packet arrived at `heard`, and it last answered at the advertised
  // address at `reached`.
  void observe(const NodeId& node, std::optional<Instant> heard, std::optional<Instant> reached);
  // Returns the pings to send.
  std::vector<AddressCheck> tick(Instant now);
  Instant next_deadline() const;
  // Returns the nodes for which any of the next three methods may give a new result.
  std::set<NodeId> take_changed();

  // Returns the addresses that the store should have. `advertised` is the node's own part.
  NodeAddresses addresses_of(const Node& stored, NodeAddresses advertised) const;
  // Returns whether the verdict is still open, or not stored yet.
  bool is_checking(const Node& stored) const;
  // Returns the NAT address of a node that is joining as a manager. Its join fails, so the store
  // never gets that address.
  std::optional<Ip> refused_manager(const NodeId& node) const;

 private:
  struct Check {
    HostPort address;
    Ip observed;
    Instant since;
    Instant until;  // An open verdict becomes NAT then, and the pings slow down.
    Instant next;
    bool reached = false;
  };
  struct Verdict {
    bool open = false;
    std::optional<Ip> nat_address;  // while the verdict is open: the earlier one
    bool joins_as_manager = false;
  };

  void decide(const NodeId& node, const std::optional<Ip>& nat_address);
  void schedule(const NodeId& node, Check& check, Instant when);
  bool has_other_family(const NodeAddresses& addresses) const;
  bool may_allocate() const;
  void allocate();

  const Store& store_;
  std::map<NodeId, Verdict> verdicts_;
  std::map<NodeId, Check> checks_;
  std::set<std::pair<Instant, NodeId>> schedule_;  // by Check::next
  std::map<NodeId, Ip> allocated_;                 // until the store has them
  bool allocation_due_ = true;
  std::set<NodeId> changed_;
};

}  // namespace shoal::manager
