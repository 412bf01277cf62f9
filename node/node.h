// Node: this host's part in a cluster, from nothing to member and back.
//
//   inactive --init, join--> active (worker) <--promote, demote--> active (worker and manager)
//       ^---------------------------leave------------------------------'
//
// A manager that lost the others goes on alone by `init --force-new-cluster`; `restore` is an init
// from a backup. Both also work in place on a manager that has lost its state.
// A manager whose state is locked (autolock) starts as a worker only, and is whole after unlock().
//
// Changes of this state run one after the other on a thread of their own (they block on disk and
// managers). node.state is the commit point: what failed before it leaves nothing; what is found
// without it at start is rubbish and removed.
//
// The host's own networks (HostPart) are there in every state, and no change of state touches them.
//
// Thread rule: start(), stop() from main; the methods of api::Lifecycle from any thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "api/backend/attachments.h"
#include "api/backend/backend.h"
#include "api/backend/cluster_router.h"
#include "api/backend/lifecycle.h"
#include "base/runtime/system_ports.h"
#include "base/types/backoff.h"
#include "base/types/health_warning.h"
#include "node/host_part.h"
#include "node/interruption.h"
#include "node/life_signs.h"
#include "node/manager_move.h"
#include "node/manager_part.h"
#include "node/process/client_group.h"
#include "node/worker_part.h"
#include "proto/control.pb.h"

namespace shoal::diagnose {
class FlowRecorder;
}

namespace shoal::node {

class CertificateKeeper;
class HostWatch;
struct Renewed;

class Node final : public api::Lifecycle {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  // From the certificate to a session with the leader.
  static constexpr std::chrono::milliseconds kRegisterTimeout{15'000};
  static constexpr std::chrono::milliseconds kBootstrapTimeout{30'000};
  // Of a new raft member: it has to take over the cluster's state first.
  static constexpr std::chrono::milliseconds kRaftJoinTimeout{30'000};
  static constexpr std::chrono::milliseconds kRaftLeaveTimeout{10'000};
  static constexpr std::chrono::milliseconds kLeaveTimeout{20'000};
  // After a role change that failed.
  static constexpr Duration kRoleRetry = std::chrono::seconds(2);
  // Docker's bound: a shorter validity leaves no time for a manager to come back.
  static constexpr Duration kShortestCertExpiry = std::chrono::hours(1);
  // Less than the root certificate's.
  static constexpr Duration kLongestCertExpiry = std::chrono::hours(24 * 3650);

  // `missing`: kernel features that this host lacks, as sentences for status, and their names.
  struct Missing {
    std::vector<std::string> names;
    std::vector<std::string> sentences;
  };

  // `shortest_expiry`: of certificates that init may be asked for.
  Node(Paths paths, Config config, ClientGroup group, Missing missing, Duration shortest_expiry,
       Strand& strand, Clock& clock, Rng& rng);
  ~Node() override;

  // Goes on from what is on disk. kDataLoss and the like: the daemon must not run on it.
  Status start();
  // Ends the node's parts; the data plane stays as it is. A change of state under way is given up,
  // and undone or taken up again at the next start.
  void stop();

  // What of a configuration may change while the daemon runs; blocks, not on the strand.
  void configure(const Config& config);

  // Describes the node's state in one line. It waits for the strand, so it must not run there.
  std::string summary();

  void init(control::InitRequest request, Done<control::InitResponse> done) override;
  void join(control::JoinRequest request, Done<control::JoinResponse> done) override;
  void leave(bool force, Done<control::LeaveResponse> done) override;
  void backup(Done<control::BackupChunk> done) override;
  void restore(const control::RestoreChunk& backup, Done<control::RestoreResponse> done) override;
  void unlock(std::string key, Done<control::UnlockResponse> done) override;
  void status(Done<control::StatusResponse> done) override;

  // Between start() and the end of this object.
  api::Backend& backend() { return *backend_; }

 private:
  // On the lifecycle thread (node_init.cc, node_join.cc, node_role.cc, node_refound.cc).
  Result<control::InitResponse> do_init(const control::InitRequest& request);
  Result<Identity> plan_init(const control::InitRequest& request,
                             manager::InitCluster& cluster) const;
  // What init and restore have in common: addresses, ports and role of a first manager.
  Result<Identity> plan_manager(const control::InitRequest& request, uint16_t data_path_port) const;
  Result<control::InitResponse> do_force_new_cluster(const control::InitRequest& request);
  Result<control::RestoreResponse> do_restore(const control::InitRequest& settings,
                                              const std::string& file,
                                              const std::string& unlock_key);
  // Replaces this node's manager with the only one of a new generation. Its state is `from` if
  // that is given, and otherwise the manager's own.
  Status refound_here(Identity identity, std::optional<manager::Restoration> from);
  Status check_restorable_here(const manager::Cluster& cluster);
  Result<manager::Restoration> salvage_own_state();
  bool is_manager_without_state() const;
  void expire_superseded_state();
  Result<Identity> plan_restore(const control::InitRequest& settings,
                                const manager::Cluster& cluster,
                                manager::Restoration& restoration) const;
  Result<control::JoinResponse> do_join(const control::JoinRequest& request);
  Result<Identity> plan_join(const control::JoinRequest& request,
                             const std::vector<HostPort>& remotes) const;
  Status do_leave(bool force);
  // What a worker leaves on its host and with the managers goes, in time or by force.
  void leave_worker();
  Status do_unlock(const std::string& key);
  void set_locked(bool locked);
  void follow_role(manager::Role wanted);
  Status promote();
  // `superseded`: no other manager is known to hold this state, so a copy is kept.
  Status forget_manager(bool superseded);
  // Stops this node's manager, if it has one, and removes its state.
  Status resign_manager();
  Status demote();

  // These keep the certificate valid (node_certificate.cc).
  std::unique_ptr<CertificateKeeper> make_keeper();
  void schedule_renewal();
  Status renew();
  Result<Renewed> sign_own_certificate(const Identity& identity);  // on the keeper's thread
  Status take_renewal(const Identity& from, const Renewed& renewed);
  Status install_certificate(const Renewed& renewed);

  // These follow the host's addresses, MTU and hostname (node_address.cc).
  void watch_host();  // on the strand
  void follow_host();
  // Returns `identity` with the addresses to use now, and persists a change.
  Identity follow_addresses(const Identity& identity);
  void relocate_worker(const Identity& identity);
  void follow_manager_move(const Identity& identity);
  Status reopen_manager(const Identity& identity, const std::string& unlock_key);

  // These keep the manager of a cloned host out of raft (node_clone.cc).
  Status resume_manager(const Identity& identity);
  Status resume_manager_unless_copied(const Identity& identity);
  // Starts the manager without waiting any longer, unless this host was refused as a clone.
  Status release_held_manager(const Identity& identity);
  void follow_standing(const worker::Standing& standing);

  Status start_host();
  void start_containers();
  // Goes on as a node of a cluster, if it is one.
  Status start_cluster();
  void stop_host();
  Status start_worker(const Identity& identity);
  void stop_worker();
  // `unlock_key`: 32 bytes, of a locked state.
  Status open_manager(const Identity& identity, const std::string& unlock_key = {});
  // The first manager of a cluster, whose state `fill` proposes; `what` names it in errors. Nothing
  // is left of it when it fails.
  Status start_as_first(const Identity& identity, const std::string& what,
                        const std::function<Status()>& fill);
  void stop_manager();
  // Undoes a failed init or join: nothing of it is left.
  void forget_everything();
  void set_identity(std::optional<Identity> identity);
  Status require_inactive() const;
  Status require_running() const;  // not stopping
  // Runs `work` on the lifecycle thread unless the daemon is stopping.
  void later(std::function<void()> work);

  // On the strand.
  void on_cluster(const worker::ClusterInfo& cluster);
  void fill_status(control::StatusResponse& out) const;
  // All of this node's warnings: those of health::current(), and those that its parts hold.
  std::vector<HealthWarning> health_warnings() const;
  void add_cluster_warnings(std::vector<HealthWarning>& out) const;
  void fill_managers(control::StatusResponse& out) const;
  void fill_raft(control::StatusResponse& out) const;
  bool knows_other_managers() const;
  worker::OwnManager own_manager() const;
  void on_manager_removed();
  void want_role(manager::Role role);
  void check_role();

  const Paths paths_;
  const Config config_;  // as of the start
  const ClientGroup group_;
  const Missing missing_;
  const Duration shortest_expiry_;
  manager::NodeDescription description_;  // lifecycle thread only
  Strand& strand_;
  Clock& clock_;
  Rng& rng_;
  api::Parts parts_;  // strand only
  api::ClusterRouter router_;
  api::Attachments attachments_;
  GossipSigns life_signs_;

  // Lifecycle thread only.
  std::optional<Identity> identity_;
  std::unique_ptr<HostPart> host_part_;  // from start() to stop()
  std::unique_ptr<worker::Containers> containers_;
  std::unique_ptr<diagnose::FlowRecorder> flows_;
  std::unique_ptr<api::Backend> backend_;
  std::unique_ptr<WorkerPart> worker_part_;
  std::unique_ptr<ManagerPart> manager_part_;
  std::unique_ptr<HostWatch> host_watch_;
  ManagerMove manager_move_;
  Instant next_expiry_;  // of superseded manager state

  bool join_interrupted_ = false;  // by the `leave --force` that is next in the queue
  bool locked_ = false;            // the manager's state waits for the unlock key
  bool manager_held_ = false;      // The manager is stopped, because this host may be a clone.

  // Strand only: what the lifecycle thread has set up, for reading.
  std::optional<Identity> view_;
  manager::Labels engine_labels_view_;
  HostPart* host_view_ = nullptr;
  worker::LocalNetworks* local_view_ = nullptr;
  WorkerPart* worker_view_ = nullptr;
  manager::Manager* manager_view_ = nullptr;
  const ManagerPart* manager_part_view_ = nullptr;
  std::string busy_;  // "joining", for status; empty when settled
  bool locked_view_ = false;
  std::string role_error_;
  manager::Role wanted_role_ = manager::Role::kWorker;
  bool role_pending_ = false;       // a change of role is under way
  bool removal_pending_ = false;    // The manager was removed before the worker had started.
  bool joining_managers_ = false;   // waits to be let in, and to catch up
  bool raft_join_pending_ = false;  // a manager by certificate, not yet a member
  std::unique_ptr<Timer> host_timer_;
  std::unique_ptr<Timer> role_timer_;
  Backoff role_backoff_{kRoleRetry, 8 * kRoleRetry};

  std::stop_source stopping_;
  Interruption join_work_;  // a user's join
  Interruption role_work_;  // a promotion or demotion, which is retried later
  std::unique_ptr<CertificateKeeper> keeper_;
  WorkThread lifecycle_;  // last: joined first
};

}  // namespace shoal::node
