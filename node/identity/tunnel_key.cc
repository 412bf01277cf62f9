#include "node/identity/tunnel_key.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/mirrored_file.h"
#include "worker/sandbox/state/frame.h"

namespace shoal::node {
namespace {

constexpr worker::FrameKind kKind{
    {'S', 'H', 'T', 'K'},
    1,
    "the tunnel key of this node",
    "shoald generates a new key when it starts, and the other nodes receive it automatically"};
constexpr size_t kMaxKeyFile = 1024;

}  // namespace

std::string tunnel_key_file(const std::string& state_dir) { return state_dir + "/tunnel.key"; }

Result<crypto::SecretKey> load_tunnel_key(const std::string& state_dir) {
  const std::string path = tunnel_key_file(state_dir);
  std::string file = SHOAL_TRY(read_file(path, kMaxKeyFile));
  Result<Bytes> payload = worker::decode_frame(kKind, as_bytes(file), path);
  crypto::wipe({reinterpret_cast<uint8_t*>(file.data()), file.size()});
  if (!payload) return payload.error();
  crypto::SecretKey key;
  if (payload->size() != key.size()) {
    return data_loss(path + " has a valid checksum but invalid content");
  }
  std::copy(payload->begin(), payload->end(), key.begin());
  crypto::wipe(*payload);
  return key;
}

Result<crypto::SecretKey> load_or_make_tunnel_key(const std::string& state_dir, Rng& rng) {
  Result<crypto::SecretKey> found = load_tunnel_key(state_dir);
  if (found) return found;
  const Error& error = found.error();
  // Longer than any key file is damage too.
  const bool damaged =
      error.code == ErrorClass::kDataLoss || error.code == ErrorClass::kInvalidArgument;
  if (!damaged && error.code != ErrorClass::kNotFound) return error;
  if (damaged) SHOAL_TRY(set_aside(tunnel_key_file(state_dir), "replacing the tunnel key"));
  crypto::SecretKey key;
  rng.fill(key);
  Bytes frame = worker::encode_frame(kKind, key);
  const Status written = write_file_atomic(tunnel_key_file(state_dir), as_text(frame), 0600);
  crypto::wipe(frame);
  if (!written) return written.error();
  return key;
}

}  // namespace shoal::node
