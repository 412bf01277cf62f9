// ManagerPart: the manager of a node that is one: raft member and cluster port.
//
// Thread rule: everything here blocks and is not called on the strand, but for manager().
#pragma once

#include <grpcpp/server.h>

#include <memory>
#include <stop_token>
#include <vector>

#include "base/crypto/crypto.h"
#include "base/rpc/listener.h"
#include "manager/manager.h"
#include "node/identity/identity.h"
#include "node/paths.h"

namespace shoal::node {

// The time that a first manager has to create or restore its cluster.
inline constexpr std::chrono::seconds kBootstrapTimeout{30};

class StreamHub;

class ManagerPart {
 public:
  // Takes a connection of the tunnel (vxlan/crypt/stream.h), on the listener's thread.
  using TakeStream = std::function<void(UniqueFd)>;
  using NeedsSecret = std::function<bool(const crypto::Key&)>;  // See ManagerConfig.

  // Opens the state, with the unlock key if it is locked, and listens on the cluster port.
  // kAlreadyExists when that is taken; else as Manager::open().
  static Result<std::unique_ptr<ManagerPart>> open(
      const Identity& identity, const Paths& paths, const std::string& unlock_key,
      manager::LifeSigns& life_signs, Strand& strand, Clock& clock, Rng& rng,
      std::shared_ptr<grpc::Service> image_supply, TakeStream take_stream, StreamHub& streams,
      std::function<void()> on_lock_change, NeedsSecret needs_node_secret);
  // Stops; what is on disk stays.
  ~ManagerPart();

  // `stop` ends these. Except in join(), it also stops the manager.
  Status bootstrap(manager::InitCluster init, std::chrono::milliseconds timeout,
                   const std::stop_token& stop);
  Status join(std::vector<HostPort> managers, std::chrono::milliseconds timeout,
              const std::stop_token& stop);
  Status resume();
  Status require_no_quorum(std::chrono::milliseconds timeout, const std::stop_token& stop);
  // Manager::refound().
  Status refound(std::optional<manager::Restoration> from, std::chrono::milliseconds timeout,
                 const std::stop_token& stop);
  Status leave(std::chrono::milliseconds timeout, const std::stop_token& stop);

  // On the strand.
  manager::Manager& manager() { return *manager_; }

  // Any thread.
  void disconnect_all() { listener_->disconnect_all(); }
  uint64_t connections_refused() const { return listener_->refused(); }

 private:
  ManagerPart(std::unique_ptr<manager::Manager> manager, std::string state_dir, Strand& strand)
      : manager_(std::move(manager)), state_dir_(std::move(state_dir)), strand_(strand) {}

  Status serve(const HostPort& listen, const manager::IdentityFiles& files, TakeStream take_stream,
               StreamHub& streams);
  // Runs `work(done)` on the strand and waits for done.
  Status await(std::function<void(manager::Manager::Done)> work, std::chrono::milliseconds timeout,
               const char* what, const std::stop_token& stop,
               void (manager::Manager::*cancel)() = &manager::Manager::stop);

  std::unique_ptr<manager::Manager> manager_;
  const std::string state_dir_;  // the node's
  Strand& strand_;
  std::shared_ptr<grpc::Service> image_supply_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Listener> listener_;
};

}  // namespace shoal::node
