// With autolock, a manager keeps only a worker's certificate in the clear. To receive a manager's
// certificate, it shows one of two proofs that it was unlocked (docs/protocol/certificates.md).
// Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/crypto/crypto.h"
#include "base/types/id.h"

namespace shoal::manager {

// The first proof derives from the manager's data key, so no rotation changes it. The worker's
// certificate carries its digest, which every renewal copies.
std::string proof_of_state(const crypto::Key& node_secret);
std::string lock_digest_of(std::string_view proof);
bool is_lock_digest(std::string_view text);

// The second proof derives from the cluster's current unlock key. It serves a manager that has lost
// its state.
std::string proof_of_unlock_key(std::string_view unlock_key, const NodeId& node);

}  // namespace shoal::manager
