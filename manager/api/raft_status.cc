#include "manager/api/raft_status.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>

#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

struct Ask {
  grpc::ClientContext context;
  shoal::control::GetRaftStatusRequest request;
  shoal::control::GetRaftStatusResponse response;
  std::shared_ptr<grpc::Channel> channel;
};

struct Collection {
  shoal::control::GetRaftStatusResponse out;
  size_t open = 0;
  std::function<void(shoal::control::GetRaftStatusResponse)> done;
};

shoal::control::RaftMemberStatus* find(shoal::control::GetRaftStatusResponse& response,
                                       uint64_t raft_id) {
  for (auto& member : *response.mutable_members()) {
    if (member.raft_id() == raft_id) return &member;
  }
  return nullptr;
}

void answered(uint64_t raft_id, const shoal::control::GetRaftStatusResponse& response,
              const grpc::Status& status, Collection& all) {
  if (status.ok()) {
    merge_raft_status(raft_id, response, all.out);
  } else if (auto* member = find(all.out, raft_id)) {
    const bool refused = status.error_code() != grpc::StatusCode::UNAVAILABLE &&
                         status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED;
    member->set_error(refused ? status.error_message() : "does not answer");
  }
}

// A follower hears only its leader. Without the leader's list, a member that has just answered
// would count as missing.
void drop_answering_from_missing(shoal::control::GetRaftStatusResponse& out) {
  const auto* leader = find(out, out.leader_id());
  if (leader != nullptr && leader->answers()) return;
  auto& missing = *out.mutable_missing();
  for (const auto& member : out.members()) {
    if (!member.answers()) continue;
    const auto is_member = [&member](const std::string& name) {
      return name == member.address() || name.ends_with(" at " + member.address());
    };
    missing.erase(std::remove_if(missing.begin(), missing.end(), is_member), missing.end());
  }
}

// A member may see nothing wrong with itself, although the leader cannot count on it.
void finish_collection(Collection& all) {
  for (auto& member : *all.out.mutable_members()) {
    if (!member.error().empty()) continue;
    if (member.progress() == kProgressStalled) {
      member.set_error("stores no new entries");
    } else if (member.progress() == kProgressRecovering) {
      member.set_error("recovering from a rollback");
    }
  }
  all.done(std::move(all.out));
}

}  // namespace

void merge_raft_status(uint64_t by, const shoal::control::GetRaftStatusResponse& answer,
                       shoal::control::GetRaftStatusResponse& into) {
  const bool leads = answer.leader_id() == by && answer.term() >= into.term();
  for (const shoal::control::RaftMemberStatus& theirs : answer.members()) {
    shoal::control::RaftMemberStatus* ours = find(into, theirs.raft_id());
    if (ours == nullptr) continue;  // a member that this manager does not know of yet
    const shoal::control::RaftMemberStatus before = *ours;
    const bool own = theirs.raft_id() == by && theirs.answers();
    if (own) *ours = theirs;
    const shoal::control::RaftMemberStatus& view = leads ? theirs : before;
    ours->set_leader_view(view.leader_view());
    ours->set_match_index(view.match_index());
    ours->set_progress(view.progress());
    ours->set_heard(view.heard());
    if (own && ours->hostname().empty()) ours->set_hostname(before.hostname());
  }
  if (!leads) return;
  into.set_leader_id(by);
  into.set_term(answer.term());
  *into.mutable_missing() = answer.missing();
}

void ask_raft_status(LeaderCalls& calls, const Replica::Peer& peer, PeerStatusDone done) {
  auto ask = std::make_shared<Ask>();
  ask->context.set_deadline(std::chrono::system_clock::now() + kRaftStatusTimeout);
  ask->request.set_only_this(true);
  ask->channel = calls.channel_to(peer.address.str());
  using google::protobuf::Message;
  grpc::TemplatedGenericStub<Message, Message>(ask->channel)
      .UnaryCall(&ask->context, rpc::kGetRaftStatus.name, {}, &ask->request, &ask->response,
                 [post = calls.poster(), ask, done = std::move(done)](const grpc::Status& status) {
                   post([ask, done, status] { done(status, ask->response); });
                 });
}

void collect_raft_status(Replica& replica, LeaderCalls& calls,
                         std::function<void(shoal::control::GetRaftStatusResponse)> done) {
  auto all = std::make_shared<Collection>();
  replica.describe_raft(all->out);
  // The asked one first, then by name.
  std::sort(all->out.mutable_members()->begin(), all->out.mutable_members()->end(),
            [](const auto& a, const auto& b) {
              return std::pair(!a.answers(), a.hostname()) < std::pair(!b.answers(), b.hostname());
            });
  all->done = std::move(done);
  const auto peers = replica.peers();
  all->open = peers.size();
  if (peers.empty()) return finish_collection(*all);
  for (const Replica::Peer& peer : peers) {
    ask_raft_status(calls, peer,
                    [all, id = peer.raft_id](const grpc::Status& status, const auto& response) {
                      answered(id, response, status, *all);
                      if (--all->open != 0) return;
                      drop_answering_from_missing(all->out);
                      finish_collection(*all);
                    });
  }
}

}  // namespace shoal::manager
