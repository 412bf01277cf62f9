// Elections: pre-vote, vote, check-quorum and the hand-over of leadership.
#include <algorithm>

#include "base/types/mark.h"
#include "raft/core/core.h"

namespace shoal::raft {
namespace {

// One split vote is normal. If more elections fail, the votes probably take longer to store than
// the timeout allows, so each further election gets twice the time.
constexpr int kUndelayedVotes = 2;
// With the usual timeouts, an election gets 16 s at most.
constexpr int kMaxDoublings = 4;

}  // namespace

Duration Core::election_timeout(Instant now) const {
  return config_.election_timeout_min * backoff_.factor(now);
}

// The back-off applies only to the wait for a leader, or for the winner of a vote. Pre-votes
// disturb no leader, so a member that has none repeats them at the usual pace.
void Core::reset_election_deadline(int factor) {
  const int64_t spread = (config_.election_timeout_max - config_.election_timeout_min).count();
  const auto extra = spread > 0 ? rng_.below(static_cast<uint64_t>(spread)) : 0;
  election_start_ = now_;
  election_deadline_ =
      now_ + (config_.election_timeout_min + Duration(static_cast<int64_t>(extra))) * factor;
  // A member with stalled tables lets the others go first. It can still win if none of them does.
  if (disk_.tables_are_stalled()) {
    election_deadline_ =
        election_deadline_ + config_.election_timeout_max * 2 * backoff_.factor(now_);
  }
}

// This member has just voted, for itself or for another.
void Core::await_election() {
  fruitless_votes_ = std::min(fruitless_votes_ + 1, kUndelayedVotes + kMaxDoublings);
  const int doublings = std::max(fruitless_votes_ - kUndelayedVotes, 0);
  reset_election_deadline(std::max(1 << doublings, backoff_.factor(now_)));
}

// The other voters' disks may be as slow as this one, so their votes may still come.
void Core::allow_for_slow_disks(Duration save_took) {
  if (leader_ != 0 || save_took < config_.election_timeout_min / 2) return;
  const Duration longest = config_.election_timeout_max * (1 << kMaxDoublings);
  election_deadline_ = std::max(election_deadline_, now_ + std::min(save_took * 2, longest));
}

// A leader that keeps its quorum, or a follower that heard its leader lately, does not vote it out.
bool Core::in_lease() const {
  if (!config_.check_quorum) return false;
  // Whom we had promised to hear is forgotten by a restart.
  if (config_.lease_reads && now_ < started_ + config_.election_timeout_min) {
    SHOAL_MARK("lease: kept by who has just started");
    return true;
  }
  if (role_ == Role::kLeader) return true;
  return leader_ != 0 && now_ < leader_heard_ + election_timeout(now_);
}

bool Core::has_unapplied_conf_change() const {
  for (Index i = log_.applied() + 1; i <= log_.committed(); ++i) {
    if (log_.at(i).type == EntryType::kConfChange) {
      SHOAL_MARK("campaign: a committed change of members is not applied");
      return true;
    }
  }
  return false;
}

bool Core::may_campaign() const {
  if (recovery_.active()) return false;
  return role_ != Role::kLeader && (self_is_voter() || was_voter_) && !has_unapplied_conf_change();
}

void Core::campaign(Instant now) {
  advance(now);
  // An election out of turn would break the leader's lease.
  if (config_.lease_reads && in_lease() && configuration_.voters().ids().size() > 1) return;
  if (may_campaign()) {
    start_campaign(config_.pre_vote ? Campaign::kPreElection : Campaign::kElection);
  }
}

void Core::start_campaign(Campaign kind) {
  const bool pre = kind == Campaign::kPreElection;
  leader_ = 0;
  votes_.clear();
  role_ = pre ? Role::kPreCandidate : Role::kCandidate;
  if (pre) {
    reset_election_deadline();
  } else {
    await_election();
    ++term_;
    vote_ = config_.id;
    ++counters_.elections_started;
  }
  for (const RaftId id : configuration_.voters().ids()) {
    if (id == config_.id) continue;
    Message ask = to_peer(pre ? MessageType::kPreVote : MessageType::kVote, id);
    if (pre) ask.term = term_ + 1;
    ask.index = log_.last_index();
    ask.log_term = log_.last_term();
    ask.force = kind == Campaign::kTransfer;
    // A question needs no durability: nobody leads before its own vote is durable.
    send_early(std::move(ask));
  }
  // A pre-vote promises nothing; a vote counts when it is durable, in persisted().
  if (pre) record_vote(config_.id, true);
}

void Core::record_vote(RaftId from, bool granted) {
  votes_.emplace(from, granted);
  switch (configuration_.voters().vote_result(votes_)) {
    case VoteResult::kPending:
      return;
    case VoteResult::kLost:
      SHOAL_MARK("vote: lost");
      return become_follower(term_, 0);
    case VoteResult::kWon:
      if (role_ == Role::kPreCandidate) return start_campaign(Campaign::kElection);
      // Whoever leads and forgets it in a crash is elected in the same term again, by the same
      // votes, and writes other entries at the same places.
      if (!votes_.contains(config_.id)) {
        SHOAL_MARK("vote: won, but the own vote is not durable");
        return;
      }
      return become_leader();
  }
}

// Rejects the requests that a rollback of either side makes unsafe. Returns whether it did.
bool Core::refuse_vote(const Message& message) {
  const bool pre = message.type == MessageType::kPreVote;
  // The candidate has forgotten that it ran in this term. It may have led, and must not lead again.
  const bool repeated = pre && message.term == term_ && vote_ == message.from;
  if (!repeated && !recovery_.active()) return false;
  if (!repeated) SHOAL_MARK("rollback: a recovering member does not vote");
  Message answer = to_peer(pre ? MessageType::kPreVoteResp : MessageType::kVoteResp, message.from);
  answer.reject = true;
  // The candidate drops a response from a term before its own.
  if (message.term > term_) answer.term = message.term - 1;
  send(std::move(answer));
  return true;
}

void Core::handle_vote_request(const Message& message) {
  if (refuse_vote(message)) return;
  const bool pre = message.type == MessageType::kPreVote;
  const bool free =
      vote_ == message.from || (vote_ == 0 && leader_ == 0) || (pre && message.term > term_);
  const bool grant = free && log_.is_up_to_date(message.index, message.log_term);
  if (!free) SHOAL_MARK("vote: refused, given to another");
  if (free && !grant) SHOAL_MARK("vote: refused, log behind");
  if (grant && vote_ == message.from) SHOAL_MARK("vote: given again");
  Message answer = to_peer(pre ? MessageType::kPreVoteResp : MessageType::kVoteResp, message.from);
  answer.reject = !grant;
  // A granted pre-vote speaks of the term asked for; a refusal teaches ours.
  if (grant) answer.term = message.term;
  if (grant && !pre) {
    vote_ = message.from;
    await_election();
  }
  send(std::move(answer));
}

void Core::handle_vote_response(const Message& message) {
  const bool pre = message.type == MessageType::kPreVoteResp;
  if (role_ != (pre ? Role::kPreCandidate : Role::kCandidate)) return;
  // A grant of a pre-vote for another term answers an earlier attempt.
  if (pre && !message.reject && message.term != term_ + 1) {
    SHOAL_MARK("vote: pre-vote for an earlier attempt");
    return;
  }
  record_vote(message.from, !message.reject || (message.recovering && in_every_quorum()));
}

void Core::handle_timeout_now(const Message& message) {
  if (message.from != leader_ || !may_campaign()) {
    SHOAL_MARK("transfer: not taken over");
    return;
  }
  SHOAL_MARK("transfer: taken over");
  start_campaign(Campaign::kTransfer);
}

void Core::become_follower(Term term, RaftId leader) {
  if (term > term_) {
    term_ = term;
    vote_ = 0;
    recovery_.on_new_term();
  }
  if (!pending_reads_.empty()) SHOAL_MARK("read: dropped by the end of leadership");
  if (transferee_ != 0) SHOAL_MARK("transfer: ended with the leadership");
  role_ = Role::kFollower;
  leader_ = leader;
  leader_heard_ = now_;
  votes_.clear();
  progress_.clear();
  pending_reads_.clear();
  transferee_ = 0;
  notice_deadline_ = Instant::max();
  reset_election_deadline();
}

void Core::become_leader() {
  role_ = Role::kLeader;
  leader_ = config_.id;
  fruitless_votes_ = 0;
  transferee_ = 0;
  uncommitted_bytes_ = 0;
  pending_reads_.clear();
  progress_.clear();
  for (const auto& [id, member] : configuration_.members()) {
    progress_.emplace(id, make_progress(log_.last_index() + 1));
  }
  if (const auto self = progress_.find(config_.id); self != progress_.end()) {
    self->second.become_replicate();
    self->second.update(log_.stable());
  }
  // What the log holds may contain a change not applied yet.
  pending_conf_index_ = log_.last_index();
  lease_end_ = Instant{};
  lease_broken_ = false;
  beats_.clear();
  append_own(EntryType::kNoop, "");
  confirmation_ = config_.confirm_changes ? log_.last_index() : 0;
  heartbeat_deadline_ = now_ + config_.heartbeat_interval;
  broadcast_append();
}

void Core::step_down(Instant now) {
  advance(now);
  if (role_ != Role::kFollower) become_follower(term_, 0);
}

void Core::forget_leader() {
  // Under a lease that would be to break a promise.
  if (role_ == Role::kFollower && !config_.lease_reads) leader_ = 0;
}

bool Core::recently_heard(RaftId id) const {
  if (id == config_.id) return true;
  const auto found = progress_.find(id);
  if (found == progress_.end() || !found->second.heard) return false;
  return !config_.check_quorum || now_ < found->second.last_heard + config_.election_timeout_max;
}

MemberHealth Core::health(RaftId id, Instant now) const {
  const auto found = progress_.find(id);
  if (found == progress_.end() || !recently_heard(id)) return MemberHealth::kSilent;
  const Progress& progress = found->second;
  const bool overdue = progress.match < log_.last_index() && now >= progress.stall_deadline;
  if (overdue && now >= progress.heard_since + config_.stall_timeout) return MemberHealth::kStalled;
  if (progress.recovering) return MemberHealth::kRecovering;
  return overdue ? MemberHealth::kSilent : MemberHealth::kOk;
}

// Returns how long ago this leader last heard from a quorum.
Duration Core::quorum_silence() const {
  // A member that has not answered yet gets the same time as one that did.
  const auto freshness = [this](RaftId id) {
    const Progress* const progress = counted(id);
    if (progress == nullptr && id != config_.id) return Index{0};
    const Duration silence = id == config_.id ? Duration{0} : now_ - progress->last_heard;
    return static_cast<Index>((Duration::max() - silence).count());
  };
  const Index of_quorum = configuration_.voters().committed_index(freshness);
  return Duration::max() - Duration(static_cast<int64_t>(std::min<Index>(of_quorum, INT64_MAX)));
}

// A leader cut off from the majority stops, so that its clients look elsewhere.
void Core::check_quorum() {
  const Duration silence = quorum_silence();
  backoff_.on_silence(silence, now_);
  if (silence < config_.election_timeout_max * backoff_.factor(now_)) return;
  SHOAL_MARK("check-quorum: a leader without its quorum stops");
  backoff_.on_deposed(term_, now_);
  become_follower(term_, 0);
}

// Whether this leader's disk is stalled, and the other voters can do without it.
bool Core::others_have_better_disks() const {
  const bool log_is_outrun = disk_.log_is_outrun(now_);
  if (!log_is_outrun && !disk_.tables_are_stalled()) return false;
  const auto better = [this, log_is_outrun](RaftId id) {
    const bool healthy = id != config_.id && health(id, now_) == MemberHealth::kOk;
    return Index{healthy && (log_is_outrun || !progress_.at(id).slow_tables) ? 1U : 0U};
  };
  return configuration_.voters().committed_index(better) != 0;
}

void Core::tick_leader() {
  if (now_ >= notice_deadline_) send_commit_notices();
  if (now_ < heartbeat_deadline_) return;
  if (config_.check_quorum) check_quorum();
  if (role_ != Role::kLeader) return;
  disk_.on_commit(log_.committed(), now_);
  if (others_have_better_disks()) return retire();
  if (transferee_ != 0 && now_ >= transfer_deadline_) {
    SHOAL_MARK("transfer: given up, too late");
    abort_transfer();
  }
  for (auto& [id, progress] : progress_) {
    if (progress.state == ProgressState::kSnapshot && now_ >= progress.snapshot_deadline) {
      SHOAL_MARK("snapshot: nobody reported on it in time");
      progress.snapshot_index = 0;
      progress.become_probe();
    }
  }
  broadcast_heartbeat();
}

Status Core::transfer(RaftId to, Instant now) {
  advance(now);
  if (role_ != Role::kLeader) return unavailable("this node is not the raft leader");
  if (to == config_.id || !configuration_.is_voter(to)) {
    return invalid_argument("raft member " + std::to_string(to) + " is not another voter");
  }
  transferee_ = to;
  lease_broken_ = true;
  transfer_deadline_ = now_ + config_.election_timeout_max;
  maybe_hand_over(to);
  if (progress_.at(to).match < log_.last_index()) {
    SHOAL_MARK("transfer: to one that has to catch up");
    send_append(to, true);
  }
  return ok_status();
}

void Core::maybe_hand_over(RaftId to) {
  if (transferee_ != to || progress_.at(to).match < log_.last_index()) return;
  send_early(to_peer(MessageType::kTimeoutNow, to));
}

}  // namespace shoal::raft
