// The steps from which the membership core builds its operations. A step does one thing to the
// state directory, the worker or the manager, and decides nothing. node/steps.cc carries the steps
// out, and tests/fakes/membership_steps.h simulates them.
//
// Thread rule: the core takes steps on the lifecycle thread, where they may block. It also takes
// those that are marked "quick" on the strand.
#pragma once

#include <functional>
#include <optional>

#include "base/types/health_warning.h"
#include "base/types/result.h"
#include "model/command.h"
#include "node/membership/identity.h"

namespace shoal::node::membership {

using manager::Role;

// A wait belongs to one of these, which decides the requests that may cancel the wait. A stop of
// the daemon cancels all three.
enum class Work { kFounding, kJoin, kRoleChange };

// A cluster's state, from a backup or from a manager's damaged files.
struct Snapshot {
  std::vector<manager::Object> objects;
  uint64_t index = 0;
  uint64_t term = 0;
  bool is_backup = false;
};

// node/paths.h describes the first three, which the core creates and removes directly.
enum class File {
  kUnfinished,
  kLeaving,
  kGeneration,
  kManagerState,  // The manager is a raft member.
  kManagerLock,   // The manager's state opens only with the unlock key.
  kSuccessor,     // The manager has met a newer generation of its cluster.
};

class DiskSteps {
 public:
  // The cause for keeping a copy of the manager's state; see manager/recovery/superseded.h.
  enum class Aside { kYielded, kLeft };
  struct Damaged {
    std::string path;
    bool locked = false;  // The given unlock key does not open it.
  };

  virtual ~DiskSteps() = default;
  virtual bool has(File file) = 0;
  virtual Status create(File file) = 0;
  virtual Status remove(File file) = 0;
  // Returns kNotFound if this host is not a node. It first repairs node.state if it should exist.
  virtual Result<Identity> load_identity() = 0;
  // Writes identity.as_stored() to node.state, and then takes the next step.
  virtual Status save_identity(const Identity& identity) = 0;
  // Writes identity.as_stored() to the PEM files. New connections then use `identity` itself.
  virtual Status write_pem_files(const Identity& identity) = 0;
  virtual void remove_identity() = 0;
  virtual void warn_if_attachments_lost() = 0;
  virtual void remove_worker_state() = 0;
  virtual Status remove_manager_state() = 0;
  virtual Status move_manager_state_aside(Aside cause) = 0;
  virtual Status copy_manager_state() = 0;
  virtual void expire_manager_copies() = 0;
  virtual std::optional<Damaged> newest_damaged_state(const std::string& unlock_key) = 0;
  virtual Result<Snapshot> salvage(const std::string& path, const std::string& unlock_key) = 0;
  // Locks the copies of the manager's state that are open, and removes damaged copies of
  // node.state.
  virtual Status lock_old_copies(const std::string& unlock_key) = 0;
  // Returns whether the state directory was last accepted on another host.
  virtual bool is_from_other_host() = 0;
  virtual void record_host() = 0;
};

// What the worker's session knows of the managers.
struct SessionView {
  bool reachable = false;
  Error error;                                   // It explains why there is no session.
  std::vector<HostPort> dialed_managers;         // The session tries these.
  std::vector<HostPort> known_managers;          // The leader comes first.
  std::optional<uint64_t> confirmed_generation;  // See worker/session/generation_fence.h.
  std::optional<Error> refused_as_clone;
  // It is set while the leader lists this node as a manager without a raft ID, and is the version
  // of that node object.
  std::optional<uint64_t> outside_raft_at{};
};

class WorkerSteps {
 public:
  virtual ~WorkerSteps() = default;
  virtual bool running() = 0;  // quick
  virtual Status start(const Identity& identity) = 0;
  virtual void stop() = 0;
  // Removes, in the background, the tasks of a cluster that this host has left.
  virtual void remove_leftover_tasks() = 0;
  // Removes the overlays from the kernel. It reads the worker's state, and the worker must not run.
  virtual void clear_kernel() = 0;

  // The remaining steps require a running worker.
  virtual SessionView session() = 0;  // quick
  virtual bool knows_other_managers() = 0;
  virtual bool wait_registered(Work work) = 0;
  virtual std::optional<Ip> wait_nat_address(std::chrono::seconds timeout) = 0;
  // Counts the endpoints that belong neither to a task nor to the routing mesh.
  virtual size_t count_standalone_endpoints() = 0;
  virtual void remove_tasks() = 0;
  // Detaches all endpoints and leaves gossip, as far as that succeeds in time.
  virtual void detach() = 0;
  // Returns when the leader has stored that this node is down, or after a few seconds.
  virtual Status report_leave() = 0;
  virtual void relocate(const Identity& identity) = 0;
  virtual void report_addresses(const Identity& identity) = 0;    // quick
  virtual void report_certificate(const Identity& identity) = 0;  // quick
  virtual void reconnect_soon() = 0;                              // quick
  // See SessionClient::try_manager().
  virtual void try_manager(const HostPort& manager) = 0;  // quick
  // Points the session at the newer cluster that the manager has met, if there is one.
  virtual void follow_successor() = 0;  // quick
};

struct ManagerView {
  bool has_successor = false;
  std::optional<uint64_t> generation;
  std::optional<HostPort> raft_address;  // The raft configuration has it for this manager.
  uint64_t node_version = 0;             // of this node in the manager's store; 0: unknown
  std::string unlock_key{};              // The state is locked with it; empty without autolock.
};

// manager/manager.h describes most of these steps.
class ManagerSteps {
 public:
  virtual ~ManagerSteps() = default;
  virtual bool is_open() = 0;  // quick
  virtual Status open(const Identity& identity, const std::string& unlock_key) = 0;
  virtual void close() = 0;

  // The remaining steps require an open manager.
  virtual ManagerView view() = 0;  // quick
  virtual Status resume() = 0;
  virtual Status join(const std::vector<HostPort>& managers, Work work) = 0;
  virtual Status leave() = 0;
  virtual Status require_no_quorum() = 0;
  virtual Status refound(const Identity& identity, std::optional<Snapshot> from) = 0;
  // Returns a manager's certificate without asking another host: the sealed one if it is still
  // valid, and otherwise one that this manager signs. A signed one has no worker's certificate.
  virtual Result<Renewed> own_certificate(const Identity& identity) = 0;
  // Gives an identity with a manager's certificate a sealed key and a worker's certificate that fit
  // this manager's state. It keeps those that fit already.
  virtual Result<Identity> protect(const Identity& identity) = 0;
  // Stops raft and fails the waiting calls. Returns the key that will open the state again.
  virtual std::string halt() = 0;                                              // quick
  virtual void reload_certificate(bool disconnect) = 0;                        // quick
  virtual void look_for_successor(const std::vector<HostPort>& managers) = 0;  // quick
};

class DaemonSteps {
 public:
  enum class Level { kInfo, kWarn, kError };
  using Values = std::vector<std::string>;

  virtual ~DaemonSteps() = default;
  // Fails from the moment that the daemon begins to stop.
  virtual Status require_running() = 0;
  // Returns whether a forced leave or a stop of the daemon waits for the current join to end.
  virtual bool join_canceled() = 0;
  // Runs `work` on the strand, and waits for it.
  virtual void on_strand(const std::function<void()>& work) = 0;
  // Queues `work` for the lifecycle thread. The work is dropped if the daemon stops first.
  virtual void queue(std::function<void()> work) = 0;  // quick
  // Each "{}" in `format` stands for a value. The JSON log finds its fields in the format.
  virtual void log(Level level, const std::string& format, const Values& values) = 0;  // quick
  // Queues Member::leave(). A forced leave cancels the join or change of role that is ahead of it.
  virtual void queue_leave(bool force, std::function<void(const Status&)> done) = 0;
  virtual void set_move_warning(std::optional<HealthWarning> warning) = 0;
  virtual Error locked_error() = 0;
  virtual Error no_cluster_error() = 0;

  virtual Status check_key(const Identity& identity) = 0;
  virtual bool is_trusted_by(const manager::Cluster& cluster, const Identity& identity) = 0;
  // Returns one of `addresses` at which a manager of `cluster` has a leader.
  virtual std::optional<HostPort> find_live_manager(const ClusterId& cluster,
                                                    const std::vector<HostPort>& addresses) = 0;
  // Fails immediately if the current certificate has expired.
  virtual Result<Renewed> renew_certificate(const std::vector<HostPort>& managers) = 0;
  // Asks each manager once for a manager's certificate. The proof comes from `unlock_key`, or from
  // the open manager's state if that key is empty. A wrong key gives kInvalidArgument.
  virtual Result<Renewed> prove_unlock(const std::vector<HostPort>& managers,
                                       const std::string& unlock_key) = 0;
  virtual void schedule_renewal() = 0;

  // Both return `identity` with the addresses that the node should use now.
  virtual Identity follow_addresses(const Identity& identity) = 0;
  virtual Result<Identity> with_advertise(Identity identity, const std::string& advertise) = 0;
  virtual void forget_addresses() = 0;
};

struct Steps {
  DiskSteps& disk;
  WorkerSteps& worker;
  ManagerSteps& manager;
  DaemonSteps& daemon;

  void info(const std::string& format, const DaemonSteps::Values& values = {}) const {
    daemon.log(DaemonSteps::Level::kInfo, format, values);
  }
  void warn(const std::string& format, const DaemonSteps::Values& values = {}) const {
    daemon.log(DaemonSteps::Level::kWarn, format, values);
  }
  // These two log a failure that the operation survives, and do nothing for a success.
  void warn_if_failed(const Status& status, const std::string& message) const {
    if (!status) warn(message + " error={}", {status.error().message});
  }
  void error_if_failed(const Status& status, const std::string& message) const {
    if (status) return;
    daemon.log(DaemonSteps::Level::kError, message + " error={}", {status.error().message});
  }
};

}  // namespace shoal::node::membership
