// Scheduler: which node runs a task. It holds what each node has and carries, told by the leader as
// that changes; place() chooses for many tasks of one kind at once, O(log nodes) each.
//
// A node is suitable when it is ready and active, supports the image's platform, satisfies all
// constraints, has memory, CPUs, generic resources, ports and replicas left, has SCTP if the
// service publishes an SCTP port, and is not hung.
//
// Tasks are spread over the values of the preferred labels, outermost first. The count of a label
// value includes the tasks on its unsuitable nodes, and excludes tasks that are stopping. Within a
// value, the node with the fewest tasks of the service wins, then the node with the fewest tasks
// overall.
//
// Two things come before the spread. A node that is impaired, for example by a full disk, or on
// which the service keeps failing, gets a task only if no sound node is suitable. Among equally
// sound nodes, a retry avoids the nodes on which its slot has failed.
//
// Most services are small, so one of the least loaded nodes has none of their tasks, and that node
// wins. Any other service gets a Ranking. It costs O(nodes) once, and each later use only ranks the
// nodes that have changed since. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "manager/scheduler/generic_pool.h"
#include "manager/scheduler/ranking.h"
#include "model/placement/constraint.h"
#include "model/services.h"

namespace shoal::manager {

// In NodeDescription::features: programs there can use SCTP.
inline constexpr char kSctpFeature[] = "sctp";

class Scheduler {
 public:
  // So many ends within kFailuresWithin, and a node is taken last for that service.
  static constexpr size_t kMostFailures = 5;
  static constexpr Duration kFailuresWithin = std::chrono::minutes(5);
  // So many of the least loaded nodes are tried before a service gets a ranking.
  static constexpr size_t kMaxTriedNodes = 16;
  // All rankings together have at most so many entries, of about 250 bytes each. The ranking that
  // was used longest ago goes first.
  static constexpr size_t kMaxRankedNodes = 100'000;

  // Adds or changes it; its tasks stay. Zeros in `capacity`: not known, and not looked at.
  void set_node(const Node& node, const Resources& capacity);
  void remove_node(const NodeId& id);
  const Node* node(const NodeId& id) const;  // as it was set; null: not known

  // Frees the cached ranking of a service. Call it when the service is removed.
  void drop_ranking(const ServiceId& service);

  // Tasks that are on a node and not over. A node that is not known is passed over. The generic
  // resources in `spec` are those that the task was given, if that is known.
  void add_task(const NodeId& node, const Service& service, const TaskSpec& spec);
  void remove_task(const NodeId& node, const Service& service, const TaskSpec& spec);
  // Marks one added task as stopping, or removes the mark. A stopping task still holds resources.
  void count_stopping(const NodeId& node, const ServiceId& service, bool stopping);
  void note_failure(const NodeId& node, const ServiceId& service, WallTime now);

  struct Placed {
    std::vector<NodeId> nodes;  // one for each task, and already counted there
    // When these are fewer than asked for: why, and what to do.
    std::string refusal;
  };
  // The nodes on which the earlier tasks of a slot have failed. The last one is avoided most.
  using Avoided = std::vector<NodeId>;
  // `spec`: a revision of the service that was checked (constraints can be read). `avoided` is
  // empty, or has an entry for each task.
  Placed place(const Service& service, const TaskSpec& spec, size_t count, WallTime now,
               std::span<const Avoided> avoided = {});
  // Returns true if any node is suitable.
  bool has_room(const Service& service, const TaskSpec& spec, WallTime now);
  // Counts the nodes that place() and has_room() have looked at.
  size_t visited_nodes() const { return visited_nodes_; }
  // Returns why the node is unsuitable whatever tasks it has, or nothing.
  static std::optional<Obstacle> excludes(const Node& node, const TaskSpec& spec);
  // Returns "" if a global service can have a task on the node, or else "(REASON): REMEDY".
  std::string refuses(const NodeId& node, const Service& service, const TaskSpec& spec) const;
  // Returns "" if the node is suitable, or else only the reason.
  std::string obstacle_on(const NodeId& node, const Service& service, const TaskSpec& spec) const;
  // Returns true if the node hangs, and is suitable otherwise.
  bool only_hangs(const NodeId& node, const Service& service, const TaskSpec& spec) const;
  // Returns the generic resources that one more task gets on the node, or nothing if too few are
  // free. They count once add_task() has been called with them.
  std::optional<GenericResources> assign(const NodeId& node, const TaskSpec& spec) const;

 private:
  using Rank = std::tuple<size_t, NodeId>;  // The number excludes the tasks that are stopping.
  struct Load {
    Node node;
    Resources capacity;
    Resources reserved;  // without the generic resources
    GenericPool generic;
    size_t tasks = 0;
    size_t stopping_tasks = 0;
    std::map<ServiceId, size_t> of_service;
    std::map<ServiceId, size_t> stopping;                // a part of of_service
    std::multiset<std::pair<Protocol, uint16_t>> ports;  // held on the host itself
    std::map<ServiceId, std::vector<WallTime>> failures;
    std::optional<Rank> rank;  // in least_loaded_
    uint64_t changed_at = 0;   // in changes_

    size_t active_tasks(const ServiceId& service) const;
    // Returns until when the service is taken to keep failing here, if that is `now` or later.
    std::optional<WallTime> failing_until(const ServiceId& service, WallTime now) const;
  };
  struct Ranked {
    // The ranking holds for these two.
    TaskSpec spec;
    std::vector<ServicePort> ports;

    std::vector<NodeLabel> spread;
    Ranking ranking;
    std::set<std::pair<WallTime, NodeId>> failing;  // by the end of the penalty
    uint64_t ranked_at = 0;                         // It has the changes up to this one.
    uint64_t used_at = 0;                           // in uses_
  };

  std::optional<Obstacle> why_not(const Load& load, const Service& service,
                                  const TaskSpec& spec) const;
  static std::optional<Obstacle> lacks_resources(const Load& load, const Resources& wanted);
  static std::string explain(const std::map<Obstacle, size_t>& obstacles);
  void put(Load& load, const Service& service, const TaskSpec& spec);
  void note_change(Load& load);
  // Returns the first of the least loaded nodes that passes `test` and is suitable, or an empty ID.
  template <typename Test>
  NodeId try_least_loaded(const Service& service, const TaskSpec& spec, const Test& test);
  Ranked& ranked(const Service& service, const TaskSpec& spec);
  const Ranking& update(Ranked& ranked, const Service& service, WallTime now);

  std::map<NodeId, Load> loads_;
  std::set<Rank> least_loaded_;         // the nodes that are ready, active and not impaired
  uint64_t sequence_ = 0;               // numbers the changes and the uses
  std::map<uint64_t, NodeId> changes_;  // the last one of each node
  std::map<ServiceId, Ranked> rankings_;
  std::map<uint64_t, ServiceId> uses_;  // the last one of each ranking
  size_t visited_nodes_ = 0;
};

}  // namespace shoal::manager
