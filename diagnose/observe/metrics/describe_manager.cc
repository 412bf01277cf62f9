// The metrics of a manager; see describe.h.
#include <algorithm>

#include "diagnose/observe/metrics/describe.h"

namespace shoal::diagnose::metrics {
namespace {

using manager::ClusterMetrics;

size_t beyond_cap(size_t count) { return count - std::min(count, kMaxNamed); }

void add_states(ClusterMetrics& cluster, Families& out) {
  using manager::NodeState;
  Family nodes = out.gauge("shoal_nodes", "Nodes of the cluster by state.");
  nodes.add({{"state", "ready"}}, cluster.nodes[NodeState::kReady]);
  nodes.add({{"state", "down"}}, cluster.nodes[NodeState::kDown]);
  nodes.add({{"state", "unknown"}}, cluster.nodes[NodeState::kUnknown]);

  using enum manager::TaskState;
  for (const auto state : {kNew, kPending, kAssigned, kAccepted, kPreparing, kReady, kStarting,
                           kRunning, kComplete, kShutdown, kFailed, kRejected, kOrphaned}) {
    cluster.tasks.try_emplace(state);
  }
  Family tasks = out.gauge("shoal_tasks", "Tasks by state, including the task history.");
  for (const auto& [state, count] : cluster.tasks) tasks.add({{"state", name_of(state)}}, count);
}

// The fullest subnets keep their names, so that an alert can name them.
void add_subnets(std::vector<ClusterMetrics::Subnet>& subnets, Families& out) {
  std::ranges::stable_sort(subnets, std::greater(), [](const ClusterMetrics::Subnet& subnet) {
    const manager::SubnetUsage& usage = subnet.usage;
    return static_cast<double>(usage.used) / static_cast<double>(std::max<uint64_t>(usage.size, 1));
  });
  Family size = out.gauge("shoal_ipam_addresses", "Addresses that a subnet can allocate.");
  Family used = out.gauge("shoal_ipam_addresses_used", "Allocated addresses of a subnet.");
  for (size_t i = 0; i < subnets.size(); ++i) {
    const std::string network = i < kMaxNamed ? subnets[i].network : kOther;
    const std::string subnet = i < kMaxNamed ? subnets[i].usage.subnet.str() : kOther;
    size.add({{"network", network}, {"subnet", subnet}}, subnets[i].usage.size);
    used.add({{"network", network}, {"subnet", subnet}}, subnets[i].usage.used);
  }
  out.set_folded("subnet", beyond_cap(subnets.size()));
}

// The services that lack tasks keep their names, so that an alert can name them.
void add_services(std::vector<ClusterMetrics::Replicas>& services, Families& out) {
  std::ranges::stable_partition(services, [](const ClusterMetrics::Replicas& service) {
    return service.running < service.desired;
  });
  Family desired = out.gauge("shoal_service_desired_replicas", "Tasks that a service should run.");
  Family running = out.gauge("shoal_service_running_replicas", "Running tasks of a service.");
  for (size_t i = 0; i < services.size(); ++i) {
    const std::string name = i < kMaxNamed ? services[i].service : kOther;
    desired.add({{"service", name}}, services[i].desired);
    running.add({{"service", name}}, services[i].running);
  }
  out.set_folded("service", beyond_cap(services.size()));
}

}  // namespace

void add_manager_metrics(manager::ManagerMetrics metrics, Families& out) {
  out.gauge("shoal_raft_has_leader", "1 if this manager knows a leader.").add(metrics.has_leader);
  out.gauge("shoal_raft_is_leader", "1 if this manager is the leader.")
      .add(metrics.cluster.has_value());
  out.counter("shoal_raft_leader_changes_total", "Times that this manager learned of a leader.")
      .add(metrics.leader_changes);
  out.gauge("shoal_raft_term", "The current Raft term.").add(metrics.term);
  out.gauge("shoal_raft_election_timeout_seconds", "The shortest wait for a silent leader.")
      .add(metrics.election_timeout_seconds);
  out.gauge("shoal_raft_commit_index", "The last committed log entry.").add(metrics.commit_index);
  out.gauge("shoal_raft_applied_index", "The last applied log entry.").add(metrics.applied_index);
  out.gauge("shoal_raft_voters", "Managers that have a vote.").add(metrics.voters);
  if (!metrics.cluster) return;

  ClusterMetrics& cluster = *metrics.cluster;
  out.gauge("shoal_raft_reachable_voters", "Voters that the leader reaches, including itself.")
      .add(cluster.reachable_voters);
  out.gauge("shoal_sessions", "Nodes that have a session with the leader.").add(cluster.sessions);
  add_states(cluster, out);
  add_subnets(cluster.subnets, out);
  add_services(cluster.services, out);
}

}  // namespace shoal::diagnose::metrics
