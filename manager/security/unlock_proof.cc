#include "manager/security/unlock_proof.h"

#include <sodium.h>

#include <array>

#include "base/codec/bytes.h"

namespace shoal::manager {
namespace {

constexpr size_t kLockDigestLength = 2 * sizeof(crypto::Sha256);

}  // namespace

std::string proof_of_state(const crypto::Key& node_secret) {
  return std::string(as_text(crypto::derive_key(node_secret, "unlock proof")));
}

std::string lock_digest_of(std::string_view proof) {
  const crypto::Sha256 digest = crypto::sha256(as_bytes(proof));
  std::array<char, kLockDigestLength + 1> text{};
  return sodium_bin2hex(text.data(), text.size(), digest.data(), digest.size());
}

bool is_lock_digest(std::string_view text) {
  return text.size() == kLockDigestLength &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string proof_of_unlock_key(std::string_view unlock_key, const NodeId& node) {
  return std::string(
      as_text(crypto::derive_key(as_bytes(unlock_key), "unlock proof " + node.str())));
}

}  // namespace shoal::manager
