#include "node/membership/recovery.h"

#include <algorithm>

#include "base/codec/shell_word.h"
#include "base/types/format.h"

namespace shoal::node::membership {
namespace {

Result<manager::Cluster> cluster_in(const Snapshot& snapshot) {
  for (const manager::Object& object : snapshot.objects) {
    if (const auto* cluster = std::get_if<manager::Cluster>(&object)) return *cluster;
  }
  return data_loss("the backup does not contain a cluster");
}

// Each address costs a connection, and all are open together.
constexpr size_t kMaxProbedNodes = 256;

// Any worker may have been promoted since the backup, so the workers are asked too.
Status check_cluster_is_lost(const Steps& steps, const ClusterId& cluster, const Snapshot& backup) {
  const std::optional<manager::NodeAddresses> usual = former_manager(backup.objects, {});
  std::vector<HostPort> addresses;
  for (const manager::Object& object : backup.objects) {
    const auto* const node = std::get_if<manager::Node>(&object);
    if (node == nullptr) continue;
    std::optional<HostPort> address = node->addresses.control;
    if (!address && usual && usual->control && node->addresses.gossip) {
      address = HostPort{node->addresses.gossip->ip, usual->control->port};
    }
    if (!address) continue;
    addresses.insert(node->raft_id != 0 ? addresses.begin() : addresses.end(), *address);
  }
  addresses.resize(std::min(addresses.size(), kMaxProbedNodes));
  const std::optional<HostPort> live = steps.daemon.find_live_manager(cluster, addresses);
  if (!live) return steps.daemon.require_running();
  return conflict(
      format("the backup's cluster still has a leader, and its manager at {} answers, so a restore "
             "would split it. To test the backup, use a host that cannot reach the cluster. To "
             "replace the cluster's state, first stop shoald on all its managers",
             live->str()));
}

Status check_restorable_in_place(Member& member, const manager::Cluster& cluster) {
  if (member.steps().worker.session().reachable) {
    return conflict(
        "this node is already part of a cluster whose managers have a quorum, and copies their "
        "state by itself");
  }
  if (cluster.id == member.self().cluster &&
      member.steps().daemon.is_trusted_by(cluster, member.self())) {
    return ok_status();
  }
  return conflict(
      "this state belongs to another cluster, or is older than the last rotation of the root CA: "
      "restore a newer backup, or run `shoal leave --force` first, which stops this node's tasks");
}

Result<Snapshot> salvage_own_state(Member& member) {
  const Steps& steps = member.steps();
  if (steps.worker.knows_other_managers()) {
    return conflict(
        "this manager has no copy of the cluster's state, and gets one when the other managers "
        "have a quorum: if they have lost it, run this command on one of them. If none of them has "
        "a copy, run `shoal restore FILE` here");
  }
  const std::string remedy =
      ". Restore a backup on this node with `shoal restore FILE`. Without a backup, the cluster "
      "must be created again; named volumes survive that";
  const std::string key = member.local_manager().given_key().value_or("");
  const std::optional<DiskSteps::Damaged> damaged = steps.disk.newest_damaged_state(key);
  if (!damaged) return data_loss("this manager has no state, and no damaged files" + remedy);
  if (damaged->locked) {
    const std::string file = as_shell_word(damaged->path + "/cluster.bak");
    return conflict("the damaged state is locked: run `shoal-state backup " +
                    as_shell_word(damaged->path) + " " + file + "` and then `shoal restore " +
                    file + "`, which both ask for the unlock key");
  }
  Result<Snapshot> state = steps.disk.salvage(damaged->path, key);
  if (!state && state.error().code != ErrorClass::kDataLoss) return state;
  if (!state) return data_loss("cannot recover the state: " + state.error().message + remedy);
  SHOAL_TRY(check_restorable_in_place(member, SHOAL_TRY(cluster_in(*state))));
  steps.info("recovered the cluster state from damaged files path={} index={}",
             {damaged->path, std::to_string(state->index)});
  return state;
}

Result<Identity> plan_identity(Member& member, const RecoveryOptions& options) {
  if (options.advertise.empty()) return member.self();
  return member.steps().daemon.with_advertise(member.self(), options.advertise);
}

// Replaces this node's manager with the only one of a new generation. Its state is `from` if that
// is given, and otherwise the manager's own.
Status refound(Member& member, Identity identity, std::optional<Snapshot> from) {
  const Steps& steps = member.steps();
  identity.managers = {identity.advertise};
  const bool same_family = identity.advertise.ip.family() == member.self().advertise.ip.family();
  std::string unlock_key;
  steps.daemon.on_strand([&] {
    member.roles().cancel_retry();
    unlock_key = steps.manager.halt();
  });
  steps.manager.close();
  // The new cluster takes over the whole state, so a full disk need not prevent the recovery.
  if (!from) {
    steps.warn_if_failed(steps.disk.copy_manager_state(), "going on without a copy of the state");
  }
  Status founded = steps.manager.open(identity, unlock_key);
  if (founded) founded = steps.manager.refound(identity, std::move(from));
  if (founded) founded = steps.disk.save_identity(identity);
  if (!founded) {
    // The state holds either the old generation or the new one, and the manager can resume both.
    steps.manager.close();
    Status reopened = steps.manager.open(member.self(), unlock_key);
    if (reopened && !member.local_manager().lacks_state()) reopened = steps.manager.resume();
    steps.error_if_failed(reopened, "cannot restart the manager after --force-new-cluster failed");
    return founded;
  }
  member.set_identity(identity);
  // After a failure, the role tracker tries again.
  if (!regain_manager_certificate(member)) {
    steps.daemon.on_strand([&] { member.roles().set_incomplete(); });
  }
  member.follow_autolock();
  identity = member.self();
  if (same_family) {
    steps.worker.relocate(identity);
  } else {
    // The sockets of gossip cannot change their address family.
    steps.worker.stop();
    SHOAL_TRY(member.start_worker(identity));
  }
  steps.daemon.on_strand([&] {
    member.roles().assume(Role::kManager);
    steps.worker.report_addresses(identity);
    steps.worker.reconnect_soon();
    member.roles().check();
  });
  return ok_status();
}

}  // namespace

std::optional<manager::NodeAddresses> former_manager(const std::vector<manager::Object>& objects,
                                                     const std::vector<Ip>& own) {
  std::optional<manager::NodeAddresses> first;
  for (const manager::Object& object : objects) {
    const auto* const node = std::get_if<manager::Node>(&object);
    if (node == nullptr || node->raft_id == 0 || !node->addresses.control) continue;
    if (std::ranges::count(own, node->addresses.control->ip) > 0) return node->addresses;
    if (!first) first = node->addresses;
  }
  return first;
}

Result<Identity> force_new_cluster(Member& member, const RecoveryOptions& options) {
  const Steps& steps = member.steps();
  SHOAL_TRY(steps.daemon.require_running());
  if (!member.identity()) {
    return conflict(
        "cannot force a new cluster, because this node is not part of a cluster: use `shoal init` "
        "to create one, or `shoal restore FILE` to restore a backup");
  }
  SHOAL_TRY(member.local_manager().release(member.self()));
  if (member.locked()) return steps.daemon.locked_error();
  if (!steps.manager.is_open()) {
    return conflict(
        "this node is a worker and has no copy of the cluster's state: run this command on a "
        "surviving manager, or restore a backup on a new host with `shoal restore`");
  }
  if (options.has_settings) {
    return invalid_argument(
        "--force-new-cluster keeps the cluster's settings: only --advertise-addr can be combined "
        "with it");
  }
  const Identity identity = SHOAL_TRY(plan_identity(member, options));
  std::optional<Snapshot> from;
  if (member.local_manager().lacks_state()) {
    from = SHOAL_TRY(salvage_own_state(member));
  } else {
    SHOAL_TRY(steps.manager.require_no_quorum());
  }
  SHOAL_TRY(refound(member, identity, std::move(from)));
  steps.warn("forced a new cluster with this node as its only manager cluster={}",
             {identity.cluster.str()});
  return member.self();
}

Result<Restored> restore(
    Member& member, const RecoveryOptions& options, const Plan<Snapshot>& read_backup,
    const std::function<Result<Founding>(const manager::Cluster&, Snapshot)>& plan_node) {
  const Steps& steps = member.steps();
  const bool locked = member.locked() && !steps.disk.has(File::kManagerState);
  const bool in_place = member.identity() && (locked || member.local_manager().lacks_state());
  SHOAL_TRY(in_place ? steps.daemon.require_running() : member.require_no_cluster());
  Snapshot backup = SHOAL_TRY(read_backup());
  const manager::Cluster cluster = SHOAL_TRY(cluster_in(backup));
  if (!in_place) {
    SHOAL_TRY(check_cluster_is_lost(steps, cluster.id, backup));
    SHOAL_TRY(
        member.found(SHOAL_TRY(plan_node(cluster, std::move(backup))), "the restored manager"));
  } else if (options.has_settings) {
    return invalid_argument(
        "this node keeps its settings in a restore: only --advertise-addr can be given");
  } else {
    SHOAL_TRY(check_restorable_in_place(member, cluster));
    SHOAL_TRY(check_cluster_is_lost(steps, cluster.id, backup));
    const Identity identity = SHOAL_TRY(plan_identity(member, options));
    // The backup has the CA key, which proves more than the unlock key.
    if (locked) SHOAL_TRY(member.local_manager().unlock(member.self(), "", [] {}));
    SHOAL_TRY(refound(member, identity, std::move(backup)));
  }
  steps.info("restored a backup with this node as the only manager cluster={} node={}",
             {cluster.id.str(), member.self().node.str()});
  return Restored{member.self(), in_place, !cluster.unlock_key.empty()};
}

}  // namespace shoal::node::membership
