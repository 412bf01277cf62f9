// MembershipService: ca.Membership: managers enter and leave the raft group. Leader only: a
// follower answers UNAVAILABLE and names the leader in the trailing metadata.
#pragma once

#include <memory>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/raft_members.h"
#include "manager/api/replica.h"
#include "model/security/policy.h"
#include "proto/ca.grpc.pb.h"

namespace shoal::manager {

class MembershipService final : public ca::Membership::CallbackService {
 public:
  // Serves CompareGenerations on the strand, on a follower too.
  using Compare = std::function<Status(const Caller&, const ca::CompareGenerationsRequest&,
                                       ca::CompareGenerationsResponse&)>;

  MembershipService(Strand& strand, Replica& replica, RaftMembers& members, Compare compare)
      : strand_(strand), replica_(replica), members_(members), compare_(std::move(compare)) {}

  grpc::ServerUnaryReactor* JoinRaft(grpc::CallbackServerContext* context,
                                     const ca::JoinRaftRequest* request,
                                     ca::JoinRaftResponse* response) override;
  grpc::ServerUnaryReactor* LeaveRaft(grpc::CallbackServerContext* context,
                                      const ca::LeaveRaftRequest* request,
                                      ca::LeaveRaftResponse* response) override;
  grpc::ServerUnaryReactor* CompareGenerations(grpc::CallbackServerContext* context,
                                               const ca::CompareGenerationsRequest* request,
                                               ca::CompareGenerationsResponse* response) override;

 private:
  void start(grpc::CallbackServerContext* context, grpc::ServerUnaryReactor* reactor,
             std::function<void(const NodeId& caller, StatusDone done)> work);

  Strand& strand_;
  Replica& replica_;
  RaftMembers& members_;
  Compare compare_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
