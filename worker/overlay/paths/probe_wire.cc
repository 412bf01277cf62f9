#include "worker/overlay/paths/probe_wire.h"

#include <algorithm>

namespace shoal::worker {
namespace {

constexpr size_t kEthernetSize = 14;
constexpr size_t kBodyEnd = kProbeTokenOffset + 16;
constexpr size_t kTcpPattern = 32;
constexpr size_t kMaxPacket = 65'535;
constexpr uint8_t kIcmp = 1;
constexpr uint8_t kTcp = 6;
// 198.18.0.0/15 is reserved for benchmarks (RFC 2544). The source address varies, so that probes
// take all routes of an underlay that balances by flow.
constexpr uint32_t kFirstSource = 0xc6120001;
constexpr uint32_t kDestination = 0xc61200fe;
constexpr uint16_t kDiscardPort = 9;

enum NoteType : uint8_t { kQueryNote = 1, kReportNote = 2 };

// The one's complement sum of RFC 1071.
uint16_t internet_sum(ByteView bytes, uint32_t sum = 0) {
  for (size_t i = 0; i < bytes.size(); ++i) sum += uint32_t{bytes[i]} << (i % 2 == 0 ? 8 : 0);
  while (sum >> 16 != 0) sum = (sum & 0xffff) + (sum >> 16);
  return static_cast<uint16_t>(sum);
}

uint16_t pseudo_header_sum(ByteView frame) {
  const auto length = static_cast<uint32_t>(frame.size() - kProbeTransportOffset);
  return internet_sum(frame.subspan(kProbeTransportOffset - 8, 8), kTcp + length);
}

void put_u16(Bytes& bytes, size_t at, unsigned value) {
  bytes[at] = static_cast<uint8_t>(value >> 8);
  bytes[at + 1] = static_cast<uint8_t>(value);
}

uint8_t pattern_at(size_t offset, uint32_t number) {
  return static_cast<uint8_t>(offset * 167 + (offset >> 8) + number);
}

Mac read_mac(ByteReader& in) {
  std::array<uint8_t, 6> bytes{};
  std::ranges::copy(in.raw(bytes.size()), bytes.begin());
  return Mac(bytes);
}

void write_transport_header(ByteWriter& out, const ProbeFrame& frame) {
  if (frame.kind != ProbeKind::kTcp) {
    out.u32(0x08000000);  // an echo request
    out.u32(frame.number);
    out.raw(std::array<uint8_t, 12>{});  // The token has the same offset in all kinds.
    return;
  }
  out.u16(kDiscardPort);
  out.u16(kDiscardPort);
  out.u32(frame.number);
  out.u32(1);
  out.u32(0x5018ffff);  // no options, PSH and ACK, the window
  out.u32(0);
}

template <typename Note>
void write_note_head(ByteWriter& out, NoteType type, const Note& note) {
  out.u8(type);
  out.u8(static_cast<uint8_t>(note.transport));
  out.u64(note.token);
  out.u16(note.paths);
  out.u32(note.number);
}

template <typename Note>
Note read_note_head(ByteReader& in) {
  Note note;
  note.transport = static_cast<PathTransport>(in.u8());
  note.token = in.u64();
  note.paths = in.u16();
  note.number = in.u32();
  if (note.transport > PathTransport::kEsp || note.token == 0) in.fail();
  return note;
}

}  // namespace

size_t probe_frame_size(ProbeKind kind, uint32_t mtu) {
  if (kind == ProbeKind::kSmall) return kBodyEnd;
  if (kind == ProbeKind::kTcp) return kBodyEnd + kTcpPattern;
  return std::max(kBodyEnd, kEthernetSize + std::min<size_t>(mtu, kMaxPacket));
}

Bytes encode_probe(const ProbeFrame& frame, uint32_t mtu) {
  const size_t size = probe_frame_size(frame.kind, mtu);
  const bool tcp = frame.kind == ProbeKind::kTcp;
  ByteWriter out;
  out.raw(frame.to.bytes());
  out.raw(frame.from.bytes());
  out.u32(0x08004500);  // IPv4 without options
  out.u16(static_cast<uint16_t>(size - kEthernetSize));
  out.u32(0x00004000);  // The VXLAN device copies "don't fragment" to the outer header.
  out.u8(1);            // No router may forward it.
  out.u8(tcp ? kTcp : kIcmp);
  out.u16(0);
  out.u32(kFirstSource + frame.number % kProbeFlows);
  out.u32(kDestination);
  write_transport_header(out, frame);
  out.u64(frame.token);
  out.u8(static_cast<uint8_t>(frame.role));
  out.u8(static_cast<uint8_t>(frame.kind));
  out.u16(frame.paths);
  out.u32(frame.number);
  Bytes bytes = out.take();
  bytes.resize(size);
  for (size_t i = kBodyEnd; i < size; ++i) bytes[i] = pattern_at(i, frame.number);

  const ByteView view = bytes;
  put_u16(bytes, kEthernetSize + 10, 0xffffU ^ internet_sum(view.subspan(kEthernetSize, 20)));
  if (tcp) {
    put_u16(bytes, kProbeTransportOffset + kProbeChecksumOffset, pseudo_header_sum(view));
  } else {
    put_u16(bytes, kProbeTransportOffset + 2,
            0xffffU ^ internet_sum(view.subspan(kProbeTransportOffset)));
  }
  return bytes;
}

std::optional<ProbeFrame> decode_probe(ByteView bytes, bool checksum_trusted) {
  ByteReader in(bytes);
  ProbeFrame frame;
  frame.to = read_mac(in);
  frame.from = read_mac(in);
  in.raw(4);
  const size_t size = kEthernetSize + in.u16();
  in.raw(kProbeTokenOffset - 18);
  frame.token = in.u64();
  frame.role = static_cast<ProbeFrame::Role>(in.u8());
  frame.kind = static_cast<ProbeKind>(in.u8());
  frame.paths = in.u16();
  frame.number = in.u32();
  if (!in.ok() || size != bytes.size()) return std::nullopt;
  if (frame.role > ProbeFrame::Role::kEcho || frame.kind > ProbeKind::kTcp) return std::nullopt;
  for (size_t i = kBodyEnd; i < size; ++i) {
    if (bytes[i] != pattern_at(i, frame.number)) return std::nullopt;
  }
  const bool tcp = frame.kind == ProbeKind::kTcp;
  if (tcp && checksum_trusted) return frame;
  const uint16_t sum =
      internet_sum(bytes.subspan(kProbeTransportOffset), tcp ? pseudo_header_sum(bytes) : 0);
  return sum == 0xffff ? std::optional(frame) : std::nullopt;
}

Bytes encode_path_note(const PathNote& note) {
  ByteWriter out;
  if (const auto* query = std::get_if<PathQuery>(&note)) {
    write_note_head(out, kQueryNote, *query);
    out.text(query->network.view());
    out.u8(static_cast<uint8_t>(query->echoes));
    out.u8((query->suspects ? 1 : 0) | (query->every_route ? 2 : 0));
    return out.take();
  }
  const auto& report = std::get<PathReport>(note);
  write_note_head(out, kReportNote, report);
  out.u8((report.ready ? 1 : 0) | (report.handshake.has_keys ? 2 : 0) |
         (report.handshake.heard ? 4 : 0));
  for (const std::optional<uint32_t>& number : report.received) {
    out.u8(number ? 1 : 0);
    if (number) out.u32(*number);
  }
  if (report.dropped) out.u32(*report.dropped);
  return out.take();
}

std::optional<PathNote> decode_path_note(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t type = in.u8();
  if (type == kQueryNote) {
    auto query = read_note_head<PathQuery>(in);
    query.network = NetworkId(in.text(kIdLength));
    query.echoes = in.u8();
    const uint8_t flags = in.u8();
    query.suspects = (flags & 1) != 0;
    query.every_route = (flags & 2) != 0;
    if (in.ok()) return query;
  } else if (type == kReportNote) {
    auto report = read_note_head<PathReport>(in);
    const uint8_t flags = in.u8();
    report.ready = (flags & 1) != 0;
    report.handshake = {(flags & 2) != 0, (flags & 4) != 0};
    for (std::optional<uint32_t>& number : report.received) {
      if (in.u8() != 0) number = in.u32();
    }
    if (in.remaining() >= sizeof(uint32_t)) report.dropped = in.u32();
    if (in.ok()) return report;
  }
  return std::nullopt;
}

}  // namespace shoal::worker
