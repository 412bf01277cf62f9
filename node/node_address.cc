// Follows the host's addresses, MTU and hostname; see node.h and addressing.h.
#include <algorithm>

#include "base/runtime/log.h"
#include "diagnose/observe/host.h"
#include "node/address/host_watch.h"
#include "node/node.h"

namespace shoal::node {
namespace {

// The kernel sends no notification for a new hostname, so the node polls.
constexpr Duration kHostPoll = std::chrono::seconds(1);
// After a move, an election and the leader's housekeeping take a few seconds.
constexpr Duration kRaftAddressTimeout = std::chrono::seconds(20);

// Returns the address that the raft configuration has for this manager.
std::optional<HostPort> raft_address_of(const manager::ManagerStatus& status) {
  const auto self =
      std::ranges::find(status.members, status.raft_id, &manager::ManagerStatus::Member::raft_id);
  return self == status.members.end() ? std::nullopt : std::optional(self->address);
}

}  // namespace

void Node::watch_host() {
  host_timer_->wake_at(clock_.now() + kHostPoll, [this] {
    later([this] {
      follow_host();
      strand_.call([this] {
        if (!stopping_.stop_requested()) watch_host();
      });
    });
  });
}

Identity Node::follow_addresses(const Identity& identity) {
  Identity next = host_watch_->follow(identity, clock_.now());
  if (next == identity) return next;
  // A full disk must not keep the node at a dead address. The next start finds the new one again.
  if (const Status saved = save_identity(paths_.state_dir, next); !saved) {
    log::warn("node", "cannot persist this node's addresses error={}", saved.error().message);
  }
  return next;
}

void Node::relocate_worker(const Identity& identity) {
  const Underlay underlay = underlay_of(identity, host_watch_->network(identity));
  const bool lost_sibling = host_watch_->take_lost_sibling(underlay.source);
  strand_.call([&] {
    worker_part_->relocate(identity, underlay, description_.hostname);
    if (lost_sibling) worker_part_->session().reconnect();
  });
}

void Node::follow_host() {
  description_.hostname = diagnose::read_hostname();
  expire_superseded_state();
  if (!identity_ || !worker_part_) return;
  const Identity before = *identity_;
  const uint64_t probes = strand_.call([this] { return worker_part_->worker().probes_received(); });
  host_watch_->note_probes(before, probes, clock_.now());
  const Identity identity = follow_addresses(before);
  if (identity != before) set_identity(identity);
  relocate_worker(identity);
  if (manager_part_ &&
      (identity.advertise != before.advertise || identity.listen != before.listen)) {
    manager_move_.unlock_key = strand_.call([this] {
      manager_view_->stop();
      return manager_view_->unlock_key();
    });
    stop_manager();
    manager_move_.retry_at = clock_.now();
    manager_move_.backoff.reset();
  }
  follow_manager_move(identity);
  // The session may know of a manager that raft does not dial, such as one that has moved.
  strand_.call([this] {
    if (manager_view_ == nullptr || worker_part_->session().reachable()) return;
    manager_view_->look_for_successor(worker_part_->session().managers());
  });
}

// A restart of the manager part rebinds the cluster port and replaces every connection that the
// old address had. The other managers learn the new address from the new raft links.
Status Node::reopen_manager(const Identity& identity, const std::string& unlock_key) {
  SHOAL_TRY(open_manager(identity, unlock_key));
  if (!manager::Manager::has_state(paths_.manager_dir())) return ok_status();
  Status resumed = manager_part_->resume();
  if (!resumed) stop_manager();
  return resumed;
}

void Node::follow_manager_move(const Identity& identity) {
  ManagerMove& move = manager_move_;
  if (manager_part_ || identity.role != manager::Role::kManager) move.unlock_key.reset();
  if (move.unlock_key) {
    if (clock_.now() < move.retry_at) return;
    if (const Status opened = reopen_manager(identity, *move.unlock_key); !opened) {
      move.retry_at = clock_.now() + move.backoff.next();
      return move.health.raise(
          {"manager-move-failed",
           "cannot restart the manager at its new address (" + opened.error().message + ")",
           "correct this, and shoald retries by itself"});
    }
    move.unlock_key.reset();
    strand_.call([this] { worker_part_->session().hurry(); });
  }
  const auto read_configured = [this] {
    return manager_view_ == nullptr ? std::nullopt : raft_address_of(manager_view_->status());
  };
  const std::optional<HostPort> configured =
      manager_part_ ? strand_.call(read_configured) : std::nullopt;
  if (!configured || *configured == identity.advertise) {
    move.stale_since.reset();
    return move.health.clear();
  }
  if (!move.stale_since) move.stale_since = clock_.now();
  if (clock_.now() - *move.stale_since < kRaftAddressTimeout) return move.health.clear();
  move.health.raise(
      {"manager-address-stale",
       "this manager moved to " + identity.advertise.str() + ", but its raft address is still " +
           configured->str(),
       "check that the other managers can reach the new address, and upgrade any that run 0.1.0; "
       "if all managers moved at the same time, run `shoal init --force-new-cluster` on one"});
}

}  // namespace shoal::node
