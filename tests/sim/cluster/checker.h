// Checker holds a run to the cluster's promises. It judges by what really runs on the hosts, and by
// what the operator and the faults have done.
//
//   - An address has one owner, in the store and among the running containers.
//   - A slot of a stop-first service never runs twice, unless the managers had lost the node of one
//     of the two tasks.
//   - A serving task is stopped only after an operator's change, or as the extra task of a held
//     node, or if nobody could hear its node and a successor has been told to start.
//   - After the faults have ended, the cluster comes to rest: see unrest().
#pragma once

#include <array>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace shoal::cluster_sim {

class Checker {
 public:
  // These are the keys of seen().
  static constexpr std::array kSituations = {"a node is declared down",
                                             "a node returns",
                                             "a task starts",
                                             "a slot also runs on a lost node",
                                             "a task is stopped for an update",
                                             "a task is stopped for fewer replicas",
                                             "a task is stopped for a drain",
                                             "a node is held",
                                             "an eviction is undone",
                                             "a task is stopped for being extra",
                                             "a task is stopped for a fault of its node"};

  // A fault's effects may appear this long after its end: a deadline expires, or TCP still backs
  // off.
  static constexpr Duration kAftermath = 30s;

  // It must be created before the first daemon starts.
  explicit Checker(Cluster& cluster);

  // Until then, a fault may keep the host from the leader.
  void note_fault(HostIndex host, Instant until);
  // Runs the world until the cluster has been at rest for a while, or reports a violation.
  void expect_rest(Duration timeout);

  void violation(const std::string& text);
  const std::vector<std::string>& violations() const { return violations_; }
  // Counts the situations that the rules are about, so that a test can see that they occur.
  const std::map<std::string, uint64_t>& seen() const { return seen_; }

 private:
  using SlotId = std::tuple<manager::ServiceId, uint32_t, NodeId>;
  struct TaskFacts {
    manager::ServiceId service;
    SlotId slot;
    NodeId node;
    uint64_t revision = 0;
    Instant created;
    Instant told_to_stop = Instant::max();
    bool reported = false;  // The managers knew that it ran when they told it to stop.
    bool extra = false;     // It was created beside a task on a held node.
  };
  struct ServiceFacts {
    manager::Service current;
    Instant shrunk;  // It last lost replicas, or was removed, then.
    bool ever_start_first = false;
  };
  // These say when the node was last in each condition, or Instant::max() while it is.
  struct NodeFacts {
    Instant down;
    Instant drained;
    Instant held;
  };

  void applied(raft::Index index, const std::vector<manager::Change>& changes);
  void note(const manager::Task& task);
  void note(const manager::Service& service, bool removed);
  void note(const manager::Node& node);
  void note(const manager::Endpoint& endpoint, bool removed);
  void starting(HostIndex host, const Container& container);
  void stopping(HostIndex host, const Container& container);
  // Returns null if there is no reason to stop the serving task.
  const char* reason_to_stop(HostIndex host, const TaskFacts& task) const;
  // Returns why the cluster is not at rest, or an empty string.
  std::string unrest();
  std::string unrest_of(const manager::Store& store, const manager::Service& service);

  Cluster& cluster_;
  raft::Index applied_ = 0;
  std::map<manager::TaskId, TaskFacts> tasks_;
  std::map<SlotId, std::vector<const TaskFacts*>> started_;  // the tasks that were told to start
  std::map<manager::ServiceId, ServiceFacts> services_;
  std::map<NodeId, NodeFacts> nodes_;
  std::map<std::pair<NetworkId, Ip>, EndpointId> owners_;
  std::vector<Instant> faulty_until_;  // by host
  std::vector<std::string> violations_;
  std::map<std::string, uint64_t> seen_;
};

}  // namespace shoal::cluster_sim
