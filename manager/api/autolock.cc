// Settings of the whole cluster: its heartbeat, and autolock with its key; see cluster_api.h.
#include "manager/api/ca_rotation.h"
#include "manager/api/cluster_api.h"
#include "manager/security/data_key.h"
#include "proto/control.pb.h"

namespace shoal::manager {
namespace {

Error not_locked() {
  return conflict(
      "autolock is off, so there is no unlock key: turn it on with `shoal update --autolock=true`");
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
  if (field == "cert_grace") {
    return set_certificate_grace(replica_, request.cert_grace_seconds(), std::move(done));
  }
  if (field != "autolock") {
    return done(invalid_argument("unknown cluster setting \"" + field.substr(0, 64) +
                                 "\": expected autolock, cert_grace or dispatcher_heartbeat"));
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

}  // namespace shoal::manager
