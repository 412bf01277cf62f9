// A node without a session asks other nodes where the managers are
// (docs/protocol/sessions.md#asking-other-nodes). The query and its answer are each one datagram
// between the two gossip ports:
//
//   | port probe marker 8 | "mgr?" or "mgr!" | sender's node ID 25 | nonce 8 | invitation | tag 16
//   |
//
// The invitation is padded with zeros, and a query has only the padding, so an answer is never
// larger than its query. The marker makes older nodes ignore both. Pure.
#pragma once

#include <optional>

#include "base/crypto/crypto.h"
#include "base/types/id.h"
#include "model/invitation.h"

namespace shoal::worker {

struct ManagerQuery {
  NodeId sender;
  uint64_t nonce = 0;                           // An answer repeats its query's.
  std::optional<manager::Invitation> answer{};  // It is absent in a query.

  friend bool operator==(const ManagerQuery&, const ManagerQuery&) = default;
};

// `key` belongs to one sender and one receiver.
Bytes encode_manager_query(const ManagerQuery& query, const crypto::Key& key);
// Returns nothing for any other datagram. The result is not authenticated.
std::optional<ManagerQuery> parse_manager_query(ByteView datagram);
bool is_authentic_manager_query(ByteView datagram, const crypto::Key& key);

}  // namespace shoal::worker
