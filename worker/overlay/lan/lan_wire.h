// The encodings of a network's reports in gossip (docs/protocol/gossip.md), and the parser of the
// frames with which an endpoint announces an address.
//
// A 0.1.0 node reads every entry in a network's table as an endpoint, and warns about any other.
// Reports therefore have a table of their own, which such a node never joins.
//
//   key "lan/groups"       version 1 | all 1 | count varint | mac 6 *
//   key "lan/claim/<ip>"   version 1 | flags 1 | clock varint | [endpoint id | mac 6 | stamp
//   varint]
//
// Decoders ignore bytes at the end and unknown flags, so that a later release can add fields.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/codec/bytes.h"
#include "worker/types/reports.h"

namespace shoal::worker {

inline constexpr std::string_view kReportKeyPrefix = "lan/";
inline constexpr std::string_view kGroupsKey = "lan/groups";

// Maps a network to the table of its reports, and that table back to the network.
NetworkId report_table(const NetworkId& id);

std::string claim_key(const Ip& address);
std::optional<Ip> address_in_claim_key(std::string_view key);

// An endpoint's claim to a reserved address.
struct Claim {
  EndpointId endpoint;
  Mac mac;
  bool announced = false;   // by a gratuitous ARP or an unsolicited NA
  bool configured = false;  // The endpoint has the address on an interface.
  uint64_t stamp = 0;       // the time of the claim on the network's clock, in microseconds

  friend bool operator==(const Claim&, const Claim&) = default;
};

// What one node gossips about one reserved address.
struct ClaimEntry {
  // It is far beyond any wall clock, and leaves room for sums.
  static constexpr uint64_t kMaxClock = uint64_t{1} << 62;

  std::optional<Claim> claim;  // Without one, the node has withdrawn its claim.
  uint64_t clock = 0;          // the network's clock on that node when it wrote the entry
  bool reply = false;          // The entry corrects another node's clock.

  friend bool operator==(const ClaimEntry&, const ClaimEntry&) = default;
};

void write_claim_entry(ByteWriter& out, const ClaimEntry& entry);
// Fails `in` if the entry is malformed.
ClaimEntry read_claim_entry(ByteReader& in);

// A set that is too large for one entry is encoded as `all`.
Bytes encode_groups(const GroupSet& groups);
std::optional<GroupSet> decode_groups(ByteView bytes);

struct Announcement {
  Ip address;
  Mac mac;

  friend bool operator==(const Announcement&, const Announcement&) = default;
};

// Accepts an Ethernet frame with a gratuitous ARP request or reply (RFC 5227), or with an
// unsolicited neighbour advertisement (RFC 4861, section 7.2.6).
std::optional<Announcement> parse_announcement(ByteView frame);

}  // namespace shoal::worker
