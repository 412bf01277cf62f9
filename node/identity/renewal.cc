#include "node/identity/renewal.h"

#include <algorithm>
#include <future>

#include "manager/security/unlock_proof.h"
#include "manager/store/store.h"
#include "node/identity/sealed_key.h"
#include "node/membership/role_change.h"

namespace shoal::node {
namespace {

std::optional<CertificateKeeper::View> keeper_view(const Context& c) {
  const std::optional<Identity>& self = c.member.identity();
  if (!self) return std::nullopt;
  CertificateKeeper::View out{.identity = *self, .runs_manager = c.manager != nullptr};
  if (!c.worker) return out;
  out.managers = known_managers(c.worker->assembly());
  const auto& cluster = c.worker->worker().cluster();
  if (!c.worker->session().reachable()) {
    out.unreachable = out.managers;
    return out;
  }
  if (cluster) out.cluster_roots = cluster->root_certificates;
  if (c.manager) out.unreachable = c.manager->manager().silent_peers();
  return out;
}

Result<Renewed> sign_own_certificate(const Context& c, const Identity& identity) {
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  const auto sign = [&]() -> Result<manager::OwnCertificate> {
    if (!c.manager) return unavailable("the manager on this node is not running");
    return c.manager->manager().issue_own_certificate(
        {identity.certificate, identity.root_certificate}, signing.csr);
  };
  const manager::OwnCertificate own = SHOAL_TRY(c.strand.call(sign));
  return checked_renewal(own.certificate, signing.private_key, own.roots, c.clock.wall());
}

// While the data key is replaced, `identity` may still belong to the former one.
crypto::SecretKey secret_of(const crypto::StoreKeys& secrets, const Identity& identity) {
  return secrets.former && is_protected_by(identity, *secrets.former) ? *secrets.former
                                                                      : secrets.current;
}

crypto::StoreKeys node_secrets(const Context& c) {
  return c.strand.call([&c] { return c.manager->manager().node_secrets(); });
}

}  // namespace

std::unique_ptr<CertificateKeeper> make_certificate_keeper(Context& c) {
  CertificateKeeper::Ports ports;
  ports.view = [&c] { return c.strand.call([&c] { return keeper_view(c); }); };
  ports.sign_locally = [&c](const Identity& identity) { return sign_own_certificate(c, identity); };
  ports.install = [&c](const Identity& from, const Renewed& renewed) {
    const auto promise = std::make_shared<std::promise<Status>>();
    std::future<Status> result = promise->get_future();
    c.lifecycle.post([&, promise] { promise->set_value(accept_renewal(c.member, from, renewed)); });
    return result.get();
  };
  ports.explain = [&c](const std::string& cause) {
    c.on_strand([&] {
      if (c.worker) c.worker->session().explain_failure(cause);
    });
  };
  return std::make_unique<CertificateKeeper>(std::move(ports), c.clock, c.rng,
                                             c.stopping.get_token());
}

Result<Renewed> own_certificate(const Context& c, const Identity& identity) {
  if (const auto sealed = open_manager_key(identity, secret_of(node_secrets(c), identity))) {
    Result<Renewed> kept = checked_renewal(sealed->certificate, sealed->private_key,
                                           identity.root_certificate, c.clock.wall());
    if (kept) {
      kept->worker_certificate = identity.worker_certificate;
      kept->worker_key = identity.worker_key;
      return kept;
    }
  }
  return sign_own_certificate(c, identity);
}

Result<Identity> protect_with_own_state(const Context& c, const Identity& identity) {
  return c.strand.call([&]() -> Result<Identity> {
    const manager::Cluster* cluster = c.manager->manager().store().cluster();
    if (cluster != nullptr) {
      const crypto::StoreKeys secrets = c.manager->manager().node_secrets();
      Result<Identity> next = protect_identity(identity, *cluster, secrets.current, c.clock.wall());
      if (next || !secrets.former) return next;
      // A state that has missed a CA rotation cannot sign the new worker's certificate yet.
      return protect_identity(identity, *cluster, secret_of(secrets, identity), c.clock.wall());
    }
    // The tables are being rebuilt, and a later call seals the key.
    if (identity.is_protected()) return identity;
    return unavailable("this manager has not loaded the cluster state yet");
  });
}

Result<Renewed> prove_unlock(const Context& c, std::vector<HostPort> managers,
                             const std::string& unlock_key) {
  const Identity& self = c.member.self();
  std::erase_if(managers, [&](const HostPort& each) { return each == self.advertise; });
  const std::string proof = unlock_key.empty()
                                ? manager::proof_of_state(secret_of(node_secrets(c), self))
                                : manager::proof_of_unlock_key(unlock_key, self.node);
  return unlock_certificate(self, proof, managers, c.clock, c.role_work.token());
}

void renew_if_roots_changed(const Context& c, const std::string& roots) {
  const std::optional<Identity>& self = c.member.identity();
  if (self && !roots.empty() && roots != self->root_certificate) c.keeper->wake();
}

void describe_certificate(const Identity& identity, manager::NodeDescription& description) {
  description.roots_digest = manager::roots_digest(identity.root_certificate);
  const auto info = manager::read_certificate(identity.as_stored().certificate);
  description.certificate_expires_at = info ? info->not_after : WallTime{};
}

}  // namespace shoal::node
