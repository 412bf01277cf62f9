// What raft tells the manager and the manager asks of raft; the leader's housekeeping.
#include <algorithm>

#include "base/runtime/log.h"
#include "manager/control/commands.h"
#include "manager/manager_impl.h"
#include "model/registry.h"

namespace shoal::manager {

void ManagerImpl::propose(Command command, AnswerDone done) {
  if (!driver_ || stopped_) return done(unavailable("raft is not running on this manager"));
  proposer_->propose(std::move(command), std::move(done));
}

void ManagerImpl::read(StatusDone done) {
  if (!driver_ || stopped_) return done(unavailable("raft is not running on this manager"));
  driver_->read_index(std::move(done));
}

std::optional<RegistryCredentials> ManagerImpl::registry_credentials(
    const ServiceId& service, const std::string& image) const {
  const Service* found = store().service(service);
  return found == nullptr ? std::nullopt : credentials_for(*found, image);
}

std::optional<HostPort> ManagerImpl::leader_address() const {
  const uint64_t leader = leader_raft_id();
  if (leader == 0 || leader == raft_id_) return std::nullopt;
  for (const raft::Member& member : driver_->members()) {
    if (member.id != leader) continue;
    const auto address = HostPort::parse(member.address);
    if (address) return *address;
  }
  return std::nullopt;
}

NodeState ManagerImpl::state_of(const Node& node) const {
  return dispatcher_->core().state_of(node);
}

bool ManagerImpl::reachable(uint64_t raft_id) const {
  if (!driver_) return false;
  if (raft_id == raft_id_ && !is_leader()) return true;
  const auto status = driver_->status();
  return std::any_of(status.members.begin(), status.members.end(), [&](const auto& member) {
    return member.member.id == raft_id && member.reachable;
  });
}

void ManagerImpl::receive_raft(raft::Message message) {
  // A recovering manager has no vote to give. In a heartbeat, the flag describes the receiver.
  if (!message.recovering || message.type == raft::MessageType::kHeartbeat) {
    heard_[message.from] = clock_.now();
  }
  if (message.type == raft::MessageType::kAppend) events_.leader_has_committed(message.commit);
  const auto recovering = [this] {
    return driver_->core() != nullptr && driver_->core()->recovery().active();
  };
  const bool was_recovering = recovering();
  driver_->receive(std::move(message));
  if (driver_->core() == nullptr || recovering() == was_recovering) return;
  const raft::Index last_index = driver_->core()->log().last_index();
  if (was_recovering) {
    log::info("manager", "recovered from the rollback, voting again last_index={}", last_index);
  } else {
    log::warn("manager",
              "this manager was rolled back, and does not vote until it has caught up "
              "last_index={}",
              last_index);
  }
}

void ManagerImpl::follow_raft_settings() {
  const Cluster* cluster = store().cluster();
  if (cluster == nullptr || !driver_) return;
  const raft::DriverConfig defaults;
  driver_->set_compaction(cluster->settings.snapshot_interval.value_or(defaults.snapshot_entries),
                          cluster->settings.kept_log_entries.value_or(defaults.keep_entries));
}

void ManagerImpl::follow_unlock_key() {
  const Cluster* cluster = store().cluster();
  if (cluster == nullptr || stopped_) return;
  const bool was_locked = !data_key_.unlock_key().empty();
  const Status followed = data_key_.follow(cluster->unlock_key, cluster->version);
  if (followed) {
    const bool locked = !data_key_.unlock_key().empty();
    if (locked != was_locked) {
      log::info("manager", "autolock changed autolock={}", locked ? "on" : "off");
    }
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

void ManagerImpl::on_leader_change(raft::RaftId leader, raft::Term term, bool is_self) {
  if (stopped_) return;
  log::info("manager", "raft leader changed leader={} term={} self={}", leader, term, is_self);
  if (is_self) events_.became_leader();
  if (leader != 0) {
    ++leader_changes_;
    no_leader_since_.reset();
  } else if (!no_leader_since_) {
    no_leader_since_ = clock_.now();
  }
  const raft::RaftStatus raft = driver_->status();
  if (!raft.error.empty()) {
    log::error("manager", "this manager has stopped participating in raft error={}", raft.error);
  } else if (leader == 0 && (raft.log_stalled || raft.tables_stalled)) {
    log::warn("manager", "a disk write is overdue, so another manager should lead write={}",
              raft.log_stalled ? "log" : "tables");
  }
  // From inside the driver: what follows may call it again, so it comes after it.
  strand_.post([this, alive = lifetime_.watch()] {
    if (alive.ended() || stopped_) return;
    dispatcher_->leader_changed();
    gossip_keys_->leader_changed();
    orchestrator_->leader_changed();
    calls_->leader_changed();
    log_calls_->leader_changed();
    watch_quorum();
    if (is_leader()) {
      if (init_) propose_init();
      if (refounding_) finish_refound();
      housekeeping();
    }
    if (leader_callback_) leader_callback_(status());
  });
}

void ManagerImpl::on_members(const std::vector<raft::Member>& members) {
  const bool member = std::any_of(members.begin(), members.end(), [this](const auto& candidate) {
    return candidate.id == raft_id_;
  });
  strand_.post([this, gone = was_member_ && !member, alive = lifetime_.watch()] {
    if (alive.ended() || stopped_) return;
    calls_->leader_changed();  // The leader may have a new address.
    if (gone && removed_callback_) removed_callback_();
    if (!gone && is_leader()) housekeeping();  // there may be a learner
  });
  was_member_ = member;
}

void ManagerImpl::housekeeping() {
  if (stopped_ || !is_leader()) return housekeeping_timer_->cancel();
  const bool learners = members_->tick();
  gossip_keys_->tick();
  housekeeping_timer_->wake_at(clock_.now() + (learners ? kHousekeepingOfLearners : kHousekeeping),
                               lifetime_.guard([this] { housekeeping(); }));
}

}  // namespace shoal::manager
