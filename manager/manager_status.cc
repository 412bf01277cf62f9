// What a manager knows of itself and the others: for status, and for who waits for a quorum.
#include <algorithm>

#include "manager/api/raft_status.h"
#include "manager/control/services.h"
#include "manager/manager_impl.h"
#include "manager/manager_metrics.h"
#include "manager/raft_vouchers.h"
#include "manager/voter_health.h"

namespace shoal::manager {
namespace {

std::string role_text(raft::Role role, bool learner) {
  if (role == raft::Role::kLeader) return "leader";
  if (learner) return "learner";
  return role == raft::Role::kFollower ? "follower" : "candidate";
}

std::string_view progress_text(raft::ProgressState state) {
  switch (state) {
    case raft::ProgressState::kProbe:
      return "probe";
    case raft::ProgressState::kReplicate:
      return "replicate";
    case raft::ProgressState::kSnapshot:
      return "snapshot";
  }
  return "";
}

}  // namespace

ManagerStatus ManagerImpl::status() const {
  ManagerStatus out;
  out.raft_id = own_raft_id();
  out.counters = ca_service_->counters();
  out.counters.merge(guard_.counters());
  if (const Cluster* cluster = store().cluster()) out.generation = cluster->generation;
  if (const Node* node = store().node(config_.self)) out.node_version = node->version;
  if (driver() == nullptr) return out;
  const auto raft = driver()->status();
  out.is_leader = driver()->is_leader();
  out.leader_raft_id = raft.leader;
  out.electing = no_leader_since_ && clock_.now() - *no_leader_since_ < kNoLeaderPatience;
  out.awaits_node_update = assembly_->calls().awaits_node_update();
  out.error = !raft.error.empty() ? raft.error : machine_->disk_error();
  if (out.error.empty()) out.error = data_key_error_;
  if (out.error.empty()) out.error = reseal_error_;
  out.halted = raft.halted;
  out.warnings = assembly_->raft_warnings(raft);
  out.term = raft.term;
  out.commit_index = raft.commit;
  out.applied_index = raft.applied;
  for (const auto& member : raft.members) {
    ManagerStatus::Member item{member.member.id, {}, {}};
    for (const Node* node : store().nodes()) {
      if (node->raft_id == item.raft_id) item.node = node->id;
    }
    if (const auto address = HostPort::parse(member.member.address)) item.address = *address;
    if (item.raft_id == out.raft_id) out.is_voter = !member.member.learner;
    if (item.raft_id == raft.leader) {
      out.leader = item.node;
      out.leader_address = item.address;
    }
    out.members.push_back(std::move(item));
  }
  if (quorum_lost()) {
    out.no_quorum = quorum_warning(quorum());
    out.cut_off = !quorum().lost();
  }
  out.paused = succession_->is_paused();
  if (const ca::Successor* successor = succession_->successor()) {
    const auto address = HostPort::parse(successor->address());
    if (address) out.successor = ManagerStatus::Successor{successor->generation(), *address};
  }
  return out;
}

ManagerMetrics ManagerImpl::metrics() const {
  ManagerMetrics out;
  out.leader_changes = leader_changes_;
  if (driver() == nullptr || stopped_) return out;
  const raft::RaftStatus raft = driver()->status();
  const QuorumView voters = quorum();
  out.has_leader = raft.leader != 0;
  out.election_timeout_seconds = std::chrono::duration<double>(raft.election_timeout).count();
  out.term = raft.term;
  out.commit_index = raft.commit;
  out.applied_index = raft.applied;
  out.voters = voters.voters;
  if (!driver()->is_leader()) return out;

  ClusterMetrics& cluster = out.cluster.emplace();
  cluster.reachable_voters = voters.voters - voters.missing.size();
  cluster.sessions = assembly_->dispatcher().core().session_count();
  for (const Node* node : store().nodes()) ++cluster.nodes[assembly_->state_of(*node)];
  for (const Network* network : store().networks()) {
    if (network->is_removed()) continue;
    for (const SubnetUsage& usage : store().usage(network->id, clock_.wall())) {
      cluster.subnets.push_back({network->spec.name, usage});
    }
  }
  for (const control::ServiceView& view : control::list_services(store())) {
    for (const Task* task : store().tasks_of(view.service.id)) ++cluster.tasks[task->status.state];
    if (view.service.is_job()) continue;
    cluster.services.push_back({view.service.spec.name, view.wanted, view.running});
  }
  return out;
}

std::string ManagerImpl::member_name(const raft::Member& member) const {
  for (const Node* node : store().nodes()) {
    if (node->raft_id == member.id && !node->description.hostname.empty()) {
      return node->description.hostname + " at " + member.address;
    }
  }
  return member.address;
}

bool ManagerImpl::answers(const raft::MemberStatus& member, bool leading) const {
  if (leading) return member.reachable;
  if (member.member.id == own_raft_id()) {
    return driver()->core() == nullptr || !driver()->core()->recovery().active();
  }
  if (survey_->reply_of(member.member.id)) return true;
  const auto heard = heard_.find(member.member.id);
  return heard != heard_.end() && clock_.now() - heard->second < kSilentMember;
}

QuorumView ManagerImpl::quorum() const {
  QuorumView out;
  if (driver() == nullptr) return out;
  const bool leading = driver()->is_leader();
  const std::vector<raft::MemberStatus> members = driver()->status().members;
  for (const auto& member : members) {
    auto reply = leading ? std::nullopt : survey_->reply_of(member.member.id);
    // A newer cluster answers a former manager that it has promoted, but is no part of its quorum.
    if (reply && succession_->has_moved_on(member.member.address)) {
      reply = QuorumSurvey::Reply{QuorumSurvey::Reply::Kind::kRejectsUs, 0, reply->received};
    }
    if (reply && reply->leader != 0 && reply->leader != own_raft_id()) {
      out.follower = member_name(member.member);
      out.leader = "a manager that joined recently";
      for (const auto& other : members) {
        if (other.member.id == reply->leader) out.leader = member_name(other.member);
      }
    }
    if (member.member.learner) continue;
    ++out.voters;
    using Kind = QuorumSurvey::Reply::Kind;
    if (!answers(member, leading)) {
      // This manager has no vote while it recovers from a rollback.
      const bool self = !leading && member.member.id == own_raft_id();
      (self ? out.unable : out.missing).push_back(member_name(member.member));
    } else if (reply && reply->kind != Kind::kVotes) {
      (reply->kind == Kind::kRejectsUs ? out.rejecting : out.unable)
          .push_back(member_name(member.member));
    }
  }
  return out;
}

// Returns nothing while there is a leader, an election may still end, or a peer was not yet asked.
std::optional<QuorumView> ManagerImpl::quorum_without_leader() const {
  if (driver() == nullptr || stopped_ || !no_leader_since_) return std::nullopt;
  if (clock_.now() - *no_leader_since_ < kNoLeaderPatience) return std::nullopt;
  if (!survey_->has_asked_since(*no_leader_since_)) return std::nullopt;
  return quorum();
}

std::optional<Error> ManagerImpl::quorum_lost() const {
  const std::optional<QuorumView> now = quorum_without_leader();
  if (!now || now->voters == 0) return std::nullopt;
  return now->lost() || !now->follower.empty() ? std::optional(quorum_error(*now)) : std::nullopt;
}

// While there is no leader: calls that wait for one are told when none can come.
void ManagerImpl::watch_quorum() {
  if (stopped_ || !no_leader_since_) return quorum_timer_->cancel();
  if (clock_.now() - *no_leader_since_ >= kQuorumPoll) survey_->refresh();
  if (quorum_lost()) assembly_->calls().quorum_lost();
  if (guard_.take_refusal()) {
    ask_peers_for_members(
        *assembly_, assembly_->calls(),
        [this, alive = lifetime_.watch()](const std::vector<NodeId>& members, uint64_t index) {
          if (!alive.ended()) guard_.vouch(members, index, store());
        });
  }
  quorum_timer_->wake_at(clock_.now() + kQuorumPoll, lifetime_.guard([this] { watch_quorum(); }));
}

void ManagerImpl::describe_raft(shoal::control::GetRaftStatusResponse& out) const {
  if (driver() == nullptr) return;
  const raft::RaftStatus status = driver()->status();
  const bool leading = driver()->is_leader();
  out.set_leader_id(status.leader);
  out.set_term(status.term);
  const QuorumView now = quorum();
  out.set_voters(static_cast<uint32_t>(now.voters));
  out.set_quorum(static_cast<uint32_t>(now.needed()));
  for (const std::string& name : now.missing) out.add_missing(name);
  if (const auto lost = quorum_lost(); lost && now.lost()) out.set_lost(lost->message);
  for (const auto& member : status.members) {
    shoal::control::RaftMemberStatus& item = *out.add_members();
    item.set_raft_id(member.member.id);
    item.set_address(member.member.address);
    item.set_voter(!member.member.learner);
    for (const Node* node : store().nodes()) {
      if (node->raft_id != member.member.id) continue;
      item.set_node_id(node->id.str());
      item.set_hostname(node->description.hostname);
    }
    item.set_heard(answers(member, leading));
    if (const auto reply = survey_->reply_of(member.member.id); reply && status.leader == 0) {
      if (reply->leader != own_raft_id()) item.set_leader_id(reply->leader);
    }
    if (member.progress) {
      item.set_leader_view(true);
      item.set_match_index(member.match);
      item.set_progress(std::string(progress_text(*member.progress)));
      if (member.health == raft::MemberHealth::kStalled) item.set_progress(kProgressStalled);
      if (member.health == raft::MemberHealth::kRecovering) item.set_progress(kProgressRecovering);
    }
    if (member.member.id != own_raft_id()) continue;
    item.set_answers(true);
    item.set_error(own_raft_state(status));
    item.set_role(role_text(status.role, member.member.learner));
    item.set_term(status.term);
    item.set_leader_id(status.leader);
    item.set_commit_index(status.commit);
    item.set_applied_index(status.applied);
    item.set_first_index(status.first_index);
    item.set_last_index(status.last_index);
    item.set_log_bytes(status.log_bytes);
    item.set_snapshot_index(status.snapshot_index);
    const raft::SyncTimes times = log_->sync_times();
    item.set_fsyncs(times.count);
    item.set_fsync_p50_us(times.p50_us);
    item.set_fsync_p99_us(times.p99_us);
    item.set_fsync_last_us(times.last_us);
  }
}

}  // namespace shoal::manager
