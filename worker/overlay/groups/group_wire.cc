#include "worker/overlay/groups/group_wire.h"

#include <algorithm>
#include <array>
#include <bit>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "vxlan/model/groups.h"
#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

constexpr uint16_t kEtherTypeV4 = 0x0800;
constexpr uint16_t kEtherTypeV6 = 0x86dd;
constexpr uint8_t kProtocolIgmp = 2;
constexpr uint8_t kProtocolIcmpV6 = 58;

enum GroupMessage : uint8_t {
  kIgmpQuery = 0x11,
  kIgmpV1Report = 0x12,
  kIgmpV2Report = 0x16,
  kIgmpLeave = 0x17,
  kIgmpV3Report = 0x22,
  kMldQuery = 130,
  kMldV1Report = 131,
  kMldDone = 132,
  kMldV2Report = 143,
};
enum GroupRecord : uint8_t { kIsInclude = 1, kIsExclude, kToInclude, kToExclude, kAllow, kBlock };

Ip read_group(ByteReader& in, size_t size) {
  const Result<Ip> ip = Ip::from_bytes(in.raw(size));
  return ip.ok() ? *ip : Ip();
}

// IGMPv3 and MLDv2 differ only in the size of their addresses.
void read_group_records(ByteReader& in, size_t size, GroupReport& report) {
  in.u16();
  for (uint16_t count = in.u16(); count > 0; --count) {
    const uint8_t type = in.u8();
    const size_t auxiliary_words = in.u8();
    const size_t sources = in.u16();
    const Ip group = read_group(in, size);
    in.raw(sources * size + auxiliary_words * 4);
    if (!in.ok()) return;
    if (type < kIsInclude || type > kBlock) continue;
    const bool listens =
        type == kIsExclude || type == kToExclude || (type != kBlock && sources > 0);
    (listens ? report.joined : report.left).push_back(group);
  }
}

bool read_igmp(ByteReader& in, GroupReport& report) {
  const size_t header = size_t{in.u8() & 0x0fU} * 4;
  in.raw(5);
  const bool first_fragment = (in.u16() & 0x1fff) == 0;
  in.u8();
  if (header < 20 || !first_fragment || in.u8() != kProtocolIgmp) return false;
  in.raw(header - 10);
  const uint8_t type = in.u8();
  in.raw(3);
  if (type == kIgmpV3Report) {
    read_group_records(in, 4, report);
    return true;
  }
  report.signal = type == kIgmpV1Report ? LeaveSignal::kNever : LeaveSignal::kLastReporter;
  (type == kIgmpLeave ? report.left : report.joined).push_back(read_group(in, 4));
  return in.ok() && (type == kIgmpV1Report || type == kIgmpV2Report || type == kIgmpLeave);
}

// MLD always follows a hop-by-hop header, which holds the router alert.
bool read_mld(ByteReader& in, GroupReport& report) {
  in.raw(6);
  if (in.u8() != 0) return false;
  in.raw(33);
  if (in.u8() != kProtocolIcmpV6) return false;
  in.raw(size_t{in.u8()} * 8 + 6);
  const uint8_t type = in.u8();
  in.raw(3);
  if (type == kMldV2Report) {
    read_group_records(in, 16, report);
    return true;
  }
  in.raw(4);
  report.signal = LeaveSignal::kLastReporter;
  (type == kMldDone ? report.left : report.joined).push_back(read_group(in, 16));
  return in.ok() && (type == kMldV1Report || type == kMldDone);
}

// Stores the Internet checksum of `part` at `offset`. `sum` is that of a pseudo header.
void put_query_checksum(std::span<uint8_t> part, size_t offset, uint32_t sum = 0) {
  for (size_t i = 0; i < part.size(); i += 2) sum += uint32_t{part[i]} << 8 | part[i + 1];
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
  part[offset] = static_cast<uint8_t>(~sum >> 8);
  part[offset + 1] = static_cast<uint8_t>(~sum);
}

// The source 0.0.0.0 keeps the query out of the election of queriers (RFC 4541, section 2.1.1).
Bytes igmp_query() {
  ByteWriter out;
  out.raw(Bytes{0x46, 0xc0, 0, 36, 0, 0, 0x40, 0, 1, kProtocolIgmp, 0, 0});  // TTL 1
  out.raw(Ip().bytes());
  out.raw(vxlan::all_hosts(Family::kV4).bytes());
  out.raw(Bytes{0x94, 4, 0, 0});  // router alert
  out.raw(Bytes{kIgmpQuery, 1, 0, 0, 0, 0, 0, 0});
  out.raw(Bytes{2, 125, 0, 0});  // default timers
  Bytes packet = out.take();
  put_query_checksum(std::span(packet).first(24), 10);
  put_query_checksum(std::span(packet).subspan(24), 2);
  return packet;
}

// Hosts ignore an MLD query whose source is not link-local.
Bytes mld_query(const Mac& from) {
  constexpr uint8_t kSize = 28;
  ByteWriter out;
  out.raw(Bytes{0x60, 0, 0, 0, 0, 8 + kSize, 0, 1});  // hop limit 1
  out.raw(link_local_of(from).bytes());
  out.raw(vxlan::all_hosts(Family::kV6).bytes());
  out.raw(Bytes{kProtocolIcmpV6, 0, 5, 2, 0, 0, 1, 0});  // router alert
  out.raw(Bytes{kMldQuery, 0, 0, 0, 0, 100, 0, 0});
  out.raw(Ip::v6({}).bytes());
  out.raw(Bytes{2, 125, 0, 0});  // default timers
  Bytes packet = out.take();
  uint32_t sum = kSize + kProtocolIcmpV6;
  for (size_t i = 8; i < 40; i += 2) sum += uint32_t{packet[i]} << 8 | packet[i + 1];
  put_query_checksum(std::span(packet).last(kSize), 2, sum);
  return packet;
}

// Returns the number that starts the text, or 0.
uint32_t word_value(std::string_view text, int base) {
  return leading_number<uint32_t>(text, base).value_or(0);
}

}  // namespace

std::optional<GroupReport> parse_group_report(ByteView frame) {
  ByteReader in(frame);
  const ByteView macs = in.raw(12);
  const uint16_t type = in.u16();
  if (!in.ok()) return std::nullopt;
  GroupReport report;
  report.sender = Mac({macs[6], macs[7], macs[8], macs[9], macs[10], macs[11]});
  const bool found = (type == kEtherTypeV4 && read_igmp(in, report)) ||
                     (type == kEtherTypeV6 && read_mld(in, report));
  if (!found) return std::nullopt;
  return report;
}

Bytes render_group_query(Family family, const Mac& from, const Mac& to) {
  ByteWriter out;
  out.raw(to.bytes());
  out.raw(from.bytes());
  out.u16(family == Family::kV4 ? kEtherTypeV4 : kEtherTypeV6);
  out.raw(family == Family::kV4 ? igmp_query() : mld_query(from));
  return out.take();
}

// A line with an interface's index is followed by an indented line for each group. The kernel
// prints a group's four bytes as one number in the machine's byte order.
std::vector<Ip> parse_proc_igmp(std::string_view text, int link_index) {
  std::vector<Ip> groups;
  bool wanted = false;
  for (const std::string_view line : split_words(text, "\n")) {
    const std::string_view fields = trim(line);
    if (!line.starts_with('\t')) {
      wanted = word_value(fields, 10) == static_cast<uint32_t>(link_index);
    } else if (wanted) {
      const uint32_t number = word_value(fields, 16);
      groups.push_back(Ip::v4(std::bit_cast<std::array<uint8_t, 4>>(number)));
    }
  }
  return groups;
}

// Each line starts with an interface's index, its name, and a group as 32 hexadecimal digits.
std::vector<Ip> parse_proc_igmp6(std::string_view text, int link_index) {
  std::vector<Ip> groups;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> words = split_words(line, " \t");
    if (words.size() < 3 || word_value(words[0], 10) != static_cast<uint32_t>(link_index)) continue;
    const std::string_view digits = words[2];
    std::array<uint8_t, 16> bytes{};
    if (digits.size() != 2 * bytes.size()) continue;
    for (size_t i = 0; i < bytes.size(); ++i) {
      bytes[i] = static_cast<uint8_t>(word_value(digits.substr(2 * i, 2), 16));
    }
    groups.push_back(Ip::v6(bytes));
  }
  return groups;
}

}  // namespace shoal::worker
