// The headers of a TCP or UDP packet: where they lie, and those of each segment of a super-frame.
//
// A super-frame is one Ethernet frame with up to 64 KB of payload that the kernel left for its
// device to cut (TSO, USO). Checksums of TCP and UDP are left to whoever needs them: their field
// holds the sum of the pseudo header only, as the virtio-net header says by kNeedsChecksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/codec/bytes.h"

namespace shoal::vxlan {

// What stands before each frame of a TAP device with IFF_VNET_HDR: struct virtio_net_hdr of the
// virtio specification 5.1.6, in the byte order of the machine.
struct VnetHeader {
  static constexpr uint8_t kNeedsChecksum = 1;
  static constexpr uint8_t kGsoTcpV4 = 1;
  static constexpr uint8_t kGsoTcpV6 = 4;
  static constexpr uint8_t kGsoUdp = 5;
  static constexpr uint8_t kGsoEcn = 0x80;  // only the first segment keeps the flag CWR

  uint8_t flags = 0;
  uint8_t gso_type = 0;
  uint16_t header_size = 0;
  uint16_t gso_size = 0;  // payload of each segment but the last
  uint16_t checksum_start = 0;
  uint16_t checksum_offset = 0;
};
static_assert(sizeof(VnetHeader) == 10);

// Of Ethernet with two VLAN tags, IPv4 with options and TCP with options: 14 + 8 + 60 + 60.
inline constexpr size_t kMaxHeaders = 142;

struct HeaderLayout {
  uint8_t ip = 0;         // offset of the IP header
  uint8_t transport = 0;  // offset of the TCP or UDP header
  uint8_t size = 0;       // of all headers: the offset of the payload
  bool v4 = false;
  bool tcp = false;

  size_t checksum() const { return tcp ? 16 : 6; }  // its offset in the transport header
  friend bool operator==(const HeaderLayout&, const HeaderLayout&) = default;
};

// Nothing when this is no TCP or UDP packet, a fragment, or has IPv6 extension headers.
std::optional<HeaderLayout> find_headers(ByteView frame);
// Whether the IP packet ends where the frame does: small frames may be padded.
bool fills_frame(const HeaderLayout& layout, ByteView frame);

// A part of a super-frame's payload.
struct Part {
  size_t index = 0;   // how many segments come before
  size_t offset = 0;  // how many bytes of payload come before
  size_t size = 0;    // payload in it
  bool last = true;
};

// Turns the headers of a super-frame into those of one part of it: lengths, IPv4 identification and
// header checksum, TCP sequence number and flags, sum of the pseudo header.
void set_part(const HeaderLayout& layout, uint8_t* headers, const Part& part);

// Whether a packet is what set_part() would make of `first` for the segment at `index`, `offset`.
// FIN and PSH may be new in it; lengths and checksums are not looked at, set_part() makes them.
bool continues(const HeaderLayout& layout, const uint8_t* first, const uint8_t* next, size_t index,
               size_t offset);

// Of two packets without payload: whether both are bare acknowledgements of one TCP connection, and
// `next` acknowledges more, so that `first` tells nothing that `next` does not (RFC 3449, 5.2.1).
// Never a duplicate, nor one with another flag or with an option but timestamps: these speak of
// loss or congestion, or are not ours to understand.
bool supersedes(const HeaderLayout& layout, const uint8_t* first, const uint8_t* next);

// True when nothing may follow this packet in a super-frame: TCP flags other than ACK, ECE and CWR.
bool ends_frame(const HeaderLayout& layout, const uint8_t* headers);
// TCP flags to be found again in the super-frame's headers when its last packet had them.
void keep_end(const HeaderLayout& layout, uint8_t* first, const uint8_t* last);
// Whether only the first segment may have the flag CWR (kGsoEcn).
bool has_cwr(const HeaderLayout& layout, const uint8_t* headers);

// Completes the checksum that kNeedsChecksum leaves open. False when it lies outside of the frame.
bool complete_checksum(std::span<uint8_t> frame, size_t start, size_t offset);

}  // namespace shoal::vxlan
