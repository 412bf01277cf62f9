// Going on alone: a raft group founded anew from this manager's state or from a backup; and making
// backups.
#include <algorithm>
#include <filesystem>

#include "base/runtime/log.h"
#include "manager/backup/backup.h"
#include "manager/manager_impl.h"
#include "manager/store/refound.h"
#include "manager/wire/store_wire.h"
#include "raft/driver/refound.h"

namespace shoal::manager {

namespace {

// Longer than it takes to notice that the quorum is lost (kNoLeaderPatience), and a read.
constexpr std::chrono::seconds kQuorumTrial{8};

}  // namespace

Result<ManagerImpl::NewGroup> ManagerImpl::plan_refound(std::optional<Restoration> from) {
  raft::LogEnd end;
  Refounding how;
  how.control = config_.control_address;
  how.now = clock_.wall();
  // With the time as its generation, a cluster that is restored from an old backup still ranks
  // above all that were forced or restored before it.
  const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(how.now - WallTime{});
  how.min_generation = static_cast<uint64_t>(std::max<int64_t>(time.count(), 0));
  std::vector<Object> objects;
  NewGroup out;
  if (from) {
    end = {from->index, from->term};
    how.self = std::move(from->self);
    objects = std::move(from->objects);
    Store restored;
    for (const Object& object : objects) restored.load(object);
    SHOAL_TRY(restored.finish_load(end.index));
    SHOAL_TRY(succession_->record(restored, baseline_of(restored)));
    while (out.member.raft_id == 0) out.member.raft_id = rng_.next();
  } else {
    // The raft id stays: it is in two files, and only one can change in one step. Nobody who knew
    // it is listened to any more.
    out.member.raft_id = SHOAL_TRY(read_raft_member(config_.state_dir)).raft_id;
    const Baseline committed = baseline_of(store());
    end = SHOAL_TRY(raft::replay_to_end(*log_, *machine_));
    const Node* self = store().node(config_.self);
    if (self == nullptr) {
      return data_loss(
          "cannot force a new cluster: this manager is missing from its own copy of the cluster "
          "state; use another manager, or a backup");
    }
    how.self = *self;
    objects = store().objects();
    if (const ca::Successor* rival = succession_->successor()) {
      how.min_generation = std::max(how.min_generation, rival->generation() + 1);
    }
    SHOAL_TRY(succession_->record(store(), either_of(committed, baseline_of(store()))));
  }
  how.raft_id = out.member.raft_id;
  how.index = end.index + 1;
  objects = SHOAL_TRY(refounded(std::move(objects), how));
  // What could not be loaded must not become the cluster.
  Store trial;
  for (const Object& object : objects) trial.load(object);
  SHOAL_TRY(trial.finish_load(how.index));
  const raft::Member self{how.raft_id, config_.control_address.str(), false};
  out.member.members = {self};
  out.batch = raft::new_group(self, end, wire::encode_snapshot(objects));
  if (out.batch.snapshot->data->size() > raft::kMaxSnapshotBytes) {
    return resource_exhausted("the cluster state exceeds the maximum snapshot size");
  }
  return out;
}

void ManagerImpl::require_no_quorum(Done done) {
  if (driver() == nullptr || stopped_) return done(ok_status());
  LeaderCalls::Call call;
  call.deadline = std::chrono::system_clock::now() + kQuorumTrial;
  call.anywhere = true;
  call.local = [this](const LeaderCalls::Call&, const StatusDone& local) { read(local); };
  call.done = [this, done = std::move(done)](const Status& decided) {
    const size_t voters = quorum().voters;
    if (stopped_ || voters < 2 || succession_->successor() != nullptr) return done(ok_status());
    if (decided) return done(quorum_exists_error(voters));
    survey_->ask([this, done] { done(check_may_force(quorum())); });
  };
  assembly_->calls().start(std::move(call));
}

std::unique_ptr<Succession> ManagerImpl::make_succession() {
  Succession::Ports ports;
  ports.quorum_is_lost = [this] {
    const std::optional<QuorumView> now = quorum_without_leader();
    return now && now->lost();
  };
  ports.last_index = [this] { return driver()->status().last_index; };
  ports.applied_index = [this] { return driver()->status().applied; };
  ports.yield = [this] {
    driver()->stop();
    if (removed_callback_) removed_callback_();
  };
  return std::make_unique<Succession>(strand_, clock_, *assembly_, assembly_->calls(),
                                      config_.state_dir, config_.control_address, std::move(ports));
}

void ManagerImpl::refused_by(raft::RaftId member, uint64_t generation) {
  const Cluster* cluster = store().cluster();
  if (stopped_ || cluster == nullptr || generation <= cluster->generation) return;
  for (const Replica::Peer& peer : assembly_->peers()) {
    if (peer.raft_id == member) succession_->ask(peer.address, generation);
  }
}

void ManagerImpl::look_for_successor(const std::vector<HostPort>& addresses) {
  if (succession_->successor() != nullptr) return;
  for (const HostPort& address : addresses) succession_->ask(address);
}

void ManagerImpl::refound(std::optional<Restoration> from, Done done) {
  if (stopped_) return done(unavailable("this manager is stopping"));
  if (driver() != nullptr || pending_) return done(conflict("this manager is already running"));
  if (from && has_state(config_.state_dir)) {
    return done(conflict("this node already has manager state: it is part of a cluster"));
  }
  Result<NewGroup> planned = plan_refound(std::move(from));
  if (!planned) return done(planned.error());
  pending_ = std::move(done);
  refounding_ = true;
  log_->save(std::move(planned->batch), [this, alive = lifetime_.watch(),
                                         member = std::move(planned->member)](const Status& saved) {
    if (alive.ended() || stopped_) return;
    if (!saved) return finish_pending(saved);
    start_refounded(member);
  });
}

// The driver finds a snapshot that the state machine does not have, and installs it.
void ManagerImpl::start_refounded(const RaftMemberFile& member) {
  refounded_ = member;
  const Status started = start_member(member);
  if (!started) finish_pending(started);
}

void ManagerImpl::finish_refound() {
  refounding_ = false;
  read([this, alive = lifetime_.watch()](const Status& status) {
    if (alive.ended() || !refounded_) return;
    const RaftMemberFile member = *std::exchange(refounded_, std::nullopt);
    finish_pending(status ? write_raft_member(config_.state_dir, member) : status);
  });
}

Result<Manager::Copy> ManagerImpl::make_backup(std::string notice) const {
  const Cluster* cluster = store().cluster();
  if (cluster == nullptr) return unavailable("this manager has not loaded the cluster state yet");
  BackupHeader header;
  header.cluster = cluster->id;
  header.taken_at = clock_.wall();
  header.taken_on = store().node_name(config_.self);
  const raft::RaftStatus status = driver()->status();
  header.index = std::max<uint64_t>(status.applied, machine_->applied_index());
  header.term = status.term;
  header.networks = static_cast<uint32_t>(store().networks().size());
  header.endpoints = static_cast<uint32_t>(store().endpoint_count());
  header.nodes = static_cast<uint32_t>(store().nodes().size());
  const std::string state = wire::encode_snapshot(store().objects());
  static_assert(kMaxBackupBytes > raft::kMaxSnapshotBytes, "every backup must be restorable");
  if (state.size() > raft::kMaxSnapshotBytes) {
    return resource_exhausted("the cluster state exceeds the maximum backup size");
  }
  std::optional<BackupLock> lock;
  if (!cluster->unlock_key.empty()) {
    lock.emplace();
    lock->unlock_key = cluster->unlock_key;
    rng_.fill(lock->run);
  }
  return Copy{encode_backup(header, state, lock), lock.has_value(), std::move(notice)};
}

void ManagerImpl::backup(std::function<void(Result<Copy>)> done) {
  if (driver() == nullptr || stopped_)
    return done(unavailable("raft is not running on this manager"));
  // As any call of the leader it waits for elections; what is read is this manager's own store.
  LeaderCalls::Call call;
  call.deadline = std::chrono::system_clock::now() + kDefaultCallDeadline;
  const auto notice = std::make_shared<std::string>();
  call.anywhere = true;
  call.local = [this](const LeaderCalls::Call&, const StatusDone& local) { read(local); };
  call.without_quorum = [notice](const Error& lost) {
    *notice = "this backup comes from a single manager and may be out of date: " + lost.message;
    return ok_status();
  };
  call.done = [this, notice, done = std::move(done)](const Status& status) {
    if (!status) return done(status.error());
    done(make_backup(std::move(*notice)));
  };
  assembly_->calls().start(std::move(call));
}

}  // namespace shoal::manager
