#include "worker/session/manager_query.h"

#include <string_view>

#include "base/codec/probe_marker.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kQueryMagic = "mgr?";
constexpr std::string_view kAnswerMagic = "mgr!";
constexpr size_t kQueryIdSize = 25;
// The largest invitation has 183 bytes.
constexpr size_t kQueryBodySize = 192;
constexpr size_t kQueryTagSize = 16;

// The tag is the first half of the body's keyed BLAKE2b-256.
Bytes query_tag(ByteView body, const crypto::Key& key) {
  const crypto::SecretKey hash = crypto::derive_key(key, as_text(body));
  return {hash.begin(), hash.begin() + kQueryTagSize};
}

}  // namespace

Bytes encode_manager_query(const ManagerQuery& query, const crypto::Key& key) {
  Bytes body = query.answer ? manager::encode_invitation(*query.answer) : Bytes();
  body.resize(kQueryBodySize);
  ByteWriter out;
  out.raw(kPortProbeMarker);
  out.raw(as_bytes(query.answer ? kAnswerMagic : kQueryMagic));
  out.raw(as_bytes(query.sender.view()));
  out.u64(query.nonce);
  out.raw(body);
  out.raw(query_tag(out.view(), key));
  return out.take();
}

std::optional<ManagerQuery> parse_manager_query(ByteView datagram) {
  if (!is_port_probe(datagram)) return std::nullopt;
  ByteReader in(datagram.subspan(kPortProbeMarker.size()));
  const std::string_view magic = as_text(in.raw(kQueryMagic.size()));
  const std::string_view sender = as_text(in.raw(kQueryIdSize));
  const uint64_t nonce = in.u64();
  const ByteView body = in.raw(kQueryBodySize);
  in.raw(kQueryTagSize);
  if (!in.done() || !is_id(sender)) return std::nullopt;
  ManagerQuery out{NodeId(sender), nonce};
  if (magic == kQueryMagic) return out;
  if (magic == kAnswerMagic) out.answer = manager::decode_invitation(body);
  if (!out.answer) return std::nullopt;
  return out;
}

bool is_authentic_manager_query(ByteView datagram, const crypto::Key& key) {
  if (datagram.size() < kQueryTagSize) return false;
  const ByteView body = datagram.first(datagram.size() - kQueryTagSize);
  return crypto::constant_time_equal(datagram.last(kQueryTagSize), query_tag(body, key));
}

}  // namespace shoal::worker
