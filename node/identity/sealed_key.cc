#include "node/identity/sealed_key.h"

#include "base/codec/bytes.h"
#include "base/crypto/sealer.h"
#include "base/runtime/system_ports.h"
#include "manager/security/unlock_proof.h"

namespace shoal::node {
namespace {

constexpr std::string_view kSealedKeyLabel = "manager key";
constexpr size_t kMaxSealedPem = 64U << 10;

}  // namespace

Status add_worker_certificate(Identity& identity, const manager::Cluster& cluster,
                              const std::string& lock_digest, WallTime now) {
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  identity.worker_certificate = SHOAL_TRY(manager::issue_certificate(
      cluster, signing.csr, identity.node, manager::Role::kWorker, now, lock_digest));
  identity.worker_key = signing.private_key;
  return ok_status();
}

std::string stored_lock_digest(const Identity& identity) {
  if (!identity.is_protected()) return {};
  const auto info = manager::read_certificate(identity.worker_certificate);
  return info ? info->claims.lock_digest : std::string();
}

bool is_protected_by(const Identity& identity, const crypto::Key& secret) {
  return stored_lock_digest(identity) == manager::lock_digest_of(manager::proof_of_state(secret));
}

std::string seal_manager_key(const Identity& identity, const crypto::Key& secret) {
  ByteWriter out;
  out.text(identity.certificate);
  out.text(identity.private_key);
  std::array<uint8_t, 16> run{};
  SystemRng().fill(run);
  return crypto::Sealer(crypto::derive_key(secret, kSealedKeyLabel), run)
      .seal(identity.node.str(), as_text(out.view()));
}

std::optional<manager::KeyPair> open_manager_key(const Identity& identity,
                                                 const crypto::Key& secret) {
  const Result<std::string> opened = crypto::Sealer(crypto::derive_key(secret, kSealedKeyLabel), {})
                                         .open(identity.node.str(), identity.sealed_key);
  if (!opened) return std::nullopt;
  ByteReader in(as_bytes(*opened));
  manager::KeyPair out;
  out.certificate = in.text(kMaxSealedPem);
  out.private_key = in.text(kMaxSealedPem);
  return out;
}

Result<Identity> protect_identity(Identity identity, const manager::Cluster& cluster,
                                  const crypto::Key& secret, WallTime now) {
  const std::optional<manager::KeyPair> sealed = open_manager_key(identity, secret);
  // The key is sealed only together with a fitting worker's certificate.
  if (sealed && sealed->certificate == identity.certificate && identity.is_protected()) {
    return identity;
  }
  const std::string digest = manager::lock_digest_of(manager::proof_of_state(secret));
  if (stored_lock_digest(identity) != digest) {
    SHOAL_TRY(add_worker_certificate(identity, cluster, digest, now));
    // A certificate of the root that a rotation retires would lock this node out.
    if (!manager::verify_issuer(identity.certificate, cluster.trusted_roots()) ||
        !manager::verify_issuer(identity.worker_certificate, identity.root_certificate)) {
      return unavailable("this node and its copy of the cluster state have different root CAs");
    }
  }
  identity.sealed_key = seal_manager_key(identity, secret);
  return identity;
}

}  // namespace shoal::node
