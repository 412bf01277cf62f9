// SessionClient: runs a Session over a ManagerChannel, and makes the unary calls to the same
// leader.
//
// Thread rule: the strand owns it; gRPC's threads only post to the strand. Observer calls come on
// the strand, not from inside a method.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/runtime/strand.h"
#include "model/assignment_parts.h"
#include "model/invitation.h"
#include "proto/dispatch.pb.h"
#include "worker/session/generation_fence.h"
#include "worker/session/identity_guard.h"
#include "worker/session/manager_addresses.h"
#include "worker/session/manager_calls.h"
#include "worker/session/manager_channel.h"
#include "worker/session/session.h"
#include "worker/types/tunnel_path.h"

namespace shoal::rpc {
class Handler;
}

namespace shoal::worker {

class SessionObserver {
 public:
  virtual ~SessionObserver() = default;
  // `error` says why it is not active.
  virtual void on_session(bool active, const HostPort& manager, const Error& error) = 0;
  // Called on each change, and before the on_session() that it explains.
  virtual void on_standing(const Standing& /*standing*/) {}
  // The record has changed, and is to be persisted. Called from inside the client.
  virtual void on_generation(const GenerationFence::Record& /*record*/) {}
  virtual void on_cluster(ClusterInfo cluster) = 0;
  // `opened`: when the stream that brought it was opened.
  virtual void on_assignments(const Assignments& assignments, Instant opened) = 0;
  // Somebody wants to read logs: they go back by send_logs().
  virtual void on_read_logs(ReadLogs read) = 0;
  // The leader asks for a new list of the copies, which goes back by report_copies().
  virtual void on_copy_question(uint64_t /*question*/) {}
  // When gossip heard the host of `manager` last. Called from inside the client.
  virtual std::optional<Instant> heard(const HostPort& manager) const = 0;
  // These two describe the assignments that the node has. They are called from inside the client.
  virtual manager::PartList assignment_parts() const = 0;
  virtual size_t node_count() const = 0;
  // A restored or forced cluster asks for this. It is called from inside the client.
  virtual dispatch::Holdings holdings() const { return {}; }
};

// A manager's node stays with that manager's generation, because a leader of a later one would
// demote it before the former managers have compared their state.
struct OwnManager {
  bool pins_generation = false;
  std::optional<uint64_t> generation;  // absent while the manager is locked
  bool paused = false;                 // See ManagerStatus.
};

struct SessionClientConfig {
  ConnectToManager connect;
  manager::NodeDescription description;
  manager::NodeAddresses addresses;
  std::vector<HostPort> managers;  // remembered
  NodeId self;
  StateOrigin origin;
  // On a copy of a manager's state, this is the cluster port of the host that it was copied from.
  std::optional<HostPort> original_manager;
  GenerationFence::Record generation;       // remembered
  std::function<OwnManager()> own_manager;  // called before each registration; may be empty
  // Returns the host's own address on the route to a manager. It may be empty.
  std::function<Result<Ip>(const HostPort&)> source_towards;
};

class SessionClient final : public ManagerCalls {
 public:
  // How long a call is repeated while leaders change: an election and a session with the new one.
  static constexpr Duration kCallDeadline = std::chrono::seconds(20);
  // One try. A leader that is cut off answers nothing.
  static constexpr Duration kTryDeadline = std::chrono::seconds(4);
  // A call looks for a session at this interval. Tries that a leader failed back off from it.
  static constexpr Duration kTryAgain = std::chrono::milliseconds(100);
  static constexpr Duration kMaxTryAgain = std::chrono::seconds(1);
  // The node's warnings are read, and sent if they changed, at this interval.
  static constexpr Duration kHealthInterval = std::chrono::seconds(2);
  // What a manager said of a lost quorum holds so long; it is asked again more often than that.
  static constexpr Duration kQuorumNewsLife = std::chrono::seconds(10);
  // Channels kept; raft groups are smaller.
  static constexpr size_t kMaxChannels = 16;

  SessionClient(SessionClientConfig config, Strand& strand, Clock& clock, Rng& rng,
                SessionObserver& observer);
  ~SessionClient() override;

  void start();
  // Closes the stream; calls that wait are answered kUnavailable.
  void stop();
  // Registers again with these, over a new connection: the node's address or its role changed.
  void set_addresses(manager::NodeAddresses addresses);
  // Registers again over a new connection, as after a change of the host's source address.
  void reconnect();
  // Leaves the current managers for those of a later generation, one of which is at `manager`.
  void follow(uint64_t generation, const HostPort& manager);
  // Reports a new certificate, and uses it for later calls. An open session goes on.
  void set_certificate(std::string roots_digest, WallTime expires_at);
  // Sets why there is no session, for the errors of calls. Empty: the reason is unknown or gone.
  void explain_failure(std::string reason);
  // Reports a changed hostname; does not disturb the session.
  void set_hostname(std::string hostname);
  // The same for the labels of the node's configuration.
  void set_engine_labels(manager::Labels labels);
  // More addresses at which a manager may be. Without a session, a new one is tried immediately.
  void add_managers(const std::vector<HostPort>& managers);
  // Tries this address immediately, also if it is known. It does not disturb an open session.
  void try_manager(const HostPort& manager);
  // See Session::invite(). An invitation from an earlier generation is ignored, and so is one from
  // a later generation while there is a session.
  void invite(const manager::Invitation& invitation);
  // Tells the managers what the host's networking uses now; does not disturb the session.
  void set_host_routes(std::vector<Prefix> routes);
  // The same for its local networks.
  void set_local_ranges(manager::LocalRanges ranges);
  // Supplies the warnings that are reported to the leader while there is a session.
  void set_health_source(std::function<std::vector<HealthWarning>()> source);
  // Reports the tunnel's paths to the leader, if they have changed noticeably.
  void report_tunnel(const std::vector<TunnelPath>& paths);
  // The report is lost with the session.
  void report_network(const manager::NetworkProgress& progress);
  void report_copies(dispatch::CopyReport report);
  // Runs the calls that the leader relays through `backend`, which must outlive this client.
  void serve_calls(rpc::Handler& backend);
  // What became of tasks. Lost with the session: who tells looks at what the managers know of each
  // task in the next one's assignments.
  void tell_tasks(const std::vector<manager::TaskReport>& reports);
  // It is sent only in a session whose leader has asked for the holdings.
  void tell_unknown_tasks(const std::set<std::string>& services);
  // What follows from the services of the catalogue is in place up to this round.
  void tell_services_in_place(uint64_t round) override;
  void tell_identities_in_place(uint64_t round) override;
  // A piece of logs, to the manager of the session. `done` when it takes the next, however long
  // that lasts; kNotFound: nobody reads them any more. It is not tried again.
  void send_logs(dispatch::SendLogsRequest request, std::function<void(Status)> done);

  void sync_volumes(dispatch::SyncVolumesRequest request, Instant deadline,
                    std::function<void(Result<dispatch::SyncVolumesResponse>)> done);

  // The leader marks this node as down. A new session undoes that, so stop the client next.
  void report_leave(std::function<void(Status)> done);

  void attach(const EndpointId& id, const std::string& network, const manager::EndpointSpec& spec,
              const LeaseTerms& terms, Instant deadline,
              std::function<void(Result<Lease>)> done) override;
  void detach(const EndpointId& id, std::function<void(Status)> done) override;
  void rename(const EndpointId& id, const std::string& name, Instant deadline,
              std::function<void(Status)> done) override;
  bool reachable() const override;
  void hurry() override;
  void doubt(const HostPort& manager) override;

  const IdentityGuard& identity_guard() const;
  const GenerationFence& fence() const;
  Duration heartbeat_period() const;  // of the latest session
  // It is empty until the owner fills it, and the advertised addresses are then dialed.
  ManagerAddresses& addresses();
  // The manager of the active session, by its advertised address if that is known.
  std::optional<HostPort> manager() const;
  // Returns the leader's address if that manager is a follower, which forwards the session.
  std::optional<HostPort> forwarded_to() const;
  // Managers known, for the disk.
  const std::vector<HostPort>& managers() const;
  // Returns those, and the addresses that other nodes have named during the current search.
  std::vector<HostPort> dialed_managers() const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace shoal::worker
