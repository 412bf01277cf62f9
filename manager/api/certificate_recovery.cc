#include "manager/api/certificate_recovery.h"

#include "base/codec/bytes.h"
#include "model/security/x509.h"

namespace shoal::manager {
namespace {

constexpr size_t kChallengeBytes = 32;

}  // namespace

Result<CertificateRecovery::Verdict> CertificateRecovery::judge(
    const ca::RecoverCertificateRequest& request) {
  const Store& store = replica_.store();
  const Cluster* cluster = store.cluster();
  if (cluster == nullptr) return unavailable("the cluster is being initialized: try again");
  const CertificateInfo info = SHOAL_TRY(read_certificate(request.certificate()));
  const NodeId& id = info.claims.node;
  if (info.claims.cluster != cluster->id ||
      !verify_issuer(request.certificate(), cluster->trusted_roots())) {
    return unauthenticated("the certificate was not issued by this cluster's current root CA");
  }
  const Node* node = store.node(id);
  if (node == nullptr) {
    return permission_denied("node " + id.str() + " was removed from the cluster");
  }
  if (challenges_.size() > store.nodes().size()) {
    std::erase_if(challenges_, [&](const auto& each) { return store.node(each.first) == nullptr; });
  }
  std::string& challenge = challenges_[id];
  if (challenge.empty()) {
    Bytes random(kChallengeBytes);
    replica_.rng().fill(random);
    challenge = as_text(random);
  }
  if (request.challenge() != challenge) return Verdict{id, challenge};
  SHOAL_TRY(verify_recovery(request.certificate(), challenge, request.csr(), request.signature()));
  challenges_.erase(id);
  SHOAL_TRY(check_age(*cluster, *node, info.not_after));
  return Verdict{id, {}};
}

Status CertificateRecovery::check_age(const Cluster& cluster, const Node& node,
                                      WallTime expiry) const {
  // A later expiry than the reported one means that the node stopped right after a renewal.
  const WallTime latest = node.description.certificate_expires_at;
  if (expiry < latest) {
    return permission_denied("the certificate, which ends at " + date_text(expiry) +
                             ", was replaced by one that ends at " + date_text(latest));
  }
  const Duration grace = cluster.certificate_grace.value_or(kDefaultCertificateGrace);
  const WallTime now = replica_.wall();
  if (now - expiry < grace) return ok_status();
  // A node that is still connected has not been away: the clocks were corrected.
  const bool connected = expiry == latest && replica_.state_of(node) == NodeState::kReady;
  if (connected && grace > Duration::zero()) return ok_status();
  return conflict("the grace period for renewing the expired certificate ended at " +
                  date_text(expiry + grace) + ", and the leader's clock read " + date_text(now));
}

}  // namespace shoal::manager
