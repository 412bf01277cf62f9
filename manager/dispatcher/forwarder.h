// Forwarder lets a follower carry the sessions of nodes that cannot reach the leader.
//
// It answers nothing itself, so the leader's deadlines and its checks for clones and removed nodes
// apply end to end. It holds one message for each direction, and reads the next when that one is
// written. A node's unary calls follow its session, and end with it.
//
// Thread rule: the strand owns it.
#pragma once

#include <map>
#include <memory>

#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/dispatcher/dispatcher.h"
#include "manager/dispatcher/leader_link.h"
#include "manager/dispatcher/session_stream.h"

namespace shoal::manager {

class Forwarder {
 public:
  // One follower can carry all nodes of the largest cluster, and their streams that are ending.
  static constexpr size_t kMaxSessions = 4096;
  // The leader serves no more calls at a time either.
  static constexpr size_t kMaxCalls = 4096;

  // `leader` is the address to try instead, or empty.
  using Reply = std::function<void(const grpc::Status& status, const std::string& leader)>;

  Forwarder(const Replica& replica, LeaderLink link) : replica_(replica), link_(std::move(link)) {}

  // Takes the stream and returns true if `leader` is the present leader's address, and the caller's
  // certificate belongs to this cluster.
  bool open(StreamId id, const Caller& caller, const std::optional<Ip>& source,
            const HostPort& leader, const std::shared_ptr<SessionStream>& stream);
  // These are the events of the node's stream. Those of other streams are ignored.
  void receive(StreamId id, const dispatch::WorkerMessage& message);
  void written(StreamId id);
  void over(StreamId id) { end(id, grpc::Status::CANCELLED); }

  // Takes the call and returns true if the caller has a registered session here. `response` must
  // stay valid until the reply.
  bool call(const Caller& caller, const google::protobuf::Message& request,
            google::protobuf::Message& response, const Reply& reply);
  void end_all(const Error& reason);

 private:
  struct Session {
    NodeId node;
    HostPort leader;
    std::shared_ptr<SessionStream> to_node;
    std::shared_ptr<LeaderStream> to_leader;
    bool writing = false;  // to the node
  };
  struct Call {
    StreamId session = 0;
    Reply reply;
    LeaderLink::Cancel cancel;
  };

  bool is_of_cluster(const Caller& caller) const;
  void pass_to_node(StreamId id, dispatch::ManagerMessage& message);
  void end(StreamId id, const grpc::Status& status);

  const Replica& replica_;
  const LeaderLink link_;
  std::map<StreamId, Session> sessions_;
  std::map<NodeId, StreamId> registered_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
