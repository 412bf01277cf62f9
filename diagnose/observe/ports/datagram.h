// The payload of a UDP probe: the marker of probe_marker.h, these fields in network byte order, and
// zeros as padding.
#pragma once

#include <cstdint>
#include <optional>

#include "base/codec/bytes.h"
#include "base/codec/probe_marker.h"

namespace shoal::diagnose {

inline constexpr size_t kUdpHeaderBytes = 8;

constexpr uint32_t probe_header_bytes(bool v4) { return (v4 ? 20 : 40) + kUdpHeaderBytes; }
constexpr uint32_t small_probe_size(bool v4) { return probe_header_bytes(v4) + 64; }

struct ProbeDatagram {
  uint64_t nonce = 0;
  uint32_t sender = 0;
  uint8_t kind = 0;
  uint16_t port = 0;  // A probe that NAT redirects to another port has not arrived.
  // Of the IP packet. GRO may join datagrams, so the receiver cannot trust the UDP header's length.
  uint16_t size = 0;

  Bytes encode(size_t payload_bytes) const {
    ByteWriter out;
    out.raw(kPortProbeMarker);
    out.u64(nonce);
    out.u32(sender);
    out.u8(kind);
    out.u16(port);
    out.u16(size);
    Bytes payload = out.take();
    payload.resize(payload_bytes);
    return payload;
  }

  static std::optional<ProbeDatagram> decode(ByteView payload) {
    if (!is_port_probe(payload)) return std::nullopt;
    ByteReader in(payload.subspan(kPortProbeMarker.size()));
    const ProbeDatagram probe{in.u64(), in.u32(), in.u8(), in.u16(), in.u16()};
    if (!in.ok()) return std::nullopt;
    return probe;
  }
};

}  // namespace shoal::diagnose
