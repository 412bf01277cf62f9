#include "manager/dispatcher/forwarder.h"

#include "base/rpc/status.h"

namespace shoal::manager {
namespace {

// Only the leader's own answers are about the node. It must not take any other error for a refusal.
grpc::Status status_for_node(const grpc::Status& status) {
  if (status.ok() || status.error_details().starts_with(kOurStatus)) return status;
  return to_grpc(
      unavailable("this manager cannot forward to the leader: " + status.error_message()));
}

}  // namespace

bool Forwarder::is_of_cluster(const Caller& caller) const {
  const Cluster* cluster = replica_.store().cluster();
  return caller.authenticated && cluster != nullptr && caller.cluster == cluster->id;
}

bool Forwarder::open(StreamId id, const Caller& caller, const std::optional<Ip>& source,
                     const HostPort& leader, const std::shared_ptr<SessionStream>& stream) {
  if (!is_of_cluster(caller) || replica_.leader_address() != leader) return false;
  if (sessions_.size() >= kMaxSessions) return false;
  const auto to_leader = link_.make_stream(leader, {caller.node, source});
  sessions_[id] = {caller.node, leader, stream, to_leader};
  to_leader->open({std::bind_front(&Forwarder::pass_to_node, this, id),
                   [this, id] { sessions_.at(id).to_node->read(); },
                   std::bind_front(&Forwarder::end, this, id)});
  stream->report_quiet_heartbeats();
  stream->read();
  return true;
}

void Forwarder::receive(StreamId id, const dispatch::WorkerMessage& message) {
  const auto session = sessions_.find(id);
  if (session != sessions_.end()) session->second.to_leader->write(message);
}

void Forwarder::pass_to_node(StreamId id, dispatch::ManagerMessage& message) {
  Session& session = sessions_.at(id);
  if (message.has_registered()) {
    message.mutable_registered()->set_forwarded(true);
    registered_[session.node] = id;
    // The leader has ended the node's earlier streams. If the node has stopped reading one of them,
    // nothing reads that end from the leader either.
    for (auto next = sessions_.begin(); next->first != id;) {
      const auto& [earlier_id, earlier] = *next++;
      if (earlier.node == session.node && earlier.writing) end(earlier_id, grpc::Status::CANCELLED);
    }
  }
  const grpc::Slice bytes(message.SerializeAsString());
  session.writing = true;
  session.to_node->write({grpc::ByteBuffer(&bytes, 1)});
}

void Forwarder::written(StreamId id) {
  const auto session = sessions_.find(id);
  if (session == sessions_.end()) return;
  session->second.writing = false;
  session->second.to_leader->read();
}

bool Forwarder::call(const Caller& caller, const google::protobuf::Message& request,
                     google::protobuf::Message& response, const Reply& reply) {
  const auto session = registered_.find(caller.node);
  if (session == registered_.end() || !is_of_cluster(caller) || calls_.size() >= kMaxCalls)
    return false;
  dispatch::ForwardCallRequest outer;
  if (request.GetTypeName() == outer.GetTypeName()) return false;  // A call makes only one hop.
  outer.set_node_id(caller.node.str());
  outer.set_type(request.GetTypeName());
  outer.set_request(request.SerializeAsString());
  const uint64_t number = ++last_call_;
  const auto done = [this, number, into = &response](const grpc::Status& status,
                                                     const std::string& bytes) {
    const auto ended = calls_.extract(number);
    if (!ended) return;
    const bool malformed = status.ok() && !into->ParseFromString(bytes);
    ended.mapped().reply(malformed ? to_grpc(internal_error("the leader's response is malformed"))
                                   : status_for_node(status),
                         "");
  };
  const HostPort& leader = sessions_.at(session->second).leader;
  calls_[number] = {session->second, reply, link_.call(leader, outer, lifetime_.guard(done))};
  return true;
}

void Forwarder::end(StreamId id, const grpc::Status& status) {
  const auto ended = sessions_.extract(id);
  if (!ended) return;
  const Session& session = ended.mapped();
  const auto owner = registered_.find(session.node);
  if (owner != registered_.end() && owner->second == id) registered_.erase(owner);
  session.to_leader->close();
  const grpc::Status passed = status_for_node(status);
  const std::optional<HostPort> leader =
      passed.error_code() == grpc::UNAVAILABLE ? replica_.leader_address() : std::nullopt;
  session.to_node->finish(passed, leader ? leader->str() : "", session.writing);
  std::erase_if(calls_, [id](const auto& entry) {
    const Call& each = entry.second;
    if (each.session != id) return false;
    each.cancel();
    each.reply(to_grpc(unavailable("the session through this manager has ended")), "");
    return true;
  });
}

void Forwarder::end_all(const Error& reason) {
  while (!sessions_.empty()) end(sessions_.begin()->first, to_grpc(reason));
}

}  // namespace shoal::manager
