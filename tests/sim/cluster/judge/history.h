// History follows the entries that the managers commit: what the operator has asked for, and what
// the managers have decided and believe. It forgets no object, and needs no running manager.
#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "manager/store/store.h"
#include "model/command.h"
#include "tests/sim/cluster/judge/verdicts.h"

namespace shoal::cluster_sim::judge {

inline constexpr Instant kLongAgo{INT64_MIN / 2};

// The latest period in which a condition held.
struct Period {
  Instant began = kLongAgo;
  Instant ended = kLongAgo;  // It is Instant::max() while the condition holds.

  bool holds() const { return ended == Instant::max(); }
  Duration age(Instant now) const { return holds() ? now - began : Duration::zero(); }
  void set(bool value, Instant now) {
    if (value == holds()) return;
    if (value) began = now;
    ended = value ? Instant::max() : now;
  }
};

using SlotId = std::tuple<manager::ServiceId, uint32_t, NodeId>;

struct TaskFacts {
  manager::Task stored;
  SlotId slot;
  Instant created;
  Instant told_to_start = Instant::max();
  Instant told_to_stop = Instant::max();
  Instant completed = Instant::max();  // The managers stored its success then.
  bool reported = false;               // The managers knew that it ran when they told it to stop.
  bool extra = false;                  // It was told to start beside a wanted task on a down node.
  bool deleted = false;
  bool rewound = false;        // A recovered state lacks it, or has an earlier decision about it.
  bool astray = false;         // Former managers started it after a recovery.
  Instant revived = kLongAgo;  // A recovery took back the decision to stop it.
  // Its replica left these nodes during a hold, and they were still away when it was placed.
  std::set<NodeId> stands_in_for;

  bool wanted() const { return told_to_stop == Instant::max(); }
};

struct ServiceFacts {
  manager::Service stored;
  std::map<manager::TaskId, const TaskFacts*> open;  // These have a node, and no reported end.
  Instant changed = kLongAgo;                        // its spec
  Instant revised = kLongAgo;                        // its tasks' spec
  Instant shrunk = kLongAgo;
  Period movable;  // It has several replicas and no lasting storage.
  Period stopped;  // by a user, or for a move
  bool removed = false;
  bool lasting_storage = false;
  bool ever_start_first = false;
};

struct NodeFacts {
  manager::Node stored;
  Instant changed = kLongAgo;  // its spec
  Period member;
  Period down;
  Period held;
  Period drained;
  bool rewound = false;  // A recovered state knows neither of it nor of its removal.

  bool removed() const { return member.began != kLongAgo && !member.holds(); }
};

struct NetworkFacts {
  manager::Network stored;
  Instant edited = kLongAgo;   // its encryption or its subnets
  Instant stepped = kLongAgo;  // An update last began, ended or reached another stage then.
  bool removed = false;

  bool is_encrypted() const { return stored.spec.options.contains("encrypted"); }
  bool was_updated() const { return stepped != kLongAgo; }
};

class History {
 public:
  History(World& world, Verdicts& verdicts) : world_(world), verdicts_(verdicts) {}

  // Returns false if another manager has applied the entry before.
  bool apply(uint64_t index, const std::vector<manager::Change>& changes);
  // Continues from the first state of a forced or restored cluster.
  void recover(const manager::Store& store);
  // Takes note of the tasks and endpoints that the managers of an earlier generation still create.
  void apply_astray(const std::vector<manager::Change>& changes);

  uint64_t generation() const { return generation_; }
  Instant last_recovery() const { return last_recovery_; }
  // Whether a recovered state lacked the endpoint, or had it although it was already released.
  bool is_rewound(const EndpointId& id) const { return rewound_endpoints_.contains(id); }
  uint64_t index() const { return index_; }
  const std::map<manager::ServiceId, ServiceFacts>& services() const { return services_; }
  const TaskFacts& task(const manager::TaskId& id) const { return tasks_.at(id); }
  const ServiceFacts& service_of(const TaskFacts& task) const {
    return services_.at(task.stored.service_id);
  }
  // The reference stays valid, and follows a node that has yet to join.
  const NodeFacts& node(const NodeId& id) { return nodes_[id]; }
  // Returns a task of the slot that was told to start later, preferably an extra one, or null.
  const TaskFacts* successor_of(const TaskFacts& task) const;
  // Returns true if the task was stopped for one that takes its replica back to a node. That needs
  // several replicas, and no lasting storage.
  bool moves_back(const TaskFacts& task) const;
  const std::map<EndpointId, manager::Endpoint>& endpoints() const { return endpoints_; }
  const std::map<NetworkId, NetworkFacts>& networks() const { return networks_; }
  const std::string& network_name(const NetworkId& network) const {
    return networks_.at(network).stored.spec.name;
  }
  Instant last_removal() const { return last_removal_; }  // of a node, or of gossip keys
  Duration eviction_hold() const { return eviction_hold_; }

 private:
  void note_placement(TaskFacts& task);
  void note(const manager::Task& task, bool removed);
  void note(const manager::Service& service, bool removed);
  void note(const manager::Node& node, bool removed);
  void note(const manager::Endpoint& endpoint, bool removed);
  void note(const manager::Network& network, bool removed);
  void note(const manager::Cluster& cluster, bool removed);
  void note(const auto& /*other*/, bool /*removed*/) {}

  World& world_;
  Verdicts& verdicts_;
  uint64_t generation_ = 0;
  uint64_t index_ = 0;
  Instant last_recovery_ = kLongAgo;
  std::set<EndpointId> rewound_endpoints_;
  manager::GossipKeyRing gossip_keys_;
  std::map<manager::TaskId, TaskFacts> tasks_;
  std::map<SlotId, std::vector<const TaskFacts*>> started_;
  std::map<SlotId, std::map<NodeId, Instant>> left_during_hold_;
  std::map<manager::TaskId, const TaskFacts*> relieved_by_;
  std::map<manager::ServiceId, ServiceFacts> services_;
  std::map<NodeId, NodeFacts> nodes_;
  std::map<EndpointId, manager::Endpoint> endpoints_;  // only those that exist
  std::map<NetworkId, NetworkFacts> networks_;
  Instant last_removal_ = kLongAgo;
  Duration eviction_hold_{};
};

}  // namespace shoal::cluster_sim::judge
