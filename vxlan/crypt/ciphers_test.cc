// What seals records here against libsodium, which shares no code with it.
#include "vxlan/crypt/ciphers.h"

#include <gtest/gtest.h>
#include <sodium.h>

#include "base/ports/ports.h"

namespace shoal::vxlan {
namespace {

Bytes seal_by_libsodium(Cipher cipher, const AeadKey& key, const AeadNonce& nonce, ByteView header,
                        ByteView plain) {
  Bytes out(plain.size() + kAeadTag);
  const auto seal = cipher == Cipher::kAes256Gcm ? crypto_aead_aes256gcm_encrypt
                                                 : crypto_aead_chacha20poly1305_ietf_encrypt;
  seal(out.data(), nullptr, plain.data(), plain.size(), header.data(), header.size(), nullptr,
       nonce.data(), key.data());
  return out;
}

class Ciphers : public ::testing::TestWithParam<Cipher> {};

TEST_P(Ciphers, SealWhatLibsodiumSeals) {
  ASSERT_GE(sodium_init(), 0);
  if (GetParam() == Cipher::kAes256Gcm && crypto_aead_aes256gcm_is_available() == 0) {
    GTEST_SKIP() << "libsodium has no AES-256-GCM on this processor";
  }
  SeededRng rng(1);
  AeadKey key;
  rng.fill(key);
  const auto sealing = make_aead(GetParam(), key, EvpAead::Use::kSeal);
  const auto opening = make_aead(GetParam(), key, EvpAead::Use::kOpen);
  // Every way to end within a block and within the 48 that are computed at once, and jumbo frames.
  for (size_t size = 0; size <= 9000; size += size < 1600 ? 1 : 777) {
    AeadNonce nonce;
    std::array<uint8_t, 8> header;
    Bytes plain(size);
    for (const std::span<uint8_t> part :
         {std::span<uint8_t>(nonce), std::span<uint8_t>(header), std::span<uint8_t>(plain)}) {
      rng.fill(part);
    }
    const size_t tail = rng.below(size + 1);
    Bytes sealed(size + kAeadTag);
    sealing->seal(nonce, header, ByteView(plain).first(size - tail), ByteView(plain).last(tail),
                  sealed.data());
    ASSERT_EQ(sealed, seal_by_libsodium(GetParam(), key, nonce, header, plain)) << size;
    const Bytes apart(plain.end() - static_cast<ptrdiff_t>(tail), plain.end());
    Bytes again(sealed.size());
    sealing->seal(nonce, header, ByteView(plain).first(size - tail), apart, again.data());
    ASSERT_EQ(again, sealed) << size;
    Bytes opened(size);
    ASSERT_TRUE(opening->open(nonce, header, sealed, opened.data())) << size;
    ASSERT_EQ(opened, plain) << size;
    sealed[rng.below(sealed.size())] ^= static_cast<uint8_t>(1U << rng.below(8));
    ASSERT_FALSE(opening->open(nonce, header, sealed, opened.data())) << size;
  }
}

INSTANTIATE_TEST_SUITE_P(Each, Ciphers,
                         ::testing::Values(Cipher::kAes256Gcm, Cipher::kChaCha20Poly1305),
                         [](const auto& info) {
                           return info.param == Cipher::kAes256Gcm ? "Aes256Gcm" : "ChaCha20";
                         });

}  // namespace
}  // namespace shoal::vxlan
