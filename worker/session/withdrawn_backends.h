// WithdrawnBackends is the part of the catalogue that remembers which tasks their own nodes have
// withdrawn, and how the leader listed them. A withdrawal may precede its backend. Pure.
#pragma once

#include <map>
#include <optional>

#include "base/codec/bytes.h"
#include "model/withdrawal.h"
#include "worker/session/messages.h"

namespace shoal::worker {

using manager::Withdrawal;
using manager::WithdrawalKey;

// Gossip carries the withdrawals in this table, under their tasks' IDs. No network has its ID, and
// older releases never join it.
const NetworkId& withdrawal_table();
Bytes encode_withdrawal(const Withdrawal& withdrawal);
// Returns nothing for a value that is malformed, or of an unknown kind.
std::optional<Withdrawal> decode_withdrawal(ByteView value);

class WithdrawnBackends {
 public:
  using Backend = ServiceView::Backend;

  // Without a value, gossip no longer has the entry. A confirmed end then stays in force for as
  // long as the leader lists the backend, because this node may have no session.
  void set(const WithdrawalKey& key, const std::optional<Withdrawal>& withdrawal);
  // Takes a backend as the leader lists it, and returns its replacement if it is withdrawn.
  std::optional<Backend> mask(const Backend& listed);
  // The leader no longer lists the backend.
  void unlist(const Backend& backend);

  // Undoes mask().
  Backend listed(const Backend& backend) const;
  const manager::Withdrawals& all() const { return withdrawals_; }

 private:
  struct Masked {
    Backend listed;
    bool expired = false;  // Gossip no longer has its withdrawal.
  };

  manager::Withdrawals withdrawals_;
  std::map<TaskId, Masked> masked_;
};

}  // namespace shoal::worker
