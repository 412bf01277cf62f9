// Member is this host's membership in a cluster, and the operations that begin and end it.
//
//   no cluster --init, restore, join--> worker <--promote, demote--> worker and manager
//       ^------------------------------leave--------------------------------'
//
// The core orders the steps of steps.h, rolls them back after a failure, and recovers after a
// crash. Three files make that possible:
//   node.state  Its write commits an init, a restore or a join. Its removal commits a leave.
//   unfinished  While it exists, files without a node.state are leftovers, and start() removes
//               them. Without this marker, they mean that node.state was lost.
//   leaving     A leave was decided, so start() finishes it.
//
// role_change.h changes the role, and recovery.h starts a new generation of a cluster.
//
// Thread rule: operations run one at a time on the lifecycle thread. They change the identity only
// on the strand, so both threads may call identity().
#pragma once

#include "node/membership/autolock.h"
#include "node/membership/local_manager.h"
#include "node/membership/rejoin.h"

namespace shoal::node::membership {

// The files in the state directory that show whether node.state should exist.
struct IdentityEvidence {
  bool identity = false;
  bool unfinished = false;
  bool attachments = false;
  bool manager_state = false;
};
// If this is true, a missing or damaged node.state must be restored before the daemon may start.
bool expects_identity(const IdentityEvidence& found);

// The plan for the first manager of a new or restored cluster.
struct Founding {
  Identity identity;
  std::function<Status()> create_state;  // It is called when the manager is open.
};

struct Joining {
  Identity identity;  // It has only the addresses.
  // Completes the identity with a certificate from the managers.
  std::function<Status(Identity&)> request_certificate;
};

struct Joined {
  Identity identity;
  std::optional<Ip> nat_address;
};

// Validates a request and prepares it. It is called only if the node's state allows the request.
template <typename T>
using Plan = std::function<Result<T>()>;

class Member {
 public:
  Member(const Steps& steps, const Clock& clock, Timer& role_timer);

  // Resumes from the state directory. After an error, the daemon must not run.
  Status start();
  Result<Identity> init(const Plan<Founding>& plan);
  Result<Joined> join(const Plan<Joining>& plan);
  // It takes the place of join() while identity() is set.
  Rejoin& rejoin() { return rejoin_; }
  Status leave(bool force);
  Status unlock(const Result<std::string>& key);
  // Autolock may have been turned on or off.
  void follow_autolock() { protection_.follow(*this); }
  // The check for a cloned host (worker/session/identity_guard.h) has a new result.
  void on_standing(bool accepted, bool may_manage);
  // Follows the host's addresses, and expires old copies of state. Call it once per second.
  void tick();

  const std::optional<Identity>& identity() const { return identity_; }
  // Returns whether the node is in a cluster and runs its worker.
  bool active() const { return identity_ && steps_.worker.running(); }
  RoleTracker& roles() { return roles_; }
  const RoleTracker& roles() const { return roles_; }
  LocalManager& local_manager() { return manager_; }
  bool locked() const { return manager_.locked(); }

  // role_change.h and recovery.h build on the following.
  const Steps& steps() const { return steps_; }
  // Requires that the node is in a cluster.
  const Identity& self() const;
  Status require_no_cluster() const;
  // Creates a cluster, or leaves nothing behind. `what` names the manager in an error.
  Status found(const Founding& founding, const std::string& what);
  // A failure can leave half of the files written, so tick() then writes self() again.
  Status save_identity(const Identity& identity);
  void set_identity(const std::optional<Identity>& identity);
  Status start_worker(const Identity& identity);

 private:
  enum class JoinStage { kCertified, kCommitted, kRegistered };

  Status start_first_manager(const Founding& founding, const std::string& what);
  Status enter_cluster(Joined& joined, JoinStage& stage);
  Error join_failed(const Error& error);
  Status check_may_leave(bool force) const;
  // Removes everything that belongs to the cluster. It goes on after a failed step.
  void erase();
  Identity follow_addresses(const Identity& identity);

  const Steps steps_;
  const Clock& clock_;
  std::optional<Identity> identity_;
  RoleTracker roles_;
  LocalManager manager_;
  Protection protection_;
  Rejoin rejoin_{steps_, clock_};
  bool join_undone_ = false;  // The forced leave that is next in the queue has canceled a join.
  bool half_saved_ = false;
  Instant next_expiry_;
};

}  // namespace shoal::node::membership
