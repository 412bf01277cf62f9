// WithdrawalExchange sends this node's withdrawals by gossip, and applies those of all nodes to the
// catalogue, from which DNS, VIPs and the routing mesh follow. The strand owns it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "worker/assembly/participation.h"
#include "worker/assembly/worker.h"
#include "worker/tasks/own_withdrawals.h"

namespace shoal::worker {

class WithdrawalExchange {
 public:
  WithdrawalExchange(const NodeId& self, Authority authority, Worker& worker, Strand& strand)
      : self_(self), authority_(authority), worker_(worker), strand_(strand) {}

  void withdraw(const OwnWithdrawals::Changes& changes);
  // Withdraws every task of this node that may still serve.
  void withdraw_all();
  // A leader has accepted this host.
  void confirm();
  void on_gossip_started();
  // See Ports::on_withdrawal.
  void receive(const NodeId& owner, const std::string& key, ByteView value);
  // Call it when the state of a node may have changed.
  void review_soon();

 private:
  void send(const TaskId& task, std::optional<Withdrawal> withdrawal);
  void review();

  const NodeId self_;
  Authority authority_;
  Worker& worker_;
  Strand& strand_;
  std::map<TaskId, Withdrawal> own_;
  std::map<WithdrawalKey, std::optional<Withdrawal>> pending_;
  // Gossip hides the entries of a failed daemon, but that revives none of its tasks.
  std::map<NodeId, std::set<TaskId>> hidden_;
  bool due_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::worker
