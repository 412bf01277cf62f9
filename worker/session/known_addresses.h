// KnownAddresses are the addresses that a node has found to work, and that the managers cannot tell
// it after a restart. The file is only a cache, so a line that cannot be read is ignored. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::worker {

struct KnownAddresses {
  static constexpr size_t kMaxEntries = 4096;  // of each map

  std::map<NodeId, HostPort> managers;  // cluster ports other than the advertised ones
  std::map<NodeId, HostPort> peers;     // where the tunnel last reached nodes behind NAT directly

  friend bool operator==(const KnownAddresses&, const KnownAddresses&) = default;
};

// Each line is "manager ID HOST:PORT" or "peer ID HOST:PORT".
std::string encode_known_addresses(const KnownAddresses& known);
KnownAddresses decode_known_addresses(std::string_view text);

}  // namespace shoal::worker
