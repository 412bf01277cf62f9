// WaitList wakes the services with pending tasks on the events that can help these tasks: a node
// changes, a task gives up its reservation or host port, or an address becomes free.
//
// The end of a node's penalty for failures is no such event, because a penalty only changes the
// order of the suitable nodes. This is a pure core with one owner.
#pragma once

#include "manager/orchestrator/agenda.h"
#include "manager/orchestrator/decision.h"

namespace shoal::manager {

class WaitList {
 public:
  WaitList(const Store& store, Agenda& agenda) : store_(store), agenda_(agenda) {}

  void clear();
  // Takes what the service waits for from its latest plan.
  void update(const Service& service, const Decision& decision, WallTime now);
  void remove(const ServiceId& service);

  // Wakes the updates that may be part of a swap of host-mode ports (port_swaps.h).
  void applied(const std::vector<Change>& changes);
  // `before` is null for a new node, and `after` for a removed one.
  void node_changed(const Node* before, const Node* after);
  // The stored tasks of the node reserve something else than before.
  void room_changed(const NodeId& node);
  // A proposal did not take the room that its plan had counted. The services try again at `time`.
  void room_released(const NodeId& node, WallTime time);
  // A node has reported other copies, which can place a task or change its message.
  void copies_changed();
  // The network was removed, or has one endpoint less.
  void network_changed(const NetworkId& network);

 private:
  enum class Need { kNode, kRoom, kSwap };

  bool is_excluded(const ServiceId& service, const NodeId& node) const;

  const Store& store_;
  Agenda& agenda_;
  Watchers<Need> needs_;
  Watchers<NetworkId> addresses_;
};

}  // namespace shoal::manager
