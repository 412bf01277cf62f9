#include "manager/api/certificate_grant.h"

#include "base/codec/bytes.h"
#include "base/types/error_reason.h"
#include "manager/security/unlock_proof.h"
#include "model/wire/common_wire.h"

namespace shoal::manager {
namespace {

// A promotion lasts until the node has joined raft, so the node may repeat its renewal until then.
bool needs_unlock(const Cluster& cluster, const Node& node) {
  return !cluster.unlock_key.empty() && node.spec.role == Role::kManager &&
         node.certified_role == Role::kManager && node.raft_id != 0;
}

bool proves_unlock(const Cluster& cluster, const NodeCertificateClaims& shown,
                   const std::string& proof) {
  if (!shown.lock_digest.empty() && lock_digest_of(proof) == shown.lock_digest) return true;
  return !cluster.unlock_key.empty() &&
         crypto::constant_time_equal(as_bytes(proof),
                                     as_bytes(proof_of_unlock_key(cluster.unlock_key, shown.node)));
}

}  // namespace

Result<ca::RenewCertificateResponse> grant_certificates(const Cluster& cluster, const Node& node,
                                                        const NodeCertificateClaims& shown,
                                                        const std::string& csr,
                                                        const ca::WorkerKeyRequest& worker_key,
                                                        WallTime now) {
  ca::RenewCertificateResponse out;
  out.set_root_certificate(cluster.trusted_roots());
  out.set_role(wire::to_wire(node.spec.role));
  if (shown.role == Role::kWorker && needs_unlock(cluster, node)) {
    out.set_certificate(
        SHOAL_TRY(issue_certificate(cluster, csr, node.id, Role::kWorker, now, shown.lock_digest)));
    return out;
  }
  out.set_certificate(SHOAL_TRY(issue_certificate(cluster, csr, node.id, node.spec.role, now)));
  if (node.spec.role != Role::kManager || cluster.unlock_key.empty() || worker_key.csr().empty()) {
    return out;
  }
  if (!worker_key.lock_digest().empty() && !is_lock_digest(worker_key.lock_digest())) {
    return invalid_argument("the certificate request has an invalid lock digest");
  }
  out.set_worker_certificate(SHOAL_TRY(issue_certificate(
      cluster, worker_key.csr(), node.id, Role::kWorker, now, worker_key.lock_digest())));
  return out;
}

Result<ca::RenewCertificateResponse> grant_unlock(const Store& store,
                                                  const ca::UnlockCertificateRequest& request,
                                                  WallTime now) {
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return unavailable("this manager has not loaded the cluster state yet");
  NodeCertificateClaims shown = SHOAL_TRY(read_certificate(request.certificate())).claims;
  if (shown.cluster != cluster->id ||
      !verify_issuer(request.certificate(), cluster->trusted_roots())) {
    return unavailable("the certificate was not issued by this cluster's current root CA");
  }
  SHOAL_TRY(
      verify_recovery(request.certificate(), request.proof(), request.csr(), request.signature()));
  const Node* node = store.node(shown.node);
  if (node == nullptr || node->spec.role != Role::kManager) {
    return unavailable("node " + shown.node.str() + " is not a known manager of this cluster");
  }
  if (!proves_unlock(*cluster, shown, request.proof())) {
    return invalid_argument(
               "invalid unlock key for this cluster: a manager without state needs the current key")
        .because(ErrorReason::kWrongUnlockKey);
  }
  shown.role = Role::kManager;
  return grant_certificates(*cluster, *node, shown, request.csr(), request.worker_key(), now);
}

}  // namespace shoal::manager
