// Going on alone: a raft group founded anew from this manager's state or from a backup; and making
// backups.
#include <algorithm>
#include <filesystem>

#include "base/runtime/log.h"
#include "manager/backup/backup.h"
#include "manager/manager_impl.h"
#include "manager/wire/store_wire.h"
#include "proto/ca.grpc.pb.h"

namespace shoal::manager {

namespace {

// Longer than it takes to notice that the quorum is lost (kNoLeaderPatience), and a read.
constexpr std::chrono::seconds kQuorumTrial{8};

struct CompareCall {
  grpc::ClientContext context;
  ca::CompareGenerationsRequest request;
  ca::CompareGenerationsResponse response;
  std::unique_ptr<ca::Membership::Stub> stub;
};

void compare_generations(LeaderCalls& calls, const std::string& address,
                         const ca::CompareGenerationsRequest& request,
                         const Succession::Compared& done) {
  const auto call = std::make_shared<CompareCall>();
  call->context.set_deadline(std::chrono::system_clock::now() + Succession::kCompareTimeout);
  call->request = request;
  call->stub = ca::Membership::NewStub(calls.channel_to(address));
  call->stub->async()->CompareGenerations(
      &call->context, &call->request, &call->response,
      [post = calls.poster(), call, done](const grpc::Status& status) {
        post([call, done, status] { done(status, call->response); });
      });
}

}  // namespace

Result<NewGroup> ManagerImpl::plan_refound(std::optional<Restoration> from) {
  Founder founder{.node = config_.self,
                  .address = config_.control_address,
                  .log = *log_,
                  .machine = *machine_,
                  .store = store(),
                  .succession = *succession_};
  if (!from) founder.raft_id = SHOAL_TRY(read_raft_member(config_.state_dir)).raft_id;
  return plan_new_group(founder, std::move(from), clock_.wall(), rng_);
}

void ManagerImpl::require_no_quorum(Done done) {
  if (driver() == nullptr || stopped_) return done(ok_status());
  LeaderCalls::Call call;
  call.deadline = std::chrono::system_clock::now() + kQuorumTrial;
  call.anywhere = true;
  call.local = [this](const LeaderCalls::Call&, const StatusDone& local) { read(local); };
  call.done = [this, done = std::move(done)](const Status& decided) {
    const size_t voters = quorum().voters;
    if (stopped_ || voters < 2 || succession_->rival()) return done(ok_status());
    if (decided) return done(quorum_exists_error(voters));
    survey_->ask([this, done] { done(check_may_force(quorum())); });
  };
  assembly_->calls().start(std::move(call));
}

std::unique_ptr<Succession> ManagerImpl::make_succession() {
  Succession::Ports ports;
  ports.quorum_without_leader = [this] { return quorum_without_leader(); };
  ports.last_index = [this] { return driver()->status().last_index; };
  ports.applied_index = [this] { return driver()->status().applied; };
  ports.yield = [this] {
    driver()->stop();
    if (removed_callback_) removed_callback_();
  };
  ports.compare = std::bind_front(compare_generations, std::ref(assembly_->calls()));
  return std::make_unique<Succession>(strand_, clock_, *assembly_, config_.state_dir,
                                      config_.control_address, std::move(ports));
}

void ManagerImpl::refused_by(raft::RaftId member, uint64_t generation) {
  const Cluster* cluster = store().cluster();
  if (stopped_ || cluster == nullptr || generation <= cluster->generation) return;
  for (const Replica::Peer& peer : assembly_->peers()) {
    if (peer.raft_id == member) succession_->ask(peer.address, true);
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
    finish_pending(status ? commit_member(member) : status);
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
