// Scheduler: which node runs a task. It holds what each node has and carries, told by the leader as
// that changes; place() chooses for many tasks of one kind at once, O(log nodes) each.
//
// A node is possible when it is ready and active, fulfils all constraints, and has memory,
// processors, ports and places left; and SCTP, where the service publishes a port of it. Of those,
// tasks are spread over the values of the labels asked for, outermost first; then over nodes that
// have fewest of the service, then fewest of all. Where tasks of the service keep failing is taken
// last. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

// In NodeDescription::features: programs there can use SCTP.
inline constexpr char kSctpFeature[] = "sctp";

class Scheduler {
 public:
  // So many ends within kFailuresWithin, and a node is taken last for that service.
  static constexpr size_t kMostFailures = 5;
  static constexpr Duration kFailuresWithin = std::chrono::minutes(5);

  // Adds or changes it; its tasks stay. Zeros in `capacity`: not known, and not looked at.
  void set_node(const Node& node, const Resources& capacity);
  void remove_node(const NodeId& id);
  const Node* node(const NodeId& id) const;  // as it was set; null: not known

  // Tasks that are on a node and not over. A node that is not known is passed over.
  void add_task(const NodeId& node, const Service& service, const TaskSpec& spec);
  void remove_task(const NodeId& node, const Service& service, const TaskSpec& spec);
  void note_failure(const NodeId& node, const ServiceId& service, WallTime now);

  struct Placed {
    std::vector<NodeId> nodes;  // one for each task, and already counted there
    // When these are fewer than asked for: why, and what to do.
    std::string refusal;
  };
  // `spec`: a revision of the service that was checked (constraints can be read).
  Placed place(const Service& service, const TaskSpec& spec, size_t count, WallTime now);
  // Whether a global service has a task there; empty, or why not.
  std::string refuses(const NodeId& node, const Service& service, const TaskSpec& spec) const;

 private:
  struct Load {
    Node node;
    Resources capacity;
    Resources reserved;
    size_t tasks = 0;
    std::map<ServiceId, size_t> of_service;
    std::set<std::pair<Protocol, uint16_t>> ports;  // held on the host itself
    std::map<ServiceId, std::vector<WallTime>> failures;
  };
  struct Branch;

  static std::string why_not(const Load& load, const Service& service, const TaskSpec& spec);
  static void put(Load& load, const Service& service, const TaskSpec& spec);

  std::map<NodeId, Load> loads_;
};

}  // namespace shoal::manager
