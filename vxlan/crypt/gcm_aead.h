// GcmAead: AES-256-GCM by Intel's multi-buffer library. On processors that compute several blocks
// at once (VAES) four times as fast as OpenSSL 3.0, which does not know those instructions; with
// AES-NI alone one and a half times, as OpenSSL looks up parameters by name for each packet.
#pragma once

#include <memory>

#include "vxlan/crypt/aead.h"

namespace shoal::vxlan {

class GcmAead final : public Aead {
 public:
  // Whether this processor has what is needed; only then may there be objects.
  static bool usable();

  explicit GcmAead(const AeadKey& key);
  ~GcmAead() override;

  void seal(const AeadNonce& nonce, ByteView header, ByteView payload, ByteView tail,
            uint8_t* out) override;
  bool open(const AeadNonce& nonce, ByteView header, ByteView sealed, uint8_t* out) override;

 private:
  struct Key;

  std::unique_ptr<Key> key_;
};

}  // namespace shoal::vxlan
