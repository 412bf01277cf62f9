#include "manager/recovery/quorum_survey.h"

#include <utility>
#include <vector>

#include "manager/api/raft_status.h"

namespace shoal::manager {
namespace {

// It outlasts two rounds that wait for an unreachable peer.
constexpr Duration kReplyLifetime = std::chrono::seconds(5);

std::optional<QuorumSurvey::Reply> read_reply(uint64_t raft_id, const grpc::Status& status,
                                              const shoal::control::GetRaftStatusResponse& response,
                                              Instant now) {
  using Kind = QuorumSurvey::Reply::Kind;
  if (status.error_code() == grpc::StatusCode::PERMISSION_DENIED) {
    return QuorumSurvey::Reply{Kind::kRejectsUs, 0, now};
  }
  if (!status.ok()) return std::nullopt;
  for (const auto& member : response.members()) {
    if (member.raft_id() == raft_id && member.answers() && member.error().empty()) {
      return QuorumSurvey::Reply{Kind::kVotes, response.leader_id(), now};
    }
  }
  return QuorumSurvey::Reply{Kind::kCannotVote, response.leader_id(), now};
}

}  // namespace

void QuorumSurvey::ask(std::function<void()> done) {
  const std::vector<Replica::Peer> peers = replica_.peers();
  const auto open = std::make_shared<size_t>(peers.size() + 1);
  const auto count_down = [this, open, begun = clock_.now(), done = std::move(done)] {
    if (--*open != 0) return;
    if (!has_asked_since(begun)) asked_ = begun;
    done();
  };
  for (const Replica::Peer& peer : peers) {
    ask_raft_status(calls_, peer,
                    [this, alive = lifetime_.watch(), id = peer.raft_id, count_down](
                        const grpc::Status& status, const auto& response) {
                      if (alive.ended()) return;
                      replies_.erase(id);
                      if (const auto reply = read_reply(id, status, response, clock_.now())) {
                        replies_[id] = *reply;
                      }
                      count_down();
                    });
  }
  count_down();
}

void QuorumSurvey::refresh() {
  if (!std::exchange(refreshing_, true)) ask([this] { refreshing_ = false; });
}

std::optional<QuorumSurvey::Reply> QuorumSurvey::reply_of(uint64_t raft_id) const {
  const auto found = replies_.find(raft_id);
  if (found == replies_.end() || clock_.now() - found->second.received > kReplyLifetime) {
    return std::nullopt;
  }
  return found->second;
}

}  // namespace shoal::manager
