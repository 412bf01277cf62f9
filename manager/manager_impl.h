// ManagerImpl runs an Assembly (assembly.h) on RocksDB, TLS and gRPC. It adds the work that needs
// them: the CA, the data key, joining, backups and the recovery from a lost quorum.
//
// Made off or on the strand; everything else on it. Components that post to the strand hold tokens
// that die with them, on the strand.
#pragma once

#include <future>

#include "base/types/lifetime.h"
#include "manager/api/ca_rotation.h"
#include "manager/api/ca_service.h"
#include "manager/api/cluster_service.h"
#include "manager/api/membership_service.h"
#include "manager/assembly.h"
#include "manager/cluster_events.h"
#include "manager/dispatcher/grpc_service.h"
#include "manager/joiner.h"
#include "manager/manager.h"
#include "manager/quorum.h"
#include "manager/raft_gate.h"
#include "manager/raft_guard.h"
#include "manager/recovery/new_group.h"
#include "manager/recovery/quorum_survey.h"
#include "manager/recovery/succession.h"
#include "manager/security/data_key.h"
#include "manager/security/tls_contexts.h"
#include "manager/tables/state_machine.h"
#include "raft/driver/driver.h"
#include "raft/storage/store.h"
#include "raft/transport/transport.h"

namespace shoal::manager {

// When the data key is compared with the cluster's unlock key again: after a start, by when the log
// is replayed, and after a disk that refused.
inline constexpr Duration kFollowKeyAgain = std::chrono::seconds(5);
// While the data key is replaced. A failed attempt may have filled the disk, so the next one waits.
inline constexpr Duration kResealPoll = std::chrono::milliseconds(50);
inline constexpr Duration kResealAgain = std::chrono::seconds(30);
// How often join() looks whether this member has caught up.
inline constexpr Duration kJoinPoll = std::chrono::milliseconds(50);
// Without a leader for so long, and too few voters heard of: the quorum is lost. An election takes
// 1.5 s, 3 s after a split vote.
inline constexpr Duration kNoLeaderPatience = std::chrono::seconds(4);
// A member not heard of for so long does not answer. Who looks for a leader asks at least each
// second.
inline constexpr Duration kSilentMember = std::chrono::seconds(3);
inline constexpr Duration kQuorumPoll = std::chrono::milliseconds(500);

class ManagerImpl final : public Manager {
 public:
  ManagerImpl(ManagerConfig config, Strand& strand, Clock& clock, Rng& rng, DataKey data_key,
              std::unique_ptr<raft::RocksLogStore> log, std::unique_ptr<StateMachine> machine);
  ~ManagerImpl() override;

  void bootstrap(InitCluster init, Done done) override;
  void join(std::vector<HostPort> managers, Duration timeout, Done done) override;
  void cancel_join() override;
  Status resume() override;
  void look_for_successor(const std::vector<HostPort>& addresses) override;
  void require_no_quorum(Done done) override;
  void refound(std::optional<Restoration> from, Done done) override;
  void backup(std::function<void(Result<Copy>)> done) override;
  std::vector<grpc::Service*> cluster_port_services() override;
  void take_raft_link(UniqueFd socket) override;
  void take_logs(const Caller& node, const dispatch::SendLogsRequest& chunk, Done done) override {
    assembly_->dispatcher().take_logs(node, chunk, std::move(done));
  }
  ClusterHandler& local_cluster() override { return assembly_->api(); }
  const Store& store() const override { return machine_->store(); }
  void read(Done done) override { assembly_->read(std::move(done)); }
  std::string unlock_key() const override { return data_key_.unlock_key(); }
  crypto::StoreKeys node_secrets() const override;
  std::optional<RegistryCredentials> registry_credentials(const ServiceId& service,
                                                          const std::string& image) const override;
  Result<OwnCertificate> issue_own_certificate(const OwnCertificate& current,
                                               const std::string& csr) const override;
  void reload_identity() override;
  std::vector<HostPort> silent_peers() const override;
  ManagerStatus status() const override;
  ManagerMetrics metrics() const override;
  void on_leader_change(std::function<void(const ManagerStatus&)> callback) override {
    leader_callback_ = std::move(callback);
  }
  void on_removed(std::function<void()> callback) override {
    removed_callback_ = std::move(callback);
  }
  void leave_and_stop(Duration timeout, Done done) override;
  void stop() override;

 private:
  std::unique_ptr<Assembly> make_assembly();
  raft::Driver* driver() const { return assembly_->driver(); }
  raft::RaftId own_raft_id() const { return assembly_->raft_id(); }

  // Assembly::Hooks
  void leader_changing(raft::RaftId leader, bool is_self);
  void leader_changed();
  std::optional<Error> quorum_lost() const;
  void describe_raft(shoal::control::GetRaftStatusResponse& out) const;

  void receive_raft(raft::Message message);
  void make_driver(uint64_t raft_id, std::vector<raft::Member> peers);
  Status start_member(const RaftMemberFile& file);
  void propose_init();
  void wait_until_caught_up();
  void finish_pending(const Status& status);

  // manager_keys.cc
  void follow_unlock_key();
  Status store_data_key(const std::string& unlock_key, uint64_t version);
  Status commit_member(const RaftMemberFile& file);
  void reseal_stores();
  void finish_key_replacement();

  Result<NewGroup> plan_refound(std::optional<Restoration> from);
  void start_refounded(const RaftMemberFile& member);
  void finish_refound();
  Result<Copy> make_backup(std::string notice) const;
  bool answers(const raft::MemberStatus& member, bool leading) const;
  QuorumView quorum() const;
  void watch_quorum();
  std::optional<QuorumView> quorum_without_leader() const;
  std::unique_ptr<Succession> make_succession();
  void refused_by(raft::RaftId member, uint64_t generation);
  std::string member_name(const raft::Member& member) const;

  const ManagerConfig config_;
  Strand& strand_;
  Clock& clock_;
  Rng& rng_;
  DataKey data_key_;
  std::string data_key_error_;                  // why it does not follow the cluster's unlock key
  std::string reseal_error_;                    // why its replacement has not finished
  std::vector<std::future<Status>> resealing_;  // the stores that are being rewritten
  std::unique_ptr<raft::RocksLogStore> log_;
  std::unique_ptr<StateMachine> machine_;
  RaftGuard guard_;
  ClusterEvents events_;
  RaftGate gate_;
  std::unique_ptr<Timer> join_timer_;
  std::unique_ptr<Timer> quorum_timer_;
  std::unique_ptr<Timer> key_timer_;
  std::unique_ptr<Timer> reseal_timer_;
  std::unique_ptr<Assembly> assembly_;
  std::unique_ptr<QuorumSurvey> survey_;
  std::unique_ptr<Succession> succession_;
  std::unique_ptr<DispatchService> dispatch_service_;
  std::unique_ptr<ClusterService> cluster_service_;
  std::unique_ptr<CaService> ca_service_;
  std::unique_ptr<CaSupervisor> ca_supervisor_;
  std::unique_ptr<MembershipService> membership_service_;
  std::unique_ptr<Joiner> joiner_;
  TlsContexts tls_;
  std::unique_ptr<raft::NetTransport> transport_;

  uint64_t leader_changes_ = 0;
  std::optional<Command> init_;  // to be proposed by bootstrap() once this member leads
  Done pending_;                 // of bootstrap() or join()
  Instant join_deadline_;
  bool refounding_ = false;                  // pending_ is refound()'s
  std::optional<RaftMemberFile> refounded_;  // to be written once it leads
  std::map<raft::RaftId, Instant> heard_;    // of other members, by messages
  std::optional<Instant> no_leader_since_;   // none while there is one, or raft does not run
  bool stopped_ = false;
  std::function<void(const ManagerStatus&)> leader_callback_;
  std::function<void()> removed_callback_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
