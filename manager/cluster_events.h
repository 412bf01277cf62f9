// ClusterEvents turns the changes that raft applies into Docker's events with the scope "swarm".
//
// A change holds only the new record, so this class remembers the few values of each object that an
// update event reports as old. Changes of tasks and endpoints cost only a check of their type.
//
// The store changes a service's spec and starts its update in one step, but Swarm reports two
// events. The second one, "updating", follows when the orchestrator first acts on the update. An
// update that replaces no task never has it.
//
// A node's record also holds its host's routes and local subnets, which change with every bridge.
// `node inspect` omits them, and Swarm has no such event, so these changes are not reported.
//
// Thread rule: strand.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/runtime/events.h"
#include "manager/store/store.h"

namespace shoal::manager {

class ClusterEvents {
 public:
  // Takes the objects of `store` as known, without events.
  void rebuild(const Store& store);

  // A member that starts or joins applies entries again that are no news: those in its own log, and
  // those that the leader committed without it. No event is emitted before started() is called.
  void started(uint64_t last_log_index) { last_old_index_ = last_log_index; }
  // Only the first call counts, and only if this member has not been the leader.
  void leader_has_committed(uint64_t index);
  void became_leader() { caught_up_ = true; }

  void applied(uint64_t index, const std::vector<Change>& changes);

 private:
  struct Known {
    events::Attributes watched;
    WallTime updated_at;  // of a network, or of a service's spec or credentials
  };

  void note(const Object& object, bool removed, bool is_news);
  void begin_update(const ServiceId& service, bool is_news);
  // Returns whether clients are told of this change.
  bool note_node(const Node& node, bool removed);

  std::unordered_map<std::string, Known> known_;  // by object ID
  std::map<ServiceId, std::string> unannounced_;  // the names of services whose update is to begin
  std::map<NodeId, Node> nodes_;
  uint64_t last_old_index_ = UINT64_MAX;
  bool caught_up_ = false;
};

}  // namespace shoal::manager
