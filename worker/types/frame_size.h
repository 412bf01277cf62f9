// The limits on the frames of an encrypted overlay. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "vxlan/crypt/record.h"

namespace shoal::worker {

// Of one datagram that the kernel cuts into records: its bytes (as IPv6 leaves them) and records.
inline constexpr uint32_t kMostDatagramBytes = 65'487;
inline constexpr uint32_t kMostRecords = 64;

// The largest frame that an endpoint of an encrypted overlay should make for its device to cut:
// with what sealing adds to each packet it still leaves as one datagram of at most 64 KB.
inline uint32_t tunnel_gso_size(uint32_t mtu) {
  // Of a full packet, the headers of IPv4 and TCP with timestamps: the rest is payload.
  constexpr uint32_t kTcpHeaders = 52;
  // The kernel's TCP leaves this much of a frame free for headers (MAX_TCP_HEADER + 1).
  constexpr uint32_t kTcpReserve = 321;
  const uint32_t record = mtu + static_cast<uint32_t>(vxlan::kOverhead);
  return std::min(kMostDatagramBytes / record, kMostRecords) * (mtu - kTcpHeaders) + kTcpReserve;
}

}  // namespace shoal::worker
