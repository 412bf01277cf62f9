#include "vxlan/crypt/headers.h"

#include <algorithm>
#include <cstring>

namespace shoal::vxlan {
namespace {

constexpr uint16_t kTypeV4 = 0x0800;
constexpr uint16_t kTypeV6 = 0x86dd;
constexpr uint16_t kTypeVlan = 0x8100;
constexpr uint16_t kTypeProviderVlan = 0x88a8;
constexpr size_t kMaxTags = 2;
constexpr uint8_t kTcp = 6;
constexpr uint8_t kUdp = 17;
constexpr size_t kV6Header = 40;
constexpr uint16_t kDontFragment = 0x4000;

constexpr uint8_t kFin = 0x01;
constexpr uint8_t kPsh = 0x08;
constexpr uint8_t kAck = 0x10;
constexpr uint8_t kEce = 0x40;
constexpr uint8_t kCwr = 0x80;
constexpr size_t kTcpFlags = 13;
constexpr uint32_t kTimestamps = 0x0101080a;  // how options begin that are no more: RFC 7323, A

uint16_t get16(const uint8_t* at) { return static_cast<uint16_t>(at[0] << 8 | at[1]); }
uint32_t get32(const uint8_t* at) { return static_cast<uint32_t>(get16(at)) << 16 | get16(at + 2); }
void put16(uint8_t* at, size_t value) {
  at[0] = static_cast<uint8_t>(value >> 8);
  at[1] = static_cast<uint8_t>(value);
}
void put32(uint8_t* at, uint32_t value) {
  put16(at, value >> 16);
  put16(at + 2, value & 0xffff);
}

// RFC 1071: the ones' complement sum of 16-bit words, an odd last byte padded with zero.
uint64_t sum(const uint8_t* at, size_t size, uint64_t sum = 0) {
  for (; size >= 2; at += 2, size -= 2) sum += get16(at);
  return size != 0 ? sum + (static_cast<uint64_t>(*at) << 8) : sum;
}
uint16_t fold(uint64_t sum) {
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
  return static_cast<uint16_t>(sum);
}

}  // namespace

std::optional<HeaderLayout> find_headers(ByteView frame) {
  size_t ip = 14;
  if (frame.size() < ip) return std::nullopt;
  uint16_t type = get16(&frame[12]);
  for (size_t tag = 0; tag < kMaxTags && (type == kTypeVlan || type == kTypeProviderVlan); ++tag) {
    ip += 4;
    if (frame.size() < ip) return std::nullopt;
    type = get16(&frame[ip - 2]);
  }
  HeaderLayout layout;
  layout.v4 = type == kTypeV4;
  if (!layout.v4 && type != kTypeV6) return std::nullopt;
  if (frame.size() < ip + (layout.v4 ? 20 : kV6Header)) return std::nullopt;
  const uint8_t* const header = &frame[ip];
  if (header[0] >> 4 != (layout.v4 ? 4 : 6)) return std::nullopt;
  const size_t ip_size = layout.v4 ? (header[0] & 15) * 4U : kV6Header;
  if (ip_size < 20) return std::nullopt;
  // More fragments, or an offset.
  if (layout.v4 && (get16(header + 6) & 0x3fff) != 0) return std::nullopt;
  const uint8_t protocol = header[layout.v4 ? 9 : 6];
  if (protocol != kTcp && protocol != kUdp) return std::nullopt;
  layout.tcp = protocol == kTcp;
  const size_t transport = ip + ip_size;
  if (frame.size() < transport + (layout.tcp ? 20 : 8)) return std::nullopt;
  const size_t own = layout.tcp ? (frame[transport + 12] >> 4) * 4U : 8;
  if (own < 8 || (layout.tcp && own < 20) || frame.size() < transport + own) return std::nullopt;
  layout.ip = static_cast<uint8_t>(ip);
  layout.transport = static_cast<uint8_t>(transport);
  layout.size = static_cast<uint8_t>(transport + own);
  return layout;
}

bool fills_frame(const HeaderLayout& layout, ByteView frame) {
  const size_t size = get16(&frame[layout.ip + (layout.v4 ? 2 : 4)]);
  return layout.ip + (layout.v4 ? 0 : kV6Header) + size == frame.size();
}

void set_part(const HeaderLayout& layout, uint8_t* headers, const Part& part) {
  uint8_t* const ip = headers + layout.ip;
  uint8_t* const transport = headers + layout.transport;
  const size_t ip_size = layout.transport - layout.ip;
  const size_t size = layout.size - layout.transport + part.size;
  uint64_t pseudo = size + (layout.tcp ? kTcp : kUdp);
  if (layout.v4) {
    put16(ip + 2, ip_size + size);
    put16(ip + 4, get16(ip + 4) + part.index);
    put16(ip + 10, 0);
    put16(ip + 10, static_cast<uint16_t>(~fold(sum(ip, ip_size))));
    pseudo = sum(ip + 12, 8, pseudo);
  } else {
    put16(ip + 4, size);
    pseudo = sum(ip + 8, 32, pseudo);
  }
  if (layout.tcp) {
    put32(transport + 4, get32(transport + 4) + static_cast<uint32_t>(part.offset));
    if (!part.last) transport[kTcpFlags] &= static_cast<uint8_t>(~(kFin | kPsh));
    if (part.index > 0) transport[kTcpFlags] &= static_cast<uint8_t>(~kCwr);
  } else {
    put16(transport + 4, size);
  }
  put16(transport + layout.checksum(), fold(pseudo));
}

bool continues(const HeaderLayout& layout, const uint8_t* first, const uint8_t* next, size_t index,
               size_t offset) {
  // Each field that may differ is checked by itself and then made equal.
  uint8_t copy[kMaxHeaders];
  std::copy_n(next, layout.size, copy);
  const auto same = [&](size_t at, size_t size) { std::copy_n(first + at, size, copy + at); };
  const size_t ip = layout.ip;
  const size_t transport = layout.transport;
  if (layout.v4) {
    // The identification of a packet that may not be fragmented means nothing (RFC 6864).
    const bool atomic = (get16(next + ip + 6) & kDontFragment) != 0;
    const auto expected = static_cast<uint16_t>(get16(first + ip + 4) + index);
    if (!atomic && get16(next + ip + 4) != expected) return false;
    same(ip + 2, 4);
    same(ip + 10, 2);
  } else {
    same(ip + 4, 2);
  }
  if (layout.tcp) {
    if (get32(next + transport + 4) != get32(first + transport + 4) + static_cast<uint32_t>(offset))
      return false;
    const auto flags = static_cast<uint8_t>(next[transport + kTcpFlags] & ~(kFin | kPsh));
    if (flags != (first[transport + kTcpFlags] & ~kCwr)) return false;
    same(transport + 4, 4);
    same(transport + kTcpFlags, 1);
  } else {
    same(transport + 4, 2);
  }
  same(transport + layout.checksum(), 2);
  return std::memcmp(first, copy, layout.size) == 0;
}

bool supersedes(const HeaderLayout& layout, const uint8_t* first, const uint8_t* next) {
  const size_t tcp = layout.transport;
  if (!layout.tcp || (get16(first + tcp + 12) & 0xfff) != kAck) return false;
  const size_t options = layout.size - tcp - 20;
  if (options != 0 && (options != 12 || get32(first + tcp + 20) != kTimestamps)) return false;
  if (static_cast<int32_t>(get32(next + tcp + 8) - get32(first + tcp + 8)) <= 0) return false;
  const auto equal = [&](size_t from, size_t to) {
    return std::equal(first + from, first + to, next + from);
  };
  const size_t ip = layout.ip;
  // All but identification, checksums, the acknowledgement, the window and the times.
  const bool same_flow = layout.v4
                             ? equal(0, ip + 4) && equal(ip + 6, ip + 10) && equal(ip + 12, tcp + 8)
                             : equal(0, tcp + 8);
  return same_flow && equal(tcp + 12, tcp + 14) && equal(tcp + 18, tcp + (options == 0 ? 20 : 24));
}

bool ends_frame(const HeaderLayout& layout, const uint8_t* headers) {
  return layout.tcp && (headers[layout.transport + kTcpFlags] & ~(kAck | kEce | kCwr)) != 0;
}

void keep_end(const HeaderLayout& layout, uint8_t* first, const uint8_t* last) {
  if (layout.tcp) {
    const size_t at = layout.transport + kTcpFlags;
    first[at] = static_cast<uint8_t>(first[at] | (last[at] & (kFin | kPsh)));
  }
}

bool has_cwr(const HeaderLayout& layout, const uint8_t* headers) {
  return layout.tcp && (headers[layout.transport + kTcpFlags] & kCwr) != 0;
}

bool complete_checksum(std::span<uint8_t> frame, size_t start, size_t offset) {
  if (start + offset + 2 > frame.size()) return false;
  const auto value = static_cast<uint16_t>(~fold(sum(&frame[start], frame.size() - start)));
  // Zero would say that a UDP packet has no checksum; for others both mean the same.
  put16(&frame[start + offset], value == 0 ? 0xffff : value);
  return true;
}

}  // namespace shoal::vxlan
