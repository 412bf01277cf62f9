#include "manager/raft_vouchers.h"

#include "manager/api/raft_status.h"

namespace shoal::manager {
namespace {

void report_members(const shoal::control::GetRaftStatusResponse& response, const Vouch& vouch) {
  std::vector<NodeId> members;
  uint64_t applied_index = 0;
  for (const auto& member : response.members()) {
    if (member.answers()) applied_index = member.applied_index();
    if (is_id(member.node_id())) members.emplace_back(member.node_id());
  }
  vouch(members, applied_index);
}

}  // namespace

void ask_peers_for_members(const Replica& replica, LeaderCalls& calls, const Vouch& vouch) {
  for (const Replica::Peer& peer : replica.peers()) {
    ask_raft_status(calls, peer, [vouch](const grpc::Status& status, const auto& response) {
      if (status.ok()) report_members(response, vouch);
    });
  }
}

}  // namespace shoal::manager
