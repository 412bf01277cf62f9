// Settings of the whole cluster: its heartbeat, autolock with its key, and the rest; see
// cluster_api.h.
#include "manager/api/ca_rotation.h"
#include "manager/api/cluster_api.h"
#include "manager/security/data_key.h"
#include "manager/security/token.h"
#include "manager/store/cluster_version.h"
#include "model/security/x509.h"
#include "model/wire/common_wire.h"
#include "proto/control.pb.h"
#include "raft/driver/driver.h"

namespace shoal::manager {
namespace {

Error not_locked() {
  return conflict(
      "autolock is off, so there is no unlock key: turn it on with `shoal update --autolock=true`");
}

Result<Command> set_eviction_hold(Replica& replica, uint64_t seconds) {
  const Cluster* cluster = replica.store().cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  SetClusterSettings op{.expected_version = cluster->version, .settings = cluster->settings};
  // The store refuses a value that is too large.
  const auto too_large = static_cast<uint64_t>(kMaxEvictionHold / std::chrono::seconds(1)) + 1;
  op.settings.eviction_hold = std::chrono::seconds(std::min(seconds, too_large));
  return control::propose(replica.store(), std::move(op), {replica.wall(), replica.rng()});
}

Result<Command> set_default_encryption(Replica& replica, bool encrypt) {
  const Cluster* cluster = replica.store().cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  SHOAL_TRY(require_version(replica.store(), ClusterVersion::k0_7, "--encrypt-by-default"));
  SetClusterSettings op{.expected_version = cluster->version, .settings = cluster->settings};
  op.settings.encrypt_by_default = encrypt;
  return control::propose(replica.store(), std::move(op), {replica.wall(), replica.rng()});
}

}  // namespace

void ClusterApi::get_unlock_key(const CallPtr& call, const std::string& request_id,
                                StatusDone done) {
  const auto& request = static_cast<const shoal::control::GetUnlockKeyRequest&>(*call->request);
  const auto answer = [this, call, done](const Status& status) {
    if (!status) return done(status);
    const Cluster* cluster = replica_.store().cluster();
    if (cluster != nullptr && !cluster->unlock_key.empty()) {
      static_cast<shoal::control::GetUnlockKeyResponse&>(*call->response)
          .set_unlock_key(format_unlock_key(cluster->unlock_key));
    }
    done(ok_status());
  };
  if (!request.rotate()) return replica_.read(answer);
  const auto build = [this, request_id]() -> Result<Command> {
    const Cluster* cluster = replica_.store().cluster();
    if (cluster != nullptr && cluster->unlock_key.empty()) return not_locked();
    return control::set_autolock(replica_.store(), true, request_id, draw());
  };
  change(replica_, build, [answer](const Result<Answer>& result) {
    answer(result ? ok_status() : Status(result.error()));
  });
}

void ClusterApi::update_cluster(const CallPtr& call, const std::string& request_id,
                                StatusDone done) {
  const auto& request = static_cast<const shoal::control::UpdateClusterRequest&>(*call->request);
  if (request.fields_size() != 1) {
    return done(invalid_argument("a cluster update must name exactly one setting"));
  }
  const std::string& field = request.fields(0);
  if (field == "dispatcher_heartbeat") {
    const auto period = std::chrono::milliseconds(request.dispatcher_heartbeat_ms());
    const auto set = [this, period]() -> Result<Command> {
      return control::propose(replica_.store(), SetHeartbeat{period}, draw());
    };
    return change(replica_, set, [done](const Result<Answer>& result) {
      done(result ? ok_status() : Status(result.error()));
    });
  }
  if (field == "eviction_hold" || field == "encrypt_by_default") {
    const auto set = [this, is_hold = field == "eviction_hold",
                      seconds = request.eviction_hold_seconds(),
                      encrypt = request.encrypt_by_default()] {
      return is_hold ? set_eviction_hold(replica_, seconds)
                     : set_default_encryption(replica_, encrypt);
    };
    return change(replica_, set, [done](const Result<Answer>& result) {
      done(result ? ok_status() : Status(result.error()));
    });
  }
  if (field == "cert_grace") {
    return set_certificate_grace(replica_, request.cert_grace_seconds(), std::move(done));
  }
  if (field != "autolock") {
    return done(invalid_argument("unknown cluster setting \"" + field.substr(0, 64) +
                                 "\": expected autolock, cert_grace, dispatcher_heartbeat, "
                                 "encrypt_by_default or eviction_hold"));
  }
  const auto build = [this, call, request_id]() -> Result<Command> {
    const bool on =
        static_cast<const shoal::control::UpdateClusterRequest&>(*call->request).autolock();
    const Cluster* cluster = replica_.store().cluster();
    if (cluster != nullptr && on && !cluster->unlock_key.empty()) {
      // On already, or by an earlier try of this call: the key stays.
      return control::propose(replica_.store(), SetUnlockKey{cluster->unlock_key}, draw());
    }
    return control::set_autolock(replica_.store(), on, request_id, draw());
  };
  change(replica_, build, [this, call, request_id, done](const Result<Answer>& result) {
    if (!result) return done(result.error());
    const Cluster* cluster = replica_.store().cluster();
    if (cluster != nullptr && !cluster->unlock_key.empty() &&
        cluster->unlock_key == control::unlock_key_of(*cluster, request_id)) {
      static_cast<shoal::control::UpdateClusterResponse&>(*call->response)
          .set_unlock_key(format_unlock_key(cluster->unlock_key));
    }
    done(ok_status());
  });
}

void ClusterApi::update_settings(const CallPtr& call, StatusDone done) {
  const auto build = [this, call]() -> Result<Command> {
    const auto& request = request_of<shoal::control::UpdateSettingsRequest>(*call);
    SetClusterSettings op;
    const Store& store = replica_.store();
    const uint64_t version = store.cluster() == nullptr ? 0 : store.cluster()->version;
    op.expected_version = caught_up(request.version(), store.cluster_spec_version(), version);
    op.settings = SHOAL_TRY(wire::from_wire(request.settings()));
    op.settings.encrypt_by_default.reset();  // Only update_cluster() changes it.
    op.heartbeat_period = std::chrono::milliseconds(request.dispatcher_heartbeat_ms());
    op.node_certificate_validity = SHOAL_TRY(certificate_validity(request.cert_expiry_seconds()));
    return control::propose(replica_.store(), std::move(op), draw());
  };
  change(replica_, build, [done = std::move(done)](const Result<Answer>& result) {
    done(result ? ok_status() : Status(result.error()));
  });
}

Status ClusterApi::inspect_cluster(const ClusterCall& call) {
  const Cluster* cluster = replica_.store().cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  auto& out = response_of<shoal::control::InspectClusterResponse>(call);
  out.Clear();
  out.set_id(cluster->id.str());
  out.set_version(cluster->version);
  out.set_spec_version(replica_.store().cluster_spec_version());
  out.set_created_at(cluster->created_at.nanoseconds);
  ClusterSettings settings = cluster->settings;
  const raft::DriverConfig defaults;
  settings.task_history = settings.task_history.value_or(kDefaultTaskHistory);
  settings.snapshot_interval = settings.snapshot_interval.value_or(defaults.snapshot_entries);
  settings.kept_log_entries = settings.kept_log_entries.value_or(defaults.keep_entries);
  *out.mutable_settings() = wire::to_wire(settings);
  out.set_dispatcher_heartbeat_ms(
      static_cast<uint32_t>(cluster->heartbeat_period / std::chrono::milliseconds(1)));
  out.set_autolock(!cluster->unlock_key.empty());
  for (const Prefix& pool : cluster->address_pools) out.add_address_pools(pool.str());
  out.set_mask_length_v4(cluster->mask_length_v4);
  out.set_data_path_port(cluster->data_path_port);
  out.set_worker_token(format_token(cluster->root_certificate, cluster->worker_secret));
  out.set_manager_token(format_token(cluster->root_certificate, cluster->manager_secret));
  const Issuer issuer = SHOAL_TRY(issuer_of_root(cluster->root_certificate));
  out.set_root_subject(issuer.subject);
  out.set_root_public_key(issuer.public_key);
  return inspect_ca(replica_, *out.mutable_ca());
}

}  // namespace shoal::manager
