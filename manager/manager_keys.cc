// Keeps the data key (security/data_key.h) in step with autolock, and replaces it while raft runs:
//
//   1. The key file gets the new key beside the former one. From here, a record opens under either.
//   2. The raft log and the tables are rewritten on their threads, and the node seals its TLS key
//      again.
//   3. The key file loses the former key.
//
// After a crash between the steps 1 and 3, the next start repeats step 2.
#include <chrono>
#include <future>
#include <string>

#include "base/runtime/log.h"
#include "manager/manager_impl.h"
#include "manager/recovery/superseded_keys.h"
#include "manager/state_layout.h"

namespace shoal::manager {

crypto::StoreKeys ManagerImpl::node_secrets() const { return data_key_.for_store(kNodeSecretKey); }

void ManagerImpl::follow_unlock_key() {
  const Cluster* cluster = store().cluster();
  if (cluster == nullptr || stopped_) return;
  const Status followed = store_data_key(cluster->unlock_key, cluster->version);
  if (followed) {
    data_key_error_.clear();
    return;
  }
  if (data_key_error_.empty()) {
    log::error("manager", "cannot apply the cluster's unlock key error={}",
               followed.error().message);
  }
  data_key_error_ =
      "cannot apply the cluster's unlock key on this manager: " + followed.error().message;
  key_timer_->wake_at(clock_.now() + kFollowKeyAgain,
                      lifetime_.guard([this] { follow_unlock_key(); }));
}

Status ManagerImpl::store_data_key(const std::string& unlock_key, uint64_t version) {
  const std::string previous = data_key_.unlock_key();
  const bool was_locked = !previous.empty();
  const bool was_replacing = data_key_.is_replacing();
  SHOAL_TRY(data_key_.follow(unlock_key, version));
  if (data_key_.is_replacing() && !was_replacing) {
    reseal_stores();
    reseal_timer_->wake_at(clock_.now() + kResealPoll,
                           lifetime_.guard([this] { finish_key_replacement(); }));
  }
  const bool locked = !data_key_.unlock_key().empty();
  if (locked && was_locked && data_key_.unlock_key() != previous) {
    relock_superseded(config_.state_dir, previous, data_key_.unlock_key());
  }
  if (locked == was_locked) return ok_status();
  log::info("manager", "autolock changed autolock={}", locked ? "on" : "off");
  if (config_.on_lock_change) config_.on_lock_change();
  return ok_status();
}

// The state counts from this write on, so its key must be on the disk.
Status ManagerImpl::commit_member(const RaftMemberFile& file) {
  if (const Cluster* cluster = store().cluster(); cluster != nullptr && !data_key_.is_stored()) {
    SHOAL_TRY(store_data_key(cluster->unlock_key, cluster->version));
  }
  if (!data_key_.is_stored()) return internal_error("this manager has not stored its data key");
  return write_raft_member(config_.state_dir, file);
}

void ManagerImpl::reseal_stores() {
  resealing_.clear();
  resealing_.push_back(log_->reseal(data_key_.for_store(kRaftKey)));
  resealing_.push_back(machine_->reseal(data_key_.for_store(kTablesKey)));
}

void ManagerImpl::finish_key_replacement() {
  const crypto::StoreKeys secrets = node_secrets();
  if (stopped_ || !secrets.former) return;
  Status status = ok_status();
  while (status && !resealing_.empty() &&
         resealing_.back().wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    status = resealing_.back().get();
    resealing_.pop_back();
  }
  if (status && (!resealing_.empty() ||
                 (config_.needs_node_secret && config_.needs_node_secret(*secrets.former)))) {
    reseal_timer_->wake_at(clock_.now() + kResealPoll,
                           lifetime_.guard([this] { finish_key_replacement(); }));
    return;
  }
  if (status) status = data_key_.finish_replacement();
  if (status) {
    reseal_error_.clear();
    log::info("manager", "replaced the data key");
    follow_unlock_key();  // Autolock may have been turned off meanwhile.
    return;
  }
  resealing_.clear();
  // A snapshot that is received or taken interrupts the tables, which is no fault.
  const bool interrupted = status.error().code == ErrorClass::kUnavailable;
  if (!interrupted) {
    log::error("manager", "cannot replace the data key, retrying error={}", status.error().message);
    reseal_error_ = "cannot replace this manager's data key: " + status.error().message;
  }
  reseal_timer_->wake_at(clock_.now() + (interrupted ? kFollowKeyAgain : kResealAgain),
                         lifetime_.guard([this] {
                           reseal_stores();
                           finish_key_replacement();
                         }));
}

}  // namespace shoal::manager
