#include "node/requests/requests.h"

#include "diagnose/observe/live_swarm.h"
#include "manager/backup/backup.h"
#include "manager/control/encryption.h"
#include "manager/security/data_key.h"
#include "manager/security/token.h"
#include "manager/wire/store_wire.h"
#include "model/wire/common_wire.h"
#include "node/address/addresses.h"
#include "node/membership/recovery.h"
#include "node/requests/plans.h"

namespace shoal::node {
namespace {

using membership::Founding;

// Returns whether the request has an option that is fixed from a node's init or join onward.
bool has_settings(const control::InitRequest& request) {
  return !request.listen_addr().empty() || !request.data_path_addr().empty() ||
         request.data_path_port() != 0 || request.gossip_port() != 0 ||
         request.default_addr_pools_size() > 0 || request.default_addr_pool_mask_length() != 0 ||
         request.cert_expiry_seconds() != 0 || request.encrypt_by_default() ||
         request.clear_by_default() || request.dispatcher_heartbeat_ms() != 0 ||
         request.autolock() || request.availability() == common::AVAILABILITY_PAUSE ||
         request.availability() == common::AVAILABILITY_DRAIN;
}

membership::RecoveryOptions recovery_options(const control::InitRequest& request) {
  return {request.advertise_addr(), has_settings(request)};
}

control::InitResponse init_response(const Identity& identity) {
  control::InitResponse response;
  response.set_node_id(identity.node.str());
  const std::string& name = identity.advertise_name;
  response.set_manager_address(name.empty() ? identity.advertise.str()
                                            : name + ":" + std::to_string(identity.advertise.port));
  return response;
}

control::JoinResponse join_response(const Identity& identity) {
  control::JoinResponse response;
  response.set_node_id(identity.node.str());
  response.set_role(manager::wire::to_wire(identity.role));
  return response;
}

std::string notice_of(const Context& c, const Identity& identity) {
  const std::string ports = diagnose::port_notice({identity.advertise.port, identity.gossip_port});
  const std::string encryption = manager::control::encryption_notice(c.description);
  return ports + (ports.empty() || encryption.empty() ? "" : "\n") + encryption;
}

}  // namespace

Result<control::InitResponse> serve_init(Context& c, const control::InitRequest& request) {
  if (request.force_new_cluster()) {
    return init_response(SHOAL_TRY(force_new_cluster(c.member, recovery_options(request))));
  }
  manager::InitCluster init;
  const Identity identity = SHOAL_TRY(c.member.init([&]() -> Result<Founding> {
    const Identity planned = SHOAL_TRY(plan_init(c, request, init));
    return Founding{planned, [&] {
                      return c.manager->bootstrap(init, kBootstrapTimeout, c.stopping.get_token());
                    }};
  }));
  control::InitResponse response = init_response(identity);
  response.set_worker_token(
      manager::format_token(init.cluster.root_certificate, init.cluster.worker_secret));
  response.set_port_notice(notice_of(c, identity));
  if (!init.cluster.unlock_key.empty()) {
    response.set_unlock_key(manager::format_unlock_key(init.cluster.unlock_key));
  }
  return response;
}

void serve_join(Context& c, const control::JoinRequest& request,
                const api::Done<control::JoinResponse>& done) {
  if (!c.member.identity()) {
    const auto joined = c.member.join([&] { return plan_join(c, request); });
    if (!joined) return done(joined.error());
    control::JoinResponse response = join_response(joined->identity);
    if (joined->nat_address) response.set_nat_address(joined->nat_address->str());
    response.set_remote(joined->nat_address == joined->identity.data_path);
    response.set_port_notice(notice_of(c, joined->identity));
    return done(std::move(response));
  }
  const auto answer = [&c, done](const Status& status) {
    if (!status) return done(status.error());
    control::JoinResponse response = join_response(c.member.self());
    response.set_reconnected(true);
    done(std::move(response));
  };
  c.member.rejoin().begin([&] { return plan_rejoin(c, request); }, answer);
}

Result<control::RestoreResponse> serve_restore(Context& c, const control::RestoreChunk& file) {
  manager::BackupHeader header;
  const auto read_backup = [&]() -> Result<membership::Snapshot> {
    std::string key;
    if (!file.unlock_key().empty()) key = SHOAL_TRY(manager::parse_unlock_key(file.unlock_key()));
    const manager::Backup backup = SHOAL_TRY(manager::decode_backup(file.data(), key));
    header = backup.header;
    std::vector<manager::Object> objects = SHOAL_TRY(manager::wire::decode_snapshot(backup.state));
    return membership::Snapshot{std::move(objects), header.index, header.term, true};
  };
  manager::Restoration state;
  const auto plan_node = [&](const manager::Cluster& cluster,
                             membership::Snapshot from) -> Result<Founding> {
    state = {std::move(from.objects), from.index, from.term};
    state.is_backup = from.is_backup;
    const Identity planned = SHOAL_TRY(plan_restore(c, file.settings(), cluster, state));
    return Founding{planned, [&] {
                      return c.manager->refound(std::move(state), kBootstrapTimeout,
                                                c.stopping.get_token());
                    }};
  };
  const membership::Restored restored =
      SHOAL_TRY(restore(c.member, recovery_options(file.settings()), read_backup, plan_node));
  control::RestoreResponse response;
  response.set_node_id(restored.identity.node.str());
  response.set_cluster_id(restored.identity.cluster.str());
  response.set_manager_address(restored.identity.advertise.str());
  response.set_taken_at(header.taken_at.nanoseconds);
  response.set_taken_on(header.taken_on);
  response.set_networks(header.networks);
  response.set_endpoints(header.endpoints);
  response.set_nodes(header.nodes - (restored.in_place && header.nodes > 0 ? 1 : 0));
  response.set_port_notice(notice_of(c, restored.identity));
  response.set_locked(restored.locked);
  return response;
}

void serve_backup(const Context& c, const api::Done<control::BackupChunk>& done) {
  if (const Status running = c.parts.require_running(); !running) return done(running.error());
  if (c.manager) {
    return c.manager->manager().backup([done](Result<manager::Manager::Copy> copy) {
      if (!copy) return done(copy.error());
      control::BackupChunk whole;
      whole.set_data(std::move(copy->file));
      whole.set_notice(copy->notice);
      whole.set_locked(copy->locked);
      done(std::move(whole));
    });
  }
  if (c.member.locked()) return done(manager::locked_error());
  done(c.worker ? conflict("this node is a worker: create the backup on a manager")
                : conflict("this node is not part of a cluster: there is nothing to back up"));
}

}  // namespace shoal::node
