#include "vxlan/crypt/gcm_aead.h"

#include <intel-ipsec-mb.h>
#include <openssl/crypto.h>

#include <algorithm>

#include "base/types/check.h"

namespace shoal::vxlan {
namespace {

// The library's functions for this processor. It is never written to after its making, so all
// threads share it.
IMB_MGR* functions() {
  static IMB_MGR* const manager = [] {
    IMB_MGR* const made = alloc_mb_mgr(0);
    if (made != nullptr) init_mb_mgr_auto(made, nullptr);
    return made;
  }();
  return manager;
}

}  // namespace

struct GcmAead::Key {
  gcm_key_data data;  // aligned to 64 bytes, as the library wants it
  gcm_context_data scratch;

  ~Key() { OPENSSL_cleanse(this, sizeof *this); }
};

bool GcmAead::usable() {
  if (!__builtin_cpu_supports("aes") || !__builtin_cpu_supports("pclmul")) return false;
  const IMB_MGR* const manager = functions();
  return manager != nullptr && (manager->features & IMB_FEATURE_AESNI) != 0 &&
         manager->gcm256_enc != nullptr;
}

GcmAead::GcmAead(const AeadKey& key) : key_(std::make_unique<Key>()) {
  SHOAL_CHECK(usable(), "asked before");
  IMB_AES256_GCM_PRE(functions(), key.data(), &key_->data);
}

GcmAead::~GcmAead() = default;

void GcmAead::seal(const AeadNonce& nonce, ByteView header, ByteView payload, ByteView tail,
                   uint8_t* out) {
  const size_t size = payload.size() + tail.size();
  const bool apart = payload.data() + payload.size() != tail.data();
  if (apart) std::copy(tail.begin(), tail.end(), std::copy(payload.begin(), payload.end(), out));
  IMB_AES256_GCM_ENC(functions(), &key_->data, &key_->scratch, out, apart ? out : payload.data(),
                     size, nonce.data(), header.data(), header.size(), out + size, kAeadTag);
}

bool GcmAead::open(const AeadNonce& nonce, ByteView header, ByteView sealed, uint8_t* out) {
  const ByteView tag = sealed.last(kAeadTag);
  uint8_t expected[kAeadTag];
  IMB_AES256_GCM_DEC(functions(), &key_->data, &key_->scratch, out, sealed.data(),
                     sealed.size() - kAeadTag, nonce.data(), header.data(), header.size(), expected,
                     kAeadTag);
  return CRYPTO_memcmp(expected, tag.data(), kAeadTag) == 0;
}

}  // namespace shoal::vxlan
