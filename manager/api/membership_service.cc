#include "manager/api/membership_service.h"

#include "manager/api/call_context.h"

namespace shoal::manager {

void MembershipService::start(grpc::CallbackServerContext* context,
                              grpc::ServerUnaryReactor* reactor,
                              std::function<void(const NodeId& caller, StatusDone done)> work) {
  const Caller caller = caller_of(*context);
  if (const Status allowed = authorize(caller, Method::kRaft); !allowed) {
    return reactor->Finish(to_grpc(allowed.error()));
  }
  strand_.post([this, alive = lifetime_.watch(), context, reactor, caller, work = std::move(work)] {
    if (alive.ended()) {
      return reactor->Finish(to_grpc(unavailable("this manager is stopping")));
    }
    if (!replica_.is_leader()) {
      name_leader(*context, replica_.leader_address());
      return reactor->Finish(to_grpc(not_leader(replica_)));
    }
    if (const Status allowed = admit(replica_.store(), caller, Method::kRaft); !allowed) {
      return reactor->Finish(to_grpc(allowed.error()));
    }
    work(caller.node, [reactor](const Status& status) {
      reactor->Finish(status ? grpc::Status::OK : to_grpc(status.error()));
    });
  });
}

grpc::ServerUnaryReactor* MembershipService::JoinRaft(grpc::CallbackServerContext* context,
                                                      const ca::JoinRaftRequest* request,
                                                      ca::JoinRaftResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  start(context, reactor, [this, request, response](const NodeId& caller, StatusDone done) {
    const auto address = HostPort::parse(request->address());
    if (!address) return done(address.error());
    members_.join(
        caller, *address,
        [this, response, done = std::move(done)](const Result<RaftMembers::Joined>& joined) {
          if (!joined) return done(joined.error());
          if (const Cluster* cluster = replica_.store().cluster()) {
            response->set_unlock_key(cluster->unlock_key);
            response->set_unlock_key_version(cluster->version);
          }
          response->set_raft_id(joined->raft_id);
          for (const raft::Member& member : joined->members) {
            auto* out = response->add_members();
            out->set_raft_id(member.id);
            out->set_address(member.address);
          }
          done(ok_status());
        });
  });
  return reactor;
}

grpc::ServerUnaryReactor* MembershipService::LeaveRaft(grpc::CallbackServerContext* context,
                                                       const ca::LeaveRaftRequest*,
                                                       ca::LeaveRaftResponse*) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  start(context, reactor, [this](const NodeId& caller, const StatusDone& done) {
    members_.demote(caller, [done](const Result<Answer>& answer) {
      done(answer ? ok_status() : Status(answer.error()));
    });
  });
  return reactor;
}

grpc::ServerUnaryReactor* MembershipService::CompareGenerations(
    grpc::CallbackServerContext* context, const ca::CompareGenerationsRequest* request,
    ca::CompareGenerationsResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const Caller caller = caller_of(*context);
  if (const Status allowed = authorize(caller, Method::kRaft); !allowed) {
    reactor->Finish(to_grpc(allowed.error()));
    return reactor;
  }
  strand_.post([this, alive = lifetime_.watch(), reactor, caller, request, response] {
    const Status status = alive.ended() ? Status(unavailable("this manager is stopping"))
                                        : compare_(caller, *request, *response);
    reactor->Finish(status ? grpc::Status::OK : to_grpc(status.error()));
  });
  return reactor;
}

}  // namespace shoal::manager
