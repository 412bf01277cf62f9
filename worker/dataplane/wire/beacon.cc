#include "worker/dataplane/wire/beacon.h"

#include <string_view>

#include "base/codec/probe_marker.h"

namespace shoal::worker::dataplane {
namespace {

constexpr std::string_view kBeaconMagic = "beac";
constexpr std::string_view kRunsMagic = "runs";
constexpr size_t kBeaconIdSize = 25;
constexpr size_t kBeaconTagSize = 16;

// The tag is the first half of the body's keyed BLAKE2b-256.
Bytes beacon_tag(ByteView body, const crypto::Key& key) {
  const crypto::SecretKey hash = crypto::derive_key(key, as_text(body));
  return {hash.begin(), hash.begin() + kBeaconTagSize};
}

}  // namespace

Bytes encode_beacon(const Beacon& beacon, const crypto::Key& key) {
  ByteWriter out;
  out.raw(kPortProbeMarker);
  out.raw(as_bytes(beacon.daemon_runs ? kRunsMagic : kBeaconMagic));
  out.raw(as_bytes(beacon.sender.view()));
  out.u64(beacon.stamp);
  out.u32(static_cast<uint32_t>(beacon.left.count()));
  out.raw(beacon_tag(out.view(), key));
  return out.take();
}

std::optional<Beacon> parse_beacon(ByteView datagram) {
  if (!is_port_probe(datagram)) return std::nullopt;
  ByteReader in(datagram.subspan(kPortProbeMarker.size()));
  const std::string_view magic = as_text(in.raw(kBeaconMagic.size()));
  if (magic != kBeaconMagic && magic != kRunsMagic) return std::nullopt;
  const std::string_view sender = as_text(in.raw(kBeaconIdSize));
  const uint64_t stamp = in.u64();
  const std::chrono::seconds left(in.u32());
  in.raw(kBeaconTagSize);
  if (!in.done() || !is_id(sender)) return std::nullopt;
  return Beacon{NodeId(sender), stamp, left, magic == kRunsMagic};
}

bool is_authentic_beacon(ByteView datagram, const crypto::Key& key) {
  if (datagram.size() < kBeaconTagSize) return false;
  const ByteView body = datagram.first(datagram.size() - kBeaconTagSize);
  return crypto::constant_time_equal(datagram.last(kBeaconTagSize), beacon_tag(body, key));
}

}  // namespace shoal::worker::dataplane
