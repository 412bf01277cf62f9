#include "worker/assembly/withdrawal_exchange.h"

#include <utility>

#include "base/runtime/log.h"

namespace shoal::worker {

void WithdrawalExchange::withdraw(const OwnWithdrawals::Changes& changes) {
  for (const auto& [task, withdrawal] : changes) {
    own_.erase(task);
    if (withdrawal) own_.emplace(task, *withdrawal);
    send(task, withdrawal);
  }
}

// After a restart without a manager, the catalogue has the node's backends, but not its tasks.
void WithdrawalExchange::withdraw_all() {
  const Catalogue& catalogue = worker_.catalogue();
  OwnWithdrawals::Changes all;
  for (const auto& [id, task] : catalogue.tasks()) all[id] = Withdrawal();
  for (const auto& [service, id] : catalogue.backends_on(self_)) all[id] = Withdrawal();
  for (const auto& [id, withdrawal] : own_) {
    if (withdrawal.has_ended()) all.erase(id);
  }
  withdraw(all);
}

void WithdrawalExchange::confirm() {
  if (std::exchange(authority_, Authority::kConfirmed) == Authority::kConfirmed) return;
  for (const auto& [task, withdrawal] : own_) send(task, withdrawal);
}

void WithdrawalExchange::on_gossip_started() {
  // An earlier instance of gossip reported no removals when it stopped.
  for (const auto& [key, old] : worker_.catalogue().withdrawn().all()) pending_[key].reset();
  worker_.membership().running()->join_network(withdrawal_table());
  for (const auto& [task, withdrawal] : own_) send(task, withdrawal);
  review_soon();
}

void WithdrawalExchange::send(const TaskId& task, std::optional<Withdrawal> withdrawal) {
  if (authority_ == Authority::kNone) return;
  if (withdrawal) withdrawal->confirmed = authority_ == Authority::kConfirmed;
  pending_[{self_, task}] = withdrawal;
  review_soon();
  gossip::Gossip* const gossip = worker_.membership().running();
  if (gossip == nullptr) return;
  if (!withdrawal) return gossip->remove(withdrawal_table(), task.str());
  const Status sent =
      gossip->upsert(withdrawal_table(), task.str(), encode_withdrawal(*withdrawal));
  if (sent) return;
  log::warn("tasks", "cannot withdraw a task through gossip id={} error={}", task.str(),
            sent.error().message);
}

void WithdrawalExchange::receive(const NodeId& owner, const std::string& key, ByteView value) {
  if (!is_id(key)) return;
  const TaskId task(key);
  if (value.empty() && worker_.peers().liveness().daemon_failed(owner)) {
    hidden_[owner].insert(task);
    return;
  }
  if (hidden_.contains(owner)) hidden_.at(owner).erase(task);
  pending_[{owner, task}] = decode_withdrawal(value);
  review_soon();
}

void WithdrawalExchange::review_soon() {
  if ((pending_.empty() && hidden_.empty()) || std::exchange(due_, true)) return;
  strand_.post(lifetime_.guard([this] { review(); }));
}

void WithdrawalExchange::review() {
  due_ = false;
  std::erase_if(hidden_, [this](const auto& each) {
    if (worker_.peers().liveness().daemon_failed(each.first)) return false;
    for (const TaskId& task : each.second) pending_[{each.first, task}].reset();
    return true;
  });
  worker_.assignments().publish_withdrawals(std::exchange(pending_, {}));
}

}  // namespace shoal::worker
