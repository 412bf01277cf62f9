// ClusterApi: what control.Cluster means. Reads and changes on the leader; elsewhere the call goes
// there (leader_calls.h).
//
// Reads see everything acknowledged before them (read index). Changes are planned by
// manager/control, committed, applied, and only then answered. Promotion is a change of a node's
// desired role, which the node follows; demotion first takes the member out of the raft group.
//
// Thread rule: handle() and after() from any thread, everything else on the strand.
#pragma once

#include "base/types/health_warning.h"
#include "base/types/lifetime.h"
#include "manager/api/cluster_call.h"
#include "manager/api/leader_calls.h"
#include "manager/api/log_calls.h"
#include "manager/api/raft_members.h"
#include "manager/api/task_exec_relay.h"
#include "manager/control/commands.h"
#include "proto/control.pb.h"

namespace shoal::manager {

class ClusterApi final : public ClusterHandler {
 public:
  ClusterApi(Strand& strand, Replica& replica, LeaderCalls& calls, RaftMembers& members,
             LogCalls& logs)
      : strand_(strand), replica_(replica), calls_(calls), members_(members), logs_(logs) {}

  // Supplies the warnings that node listings show.
  using HealthOf = std::function<std::vector<HealthWarning>(const Node&)>;
  void set_health_source(HealthOf health_of) { health_of_ = std::move(health_of); }
  // The same for the summaries of tunnel paths. The function may return null.
  using TunnelOf = std::function<const common::TunnelSummary*(const NodeId&)>;
  void set_tunnel_source(TunnelOf tunnel_of) { tunnel_of_ = std::move(tunnel_of); }

  // Supplies the leader's way to serve CallNode. The last argument receives the node's response.
  using NodeRelay = std::function<void(const shoal::control::CallNodeRequest&, Duration timeout,
                                       std::function<void(Result<std::string>)>)>;
  void set_node_relay(NodeRelay relay) { node_relay_ = std::move(relay); }
  void set_exec_ports(TaskExecRelay::Ports ports) { execs_.emplace(replica_, std::move(ports)); }

  // Supplies `shoal raft yield` and `forget`, which concern this manager and need no leader.
  void set_split_commands(std::function<Status()> yield, std::function<Status()> forget) {
    yield_ = std::move(yield);
    forget_ = std::move(forget);
  }

  using ServeCall = std::function<void(const std::shared_ptr<ClusterCall>&, const StatusDone&)>;
  void set_network_updater(ServeCall serve) { update_network_ = std::move(serve); }
  void set_data_mover(ServeCall serve) { move_service_ = std::move(serve); }

  void handle(std::shared_ptr<ClusterCall> call) override;
  void open(std::shared_ptr<LogStream> stream) override;
  void after(std::function<void()> work) override { strand_.post(std::move(work)); }

 private:
  using CallPtr = std::shared_ptr<ClusterCall>;

  void start(const CallPtr& call);
  // As the leader. `done` once.
  void execute(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void read(const CallPtr& call, const StatusDone& done);
  Status answer_read(const ClusterCall& call);
  common::Node node_view(const Node& node) const;

  void raft_status(const CallPtr& call);
  void call_node(const CallPtr& call, rpc::Deadline deadline, StatusDone done);
  void get_join_token(const CallPtr& call, const std::string& request_id, StatusDone done);
  // autolock.cc
  void get_unlock_key(const CallPtr& call, const std::string& request_id, StatusDone done);
  void update_cluster(const CallPtr& call, const std::string& request_id, StatusDone done);
  void update_settings(const CallPtr& call, StatusDone done);
  Status inspect_cluster(const ClusterCall& call);
  void update_node(const CallPtr& call, StatusDone done);
  void remove_node(const CallPtr& call, bool retry, StatusDone done);
  void remove_worker(const CallPtr& call, bool retry, StatusDone done);

  // network_calls.cc
  void create_network(const CallPtr& call, const LeaderCalls::Call& now, const StatusDone& done);
  void remove_network(const CallPtr& call, const LeaderCalls::Call& now, const StatusDone& done);
  void release_endpoint(const CallPtr& call, bool retry, StatusDone done);

  // service_calls.cc
  void create_service(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void update_service(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void remove_service(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void prepare_ingress(std::function<Result<Command>()> build, StatusDone then);
  Status answer_service_read(const ClusterCall& call);

  // file_calls.cc
  void create_file(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void remove_file(const CallPtr& call, const LeaderCalls::Call& now, StatusDone done);
  void update_file(const CallPtr& call, StatusDone done);
  Status answer_file_read(const ClusterCall& call);

  control::Draw draw() { return {replica_.wall(), replica_.rng()}; }

  Strand& strand_;
  Replica& replica_;
  LeaderCalls& calls_;
  RaftMembers& members_;
  LogCalls& logs_;
  HealthOf health_of_;
  TunnelOf tunnel_of_;
  NodeRelay node_relay_;
  std::optional<TaskExecRelay> execs_;
  std::function<Status()> yield_;
  std::function<Status()> forget_;
  ServeCall update_network_;
  ServeCall move_service_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
