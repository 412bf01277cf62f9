// An Invitation is the gossip note by which a leader tells a node without a session where the
// managers are. Any member could send one, so it is only a hint: TLS still identifies the managers.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/codec/bytes.h"
#include "base/types/ip.h"

namespace shoal::manager {

struct Invitation {
  // This many IPv6 addresses fit into a note. The encoder leaves out the rest.
  static constexpr size_t kMaxManagers = 9;

  uint64_t generation = 0;         // of the cluster
  std::vector<HostPort> managers;  // The first is the leader.
  // The leader's queue is long. The node should keep the stream that it has opened.
  bool busy = false;

  friend bool operator==(const Invitation&, const Invitation&) = default;
};

Bytes encode_invitation(const Invitation& invitation);
// Returns nothing for any other note, and for an invitation that names no manager.
std::optional<Invitation> decode_invitation(ByteView note);

}  // namespace shoal::manager
