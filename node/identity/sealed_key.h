// The parts of an identity that protect a manager's key with autolock (membership/autolock.h).
// `secret` derives from the manager's data key, so only an unlocked manager has it.
#pragma once

#include <optional>

#include "base/crypto/crypto.h"
#include "model/security/x509.h"
#include "node/membership/identity.h"

namespace shoal::node {

// Gives `identity` a new worker's key, and a certificate for it from `cluster`'s CA.
Status add_worker_certificate(Identity& identity, const manager::Cluster& cluster,
                              const std::string& lock_digest, WallTime now);
// Returns the lock digest in the worker's certificate, or an empty string.
std::string stored_lock_digest(const Identity& identity);
// Returns whether the sealed key and the lock digest of `identity` belong to `secret`.
bool is_protected_by(const Identity& identity, const crypto::Key& secret);

std::string seal_manager_key(const Identity& identity, const crypto::Key& secret);
// Returns nothing if the identity has no sealed key, or one under another secret.
std::optional<manager::KeyPair> open_manager_key(const Identity& identity,
                                                 const crypto::Key& secret);

// Carries out ManagerSteps::protect(). `cluster` comes from the manager's own state.
Result<Identity> protect_identity(Identity identity, const manager::Cluster& cluster,
                                  const crypto::Key& secret, WallTime now);

}  // namespace shoal::node
