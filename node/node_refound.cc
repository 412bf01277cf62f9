// Going on from what is left: force-new-cluster on a manager, restore from a backup; see node.h.
#include <algorithm>

#include "base/codec/shell_word.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/live_swarm.h"
#include "manager/backup/backup.h"
#include "manager/recovery/salvage.h"
#include "manager/security/data_key.h"
#include "manager/wire/store_wire.h"
#include "model/security/x509.h"
#include "model/swarm_vnis.h"
#include "model/wire/common_wire.h"
#include "node/address/addresses.h"
#include "node/address/host_watch.h"
#include "node/node.h"

namespace shoal::node {
namespace {

constexpr char kLog[] = "node";
constexpr Duration kExpiryPeriod = std::chrono::minutes(10);

// What belongs to a node from its init or join on.
bool has_settings(const control::InitRequest& request) {
  return !request.listen_addr().empty() || !request.data_path_addr().empty() ||
         request.data_path_port() != 0 || request.gossip_port() != 0 ||
         request.default_addr_pools_size() > 0 || request.default_addr_pool_mask_length() != 0 ||
         request.cert_expiry_seconds() != 0 || request.encrypt_by_default() ||
         request.dispatcher_heartbeat_ms() != 0 || request.autolock() ||
         request.availability() == common::AVAILABILITY_PAUSE ||
         request.availability() == common::AVAILABILITY_DRAIN;
}

Result<manager::Cluster> cluster_in(const std::vector<manager::Object>& objects) {
  for (const manager::Object& object : objects) {
    if (const auto* cluster = std::get_if<manager::Cluster>(&object)) return *cluster;
  }
  return data_loss("the backup does not contain a cluster");
}

Result<Identity> with_advertise(Identity identity, const std::string& advertise, HostWatch& watch) {
  if (advertise.empty()) return identity;
  const uint16_t port = diagnose::default_ports(diagnose::is_swarm_running()).cluster;
  const HostPort chosen =
      SHOAL_TRY(choose_advertise(SHOAL_TRY(diagnose::interface_addresses()), advertise, port));
  set_advertise(identity, chosen, watch.network(identity));
  return identity;
}

}  // namespace

Result<control::InitResponse> Node::do_force_new_cluster(const control::InitRequest& request) {
  SHOAL_TRY(require_running());
  if (!identity_) {
    return conflict(
        "cannot force a new cluster, because this node is not part of a cluster: use `shoal init` "
        "to create one, or `shoal restore FILE` to restore a backup");
  }
  if (locked_) return manager::locked_error();
  SHOAL_TRY(release_held_manager(*identity_));
  if (!manager_part_) {
    return conflict(
        "this node is a worker and has no copy of the cluster's state: run this command on a "
        "surviving manager, or restore a backup on a new host with `shoal restore`");
  }
  if (has_settings(request)) {
    return invalid_argument(
        "--force-new-cluster keeps the cluster's settings: only --advertise-addr can be combined "
        "with it");
  }
  const Identity identity =
      SHOAL_TRY(with_advertise(*identity_, request.advertise_addr(), *host_watch_));
  std::optional<manager::Restoration> from;
  if (is_manager_without_state()) {
    from = SHOAL_TRY(salvage_own_state());
  } else {
    SHOAL_TRY(manager_part_->require_no_quorum(kBootstrapTimeout, stopping_.get_token()));
  }
  SHOAL_TRY(refound_here(identity, std::move(from)));
  log::warn(kLog, "forced a new cluster with this node as its only manager cluster={}",
            identity.cluster.str());
  control::InitResponse response;
  response.set_node_id(identity.node.str());
  response.set_manager_address(identity.advertise.str());
  return response;
}

bool Node::is_manager_without_state() const {
  return identity_ && manager_part_ && !manager::Manager::has_state(paths_.manager_dir());
}

bool Node::knows_other_managers() const {
  if (worker_view_->session().reachable()) return true;
  const auto& cluster = worker_view_->worker().cluster();
  if (!cluster) return view_->managers.size() > 1;
  return std::ranges::any_of(cluster->managers,
                             [this](const manager::Node& node) { return node.id != view_->node; });
}

Result<manager::Restoration> Node::salvage_own_state() {
  if (strand_.call([this] { return knows_other_managers(); })) {
    return conflict(
        "this manager has no copy of the cluster's state, and gets one when the other managers "
        "have a quorum: if they have lost it, run this command on one of them. If none of them has "
        "a copy, run `shoal restore FILE` here");
  }
  const std::string remedy =
      ". Restore a backup on this node with `shoal restore FILE`. Without a backup, the cluster "
      "must be created again; named volumes survive that";
  const auto damaged =
      manager::newest_superseded(paths_.manager_dir(), manager::Superseded::kDamaged);
  if (!damaged) return data_loss("this manager has no state, and no damaged files" + remedy);
  if (manager::Manager::is_locked(*damaged)) {
    const std::string file = as_shell_word(*damaged + "/cluster.bak");
    return conflict("the damaged state is locked: run `shoal-state backup " +
                    as_shell_word(*damaged) + " " + file + "` and then `shoal restore " + file +
                    "`, which both ask for the unlock key");
  }
  Result<manager::Restoration> state = manager::salvage_state(*damaged, "");
  if (!state && state.error().code != ErrorClass::kDataLoss) return state;
  if (!state) return data_loss("cannot recover the state: " + state.error().message + remedy);
  SHOAL_TRY(check_restorable_here(SHOAL_TRY(cluster_in(state->objects))));
  log::info(kLog, "recovered the cluster state from damaged files path={} index={}", *damaged,
            state->index);
  return state;
}

Status Node::check_restorable_here(const manager::Cluster& cluster) {
  if (strand_.call([this] { return worker_part_->session().reachable(); })) {
    return conflict(
        "this node is already part of a cluster whose managers have a quorum, and copies their "
        "state by itself");
  }
  if (cluster.id == identity_->cluster &&
      manager::verify_issuer(identity_->certificate, cluster.trusted_roots()).ok()) {
    return ok_status();
  }
  return conflict(
      "this state belongs to another cluster, or is older than the last rotation of the root CA: "
      "restore a newer backup, or run `shoal leave --force` first, which stops this node's tasks");
}

// While a manager has no state, a superseded copy may be the only one.
void Node::expire_superseded_state() {
  if (clock_.now() < next_expiry_ || is_manager_without_state()) return;
  next_expiry_ = clock_.now() + kExpiryPeriod;
  manager::expire_superseded(paths_.manager_dir(), clock_.wall());
}

Status Node::refound_here(Identity identity, std::optional<manager::Restoration> from) {
  if (from) {  // The state may be older than this node.
    from->self.id = identity.node;
    from->self.description = description_;
    from->self.addresses = addresses_of(identity);
  }
  identity.managers = {identity.advertise};
  const bool same_family = identity.advertise.ip.family() == identity_->advertise.ip.family();
  const std::string unlock_key = strand_.call([this] {
    role_timer_->cancel();
    // Its state opens again with what it is sealed under now; once stopped, that stays.
    manager_view_->stop();
    return manager_view_->unlock_key();
  });
  stop_manager();
  if (!from) {
    // The new cluster takes over the whole state, so a full disk need not prevent the recovery.
    const auto kept =
        manager::keep_superseded(paths_.manager_dir(), manager::Superseded::kForced, clock_.wall());
    if (!kept)
      log::warn(kLog, "going on without a copy of the state error={}", kept.error().message);
  }
  const auto go_on = [&]() -> Status {
    SHOAL_TRY(open_manager(identity, unlock_key));
    SHOAL_TRY(manager_part_->refound(std::move(from), kBootstrapTimeout, stopping_.get_token()));
    return save_identity(paths_.state_dir, identity);
  };
  if (const Status founded = go_on(); !founded) {
    // Before its commit point the old group is there still, after it the new one.
    stop_manager();
    Status back = open_manager(*identity_, unlock_key);
    if (back && !is_manager_without_state()) back = manager_part_->resume();
    if (!back)
      log::error(kLog, "cannot restart the manager after --force-new-cluster failed error={}",
                 back.error().message);
    return founded.error();
  }
  set_identity(identity);
  if (same_family) {
    relocate_worker(identity);
  } else {
    // The sockets of gossip cannot change their family.
    stop_worker();
    SHOAL_TRY(start_worker(identity));
  }
  strand_.call([this] {
    wanted_role_ = manager::Role::kManager;
    worker_part_->session().set_addresses(addresses_of(*identity_));
    worker_part_->session().hurry();
    check_role();
  });
  return ok_status();
}

Result<Identity> Node::plan_restore(const control::InitRequest& settings,
                                    const manager::Cluster& cluster,
                                    manager::Restoration& restoration) const {
  if (settings.gossip_port() == 0 && diagnose::is_swarm_running()) {
    std::vector<const manager::Network*> networks;
    for (const manager::Object& object : restoration.objects) {
      if (const auto* network = std::get_if<manager::Network>(&object)) networks.push_back(network);
    }
    SHOAL_TRY(manager::check_no_swarm_vnis(cluster, networks));
  }
  Identity out = SHOAL_TRY(plan_manager(settings, cluster.data_path_port));
  out.cluster = cluster.id;
  const WallTime now = clock_.wall();
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  out.root_certificate = cluster.root_certificate;
  out.private_key = signing.private_key;
  out.certificate = SHOAL_TRY(manager::sign_node_certificate(
      {cluster.root_certificate, cluster.root_key}, signing.csr,
      {out.node, out.cluster, manager::Role::kManager}, cluster.node_certificate_validity, now));
  manager::Node& node = restoration.self;
  node.id = out.node;
  node.spec.role = manager::Role::kManager;
  node.spec.availability = SHOAL_TRY(manager::wire::from_wire(settings.availability()));
  node.description = description_;
  node.addresses = addresses_of(out);
  return out;
}

Result<control::RestoreResponse> Node::do_restore(const control::InitRequest& settings,
                                                  const std::string& file,
                                                  const std::string& unlock_key) {
  // A manager that has lost its state keeps its identity, and with it its tasks.
  const bool in_place = is_manager_without_state();
  SHOAL_TRY(in_place ? require_running() : require_inactive());
  std::string key;
  if (!unlock_key.empty()) key = SHOAL_TRY(manager::parse_unlock_key(unlock_key));
  manager::Backup backup = SHOAL_TRY(manager::decode_backup(file, key));
  manager::Restoration restoration;
  restoration.objects = SHOAL_TRY(manager::wire::decode_snapshot(backup.state));
  restoration.index = backup.header.index;
  restoration.term = backup.header.term;
  const manager::Cluster cluster = SHOAL_TRY(cluster_in(restoration.objects));
  Identity identity;
  if (in_place) {
    if (has_settings(settings)) {
      return invalid_argument(
          "this node keeps its settings in a restore: only --advertise-addr can be given");
    }
    SHOAL_TRY(check_restorable_here(cluster));
    identity = SHOAL_TRY(with_advertise(*identity_, settings.advertise_addr(), *host_watch_));
    SHOAL_TRY(refound_here(identity, std::move(restoration)));
  } else {
    identity = SHOAL_TRY(plan_restore(settings, cluster, restoration));
    SHOAL_TRY(start_as_first(identity, "the restored manager", [&] {
      return manager_part_->refound(std::move(restoration), kBootstrapTimeout,
                                    stopping_.get_token());
    }));
  }
  log::info(kLog, "restored a backup with this node as the only manager cluster={} node={}",
            identity.cluster.str(), identity.node.str());
  control::RestoreResponse response;
  response.set_node_id(identity.node.str());
  response.set_cluster_id(identity.cluster.str());
  response.set_manager_address(identity.advertise.str());
  response.set_taken_at(backup.header.taken_at.nanoseconds);
  response.set_taken_on(backup.header.taken_on);
  response.set_networks(backup.header.networks);
  response.set_endpoints(backup.header.endpoints);
  response.set_nodes(backup.header.nodes - (in_place && backup.header.nodes > 0 ? 1 : 0));
  response.set_port_notice(diagnose::port_notice({identity.advertise.port, identity.gossip_port}));
  response.set_locked(!cluster.unlock_key.empty());
  return response;
}

void Node::restore(const control::RestoreChunk& backup, Done<control::RestoreResponse> done) {
  role_work_.begin();
  lifecycle_.post([this, &backup, done = std::move(done)] {
    role_work_.end();
    done(do_restore(backup.settings(), backup.data(), backup.unlock_key()));
  });
}

void Node::backup(Done<control::BackupChunk> done) {
  strand_.post([this, done = std::move(done)] {
    if (const Status running = require_running(); !running) return done(running.error());
    if (manager_view_ != nullptr) {
      return manager_view_->backup([done](Result<manager::Manager::Copy> copy) {
        if (!copy) return done(copy.error());
        control::BackupChunk whole;
        whole.set_data(std::move(copy->file));
        whole.set_notice(copy->notice);
        whole.set_locked(copy->locked);
        done(std::move(whole));
      });
    }
    if (locked_view_) return done(manager::locked_error());
    done(worker_view_ != nullptr
             ? conflict("this node is a worker: create the backup on a manager")
             : conflict("this node is not part of a cluster: there is nothing to back up"));
  });
}

}  // namespace shoal::node
