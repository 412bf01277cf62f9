#include "manager/raft_vouchers.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include "manager/api/raft_status.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

struct MembersQuery {
  grpc::ClientContext context;
  shoal::control::GetRaftStatusRequest request;
  shoal::control::GetRaftStatusResponse response;
  std::shared_ptr<grpc::Channel> channel;
};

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

void ask_peers_for_members(Strand& strand, const Replica& replica, LeaderCalls& calls,
                           const Vouch& vouch) {
  using google::protobuf::Message;
  for (const Replica::Peer& peer : replica.peers()) {
    auto query = std::make_shared<MembersQuery>();
    query->context.set_deadline(std::chrono::system_clock::now() + kRaftStatusTimeout);
    query->request.set_only_this(true);
    query->channel = calls.channel_to(peer.address.str());
    grpc::TemplatedGenericStub<Message, Message>(query->channel)
        .UnaryCall(&query->context, rpc::kGetRaftStatus.name, {}, &query->request, &query->response,
                   [&strand, query, vouch](const grpc::Status& status) {
                     strand.post([query, vouch, ok = status.ok()] {
                       if (ok) report_members(query->response, vouch);
                     });
                   });
  }
}

}  // namespace shoal::manager
