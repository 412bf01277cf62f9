// Manager: the manager part of one daemon: raft member, state machine, dispatcher, API.
//
//   open()  -> has_state(): resume()
//           -> first manager of a new cluster: bootstrap()
//           -> promoted, or joined with a manager's token: join()
//
// Thread rule: all methods on the strand, unless said otherwise; callbacks run on the strand. The
// gRPC services run on gRPC's threads and post to the strand.
//
// End: stop() on the strand (ends sessions and waiting calls), then the node shuts its gRPC server
// down (not on the strand: it waits for calls, which the strand finishes), then destroys the
// Manager (not on the strand).
//
// The state directory holds raft/ (log and hard state) and tables/ (the state machine), both sealed
// under the key in the file "data_key" (security/data_key.h), and the file "raft_member" with this
// member's raft id and the members it knew when it joined. The tables follow from raft/: damaged,
// they are made anew.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/crypto/sealer.h"
#include "base/ports/ports.h"
#include "base/runtime/strand.h"
#include "base/runtime/unique_fd.h"
#include "base/types/health_warning.h"
#include "base/types/result.h"
#include "manager/api/cluster_call.h"
#include "manager/dispatcher/life_signs.h"
#include "manager/recovery/superseded.h"
#include "model/command.h"
#include "model/security/credentials.h"

namespace shoal::dispatch {
class SendLogsRequest;
}

namespace shoal::manager {

struct ManagerConfig {
  std::string state_dir;  // made if absent
  NodeId self;
  ClusterId cluster;
  HostPort control_address;  // where other managers and workers reach this one's cluster port
  IdentityFiles identity;    // must hold a manager's certificate before a service is called
  std::string unlock_key;    // of a locked state; else empty
  LifeSigns* life_signs = nullptr;         // of the nodes; may be null
  std::function<void()> on_lock_change{};  // Autolock was turned on or off. It runs on the strand.
  // Returns whether the node's files depend on this one of node_secrets(). It runs on the strand.
  std::function<bool(const crypto::Key&)> needs_node_secret{};
};

// A backup to go on from, and who does.
struct Restoration {
  std::vector<Object> objects;
  uint64_t index = 0;
  uint64_t term = 0;
  Node self;               // not among the objects
  bool is_backup = false;  // A backup gets new join tokens, unlike a manager's own damaged files.
};

// PEM: a node's certificate chain, and the roots that it trusts.
struct OwnCertificate {
  std::string certificate;
  std::string roots;
};

struct ManagerStatus {
  struct Member {
    uint64_t raft_id = 0;
    NodeId node;  // empty: not known yet
    HostPort address;
  };
  bool is_leader = false;
  bool is_voter = false;
  NodeId leader;                           // empty: no leader known
  std::optional<HostPort> leader_address;  // its cluster port
  uint64_t raft_id = 0;
  uint64_t leader_raft_id = 0;
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  uint64_t node_version = 0;  // of this node in the store; 0: unknown
  std::vector<Member> members;
  std::optional<HealthWarning> no_quorum;  // Set while this manager is not part of a quorum.
  bool cut_off = false;                    // The quorum exists without this manager.
  bool electing = false;            // It has had no leader for no longer than an election may take.
  bool awaits_node_update = false;  // It has forwarded one, and the leader has not answered yet.
  std::optional<uint64_t> generation;  // of the cluster; absent while this manager has no state
  // A cluster that was forced or restored without this manager, once this manager has met it.
  struct Successor {
    uint64_t generation = 0;
    HostPort address;
  };
  std::optional<Successor> successor;
  // It was restored from a backup, and the former managers go on (recovery/verdict.h).
  bool paused = false;
  std::string error;  // why this manager takes no part or is not safe from a restart; else empty
  std::vector<HealthWarning> warnings;  // about managers that make no progress in raft
  bool halted = false;  // `error` is not about the disk, and `warnings` explains it.
  std::map<std::string, uint64_t> counters;  // by the names of the metrics
};

struct ManagerMetrics;
class Store;

class Manager {
 public:
  using Done = std::function<void(Status)>;

  // Whether `state_dir` holds the state of a raft member. Any thread.
  static bool has_state(const std::string& state_dir);

  // Whether `state_dir` holds a state that opens with the unlock key only. Any thread.
  static bool is_locked(const std::string& state_dir);

  // Returns whether the manager in `state_dir` has met a newer cluster. Any thread.
  static bool has_successor(const std::string& state_dir);

  // Opens (or makes) the state; blocks for the disk. Any thread. kConflict: another process has it
  // open, or the state is locked. kInvalidArgument: `unlock_key` is not the one. kDataLoss:
  // damaged.
  static Result<std::unique_ptr<Manager>> open(ManagerConfig config, Strand& strand, Clock& clock,
                                               Rng& rng);
  virtual ~Manager() = default;

  // First manager of a new cluster; done once the cluster object is applied. The gRPC server need
  // not run yet. `init.node.raft_id` is filled in here. kConflict when there is state already.
  virtual void bootstrap(InitCluster init, Done done) = 0;
  // Asks the leader (found through any of `managers`, cluster ports of other managers) to take this
  // node into the raft group, starts raft, and is done once this member has caught up with the
  // cluster. The gRPC server with cluster_port_services() must be running. The node's certificate
  // must say manager. Retries until `timeout`, then kUnavailable or kDeadlineExceeded; may be
  // called again.
  virtual void join(std::vector<HostPort> managers, Duration timeout, Done done) = 0;
  // Makes a join() in progress fail now.
  virtual void cancel_join() = 0;
  // Goes on from has_state().
  virtual Status resume() = 0;
  // `done` with kConflict while this manager is one of several that can decide: nothing is lost,
  // and founding the group anew would split the cluster. Waits for elections, and asks each other
  // manager. A manager that has met a newer cluster may always go on. Before refound().
  virtual void require_no_quorum(Done done) = 0;
  // Founds the raft group anew with this member alone, in place of resume() or bootstrap(): from
  // its own state (has_state()), or from a backup's, with `self` as the node that goes on. Done
  // once it leads. Networks, addresses, endpoints, CA and nodes stay; the other managers are
  // workers from now on (manager/store/refound.h). kDataLoss, kConflict, kInvalidArgument.
  virtual void refound(std::optional<Restoration> from, Done done) = 0;

  // Asks the managers at `addresses` whether they have superseded this one.
  virtual void look_for_successor(const std::vector<HostPort>& addresses) = 0;

  // A whole backup file (manager/backup) of what is acknowledged now; without a quorum, of what
  // this manager holds, and `notice` says so.
  struct Copy {
    std::string file;
    bool locked = false;  // it opens with the cluster's unlock key only
    std::string notice;
  };
  virtual void backup(std::function<void(Result<Copy>)> done) = 0;

  // For the gRPC server on the cluster port (server_credentials()): Raft, Dispatcher, Ca,
  // Membership, Cluster. Any thread.
  virtual std::vector<grpc::Service*> cluster_port_services() = 0;
  // A connection to the cluster port that begins with raft::kPreface's first byte. Any thread;
  // closed when this manager is not in the raft group (yet).
  virtual void take_raft_link(UniqueFd socket) = 0;
  // Serves dispatch.Dispatcher/SendLogs for a chunk that has come by a stream. `done` is not called
  // if this manager is destroyed first.
  virtual void take_logs(const Caller& node, const dispatch::SendLogsRequest& chunk, Done done) = 0;
  // Answers control.Cluster for the local socket (caller: trusted root), here or by forwarding to
  // the leader. Any thread.
  virtual ClusterHandler& local_cluster() = 0;

  // What the state on disk is sealed under now (autolock), 32 bytes; empty: it is not locked. Also
  // after stop().
  virtual std::string unlock_key() const = 0;
  // Protects the node's TLS key (node/identity/sealed_key.h). It derives from the data key.
  virtual crypto::StoreKeys node_secrets() const = 0;

  // Returns the credentials that this replica has for a service and the registry of `image`. They
  // are for this daemon's own calls to that registry, so no RPC offers them.
  virtual std::optional<RegistryCredentials> registry_credentials(
      const ServiceId& service, const std::string& image) const = 0;

  // This replica. It holds every acknowledged change once read() has succeeded.
  virtual const Store& store() const = 0;
  virtual void read(Done done) = 0;

  // Signs a certificate for this node with this replica's CA. It needs no quorum, because managers
  // whose certificates have expired cannot form one.
  virtual Result<OwnCertificate> issue_own_certificate(const OwnCertificate& current,
                                                       const std::string& csr) const = 0;
  // Makes new connections use the identity files as they are now.
  virtual void reload_identity() = 0;
  // Returns the cluster ports of the raft members that this manager should hear from, but does not.
  virtual std::vector<HostPort> silent_peers() const = 0;

  virtual ManagerStatus status() const = 0;
  // Reads this replica without waiting for a quorum. See manager/manager_metrics.h.
  virtual ManagerMetrics metrics() const = 0;
  // Called on each change of leader (also to "none"), and when a leader's address becomes known.
  virtual void on_leader_change(std::function<void(const ManagerStatus&)> callback) = 0;
  // Called when raft has removed this member (demoted, or removed by force), or it yields to
  // its successor (recovery/verdict.h): the node stops the Manager and may forget() its state.
  virtual void on_removed(std::function<void()> callback) = 0;

  // Leaves the raft group in order (transfers leadership if it leads), then stops. For `leave` of a
  // manager and after demotion. kConflict for the last manager. Stops only when ok.
  virtual void leave_and_stop(Duration timeout, Done done) = 0;
  // Ends sessions and waiting calls (kUnavailable) and stops raft. Safe to call twice.
  virtual void stop() = 0;

  // Removes the manager's state from disk; no Manager may have it open. Use it only if other
  // managers are known to hold the same state, or if the state was never complete. Any thread.
  static Status forget(const std::string& state_dir);
  // Does the same, but keeps a copy. Returns its path, which is empty if there was nothing to keep.
  static Result<std::string> set_aside(const std::string& state_dir, Superseded reason,
                                       WallTime now);
};

}  // namespace shoal::manager
