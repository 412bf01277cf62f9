// DispatcherServer is the shell of the Dispatcher core. It serves the nodes' sessions and calls
// over any transport; grpc_service.h has the daemon's.
// On a follower, it redirects them to the leader or hands them to its Forwarder.
//
// Thread rule: any thread may call accept() and serve(). The strand owns everything else.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <unordered_map>
#include <unordered_set>

#include "base/rpc/status.h"
#include "base/runtime/events.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/dispatcher/batch_encoder.h"
#include "manager/dispatcher/dispatcher.h"
#include "manager/dispatcher/forwarder.h"
#include "manager/dispatcher/life_signs.h"
#include "manager/dispatcher/log_broker.h"
#include "manager/dispatcher/reach_check.h"
#include "manager/dispatcher/relayed_calls.h"
#include "manager/dispatcher/session_stream.h"

namespace shoal::manager {

// Streams open at once. One per node, and some that end.
inline constexpr size_t kMaxStreams = 16384;
// Attach and detach calls under way at once.
inline constexpr size_t kMaxAttachCalls = 4096;

// A new leader asks again after this whether its store is complete.
inline constexpr Duration kCatchUpAgain = std::chrono::milliseconds(50);

// A transport knows these facts about a new stream.
struct SessionRequest {
  Caller caller;
  std::optional<Ip> source;
  std::optional<HostPort> unreachable;     // The node asks to be forwarded to this leader.
  std::optional<ForwardedNode> forwarded;  // The caller claims to forward this node's stream.
};

class DispatcherServer {
 public:
  // `life_signs` may be null: then heartbeats alone say who lives.
  DispatcherServer(Strand& strand, Clock& clock, Replica& replica, LifeSigns* life_signs,
                   LeaderLink link);

  // On the strand.
  void leader_changed();
  void applied(const std::vector<Change>& changes);
  void store_replaced();
  void stop();
  const Dispatcher& core() const { return core_; }
  void probe_session(const NodeId& node) {
    core_.probe_session(node);
    pump();
  }
  LogSource& logs() { return logs_; }
  void take_logs(const Caller& node, const dispatch::SendLogsRequest& chunk,
                 std::function<void(const Status&)> done);
  // It receives the nodes' reports on the updates of networks.
  using ProgressSink = std::function<void(const NodeId&, const NetworkProgress&)>;
  void set_progress_sink(ProgressSink sink) { progress_sink_ = std::move(sink); }
  // It receives the nodes' reports of their copies (orchestrator/copy_survey.h).
  using CopySink =
      std::function<void(const NodeId&, uint64_t, std::optional<std::vector<DataCopy>>)>;
  void set_copy_sink(CopySink sink) { copy_sink_ = std::move(sink); }
  // The question is lost if the node has no session.
  void ask_for_copies(const NodeId& node, uint64_t question);
  // Returns what the node last reported in its session, or null.
  const common::TunnelSummary* tunnel_of(const NodeId& node) const;
  // Sends the call over the node's session. `done` is called once, on the strand.
  void call_node(const shoal::control::CallNodeRequest& request, Duration timeout,
                 RelayedCalls::Done done);
  // See reach_check.h. `done` is called once, on the strand, and possibly before this returns.
  void check_reach(ReachTransport transport, const std::vector<NodeId>& nodes,
                   std::function<void(Reach)> done);
  // Emits the event here, and sends it to the other managers.
  void emit_service_event(const std::string& service_id, const std::string& action,
                          const events::Attributes& attributes);
  void emit_node_event(const std::string& node_id, const std::string& action,
                       const events::Attributes& attributes);

  // Takes a new session, whose stream `make` creates before this call returns.
  using MakeStream = std::function<std::shared_ptr<SessionStream>(SessionStream::Events)>;
  void accept(const SessionRequest& request, const MakeStream& make);

  struct Unary {
    Caller caller;
    Forwarder::Reply reply;  // It is called once, on the strand.
  };
  // The request and the response must stay valid until the reply.
  template <typename Request, typename Response>
  void serve(const Unary& call, const Request& request, Response& response) {
    post([this, call, &request, &response] {
      if (!forwarder_.call(call.caller, request, response, call.reply))
        handle(call, request, &response);
    });
  }

 private:
  void post(std::function<void()> work);
  void open(StreamId id, const SessionRequest& request,
            const std::shared_ptr<SessionStream>& stream);
  void over(StreamId id);
  void receive(StreamId id, const dispatch::WorkerMessage& message);
  void receive_health(StreamId id, const dispatch::Health& health);
  void receive_tunnel(StreamId id, const common::TunnelSummary& tunnel);
  void receive_progress(StreamId id, const dispatch::NetworkProgress& message);
  void receive_copies(StreamId id, const dispatch::CopyReport& report);
  void receive_holdings(StreamId id, const dispatch::Holdings& message);
  void receive_unknown_tasks(StreamId id, const dispatch::UnknownTasks& message);
  SessionOrigin origin_of(StreamId id, const dispatch::Register& sent) const;
  void observe_addresses(Instant now);
  void emit_on_managers(const dispatch::NodeEvent& event);
  void send_to_managers(const dispatch::ManagerMessage& message);
  Result<StreamId> callable_stream(const Node& node) const;
  void handle(const Unary& call, const dispatch::AttachEndpointRequest& request,
              dispatch::AttachEndpointResponse* response);
  void handle(const Unary& call, const dispatch::DetachEndpointRequest& request,
              dispatch::DetachEndpointResponse* response);
  void handle(const Unary& call, const dispatch::RenameEndpointRequest& request,
              dispatch::RenameEndpointResponse* response);
  void handle(const Unary& call, const dispatch::SendLogsRequest& request,
              dispatch::SendLogsResponse* response);
  void handle(const Unary& call, const dispatch::SyncVolumesRequest& request,
              dispatch::SyncVolumesResponse* response);
  void handle(const Unary& call, const dispatch::ReportLeaveRequest& request,
              dispatch::ReportLeaveResponse* response);
  void handle(const Unary& call, const dispatch::ProbeLeaderRequest& request,
              dispatch::ProbeLeaderResponse* response);
  void handle(const Unary& call, const dispatch::ForwardCallRequest& request,
              dispatch::ForwardCallResponse* response);
  template <typename Request, typename Response>
  bool handle_as(const Unary& call, const dispatch::ForwardCallRequest& request,
                 dispatch::ForwardCallResponse* response);
  // Returns the node as a caller, if `forwarder` may speak for other nodes.
  Result<Caller> forwarded_caller(const Caller& forwarder, const NodeId& node) const;
  void check_forwarders();
  void sync_volumes(const Unary& call, const dispatch::SyncVolumesRequest& request,
                    dispatch::SyncVolumesResponse* response);
  // Answers an attach or a rename once the nodes that enforce a policy know the endpoint.
  void finish_when_known(const Unary& call, const Endpoint& endpoint);
  void finish_held(const EndpointId& id, const Status& status);
  void step_down(const Error& reason);
  // Whether the node can have an endpoint on it, when the network is encrypted.
  Status check_encryption(const std::string& network, const NodeId& node) const;
  Status may_dispatch(const Caller& caller) const;
  grpc::Status refusal(const Error& error) const;
  Status admit_unary(const Unary& call);
  void finish(const Unary& call, const Status& status);
  void catch_up();
  void check_tunnel_port(Instant now);
  void push();
  void pump();
  std::string leader_text() const;

  Strand& strand_;
  Clock& clock_;
  Replica& replica_;
  LifeSigns* const life_signs_;
  Dispatcher core_;
  LogBroker logs_;
  Forwarder forwarder_;
  std::map<StreamId, NodeId> forwarded_by_;  // These streams come through a follower.
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<Timer> catch_up_timer_;
  std::unique_ptr<Timer> push_timer_;
  std::unordered_map<StreamId, std::shared_ptr<SessionStream>> streams_;
  RelayedCalls relayed_;
  std::unordered_map<StreamId, Ip> sources_;
  std::unordered_map<StreamId, common::TunnelSummary> tunnels_;
  // The warnings that events have announced. Unlike the core's, they outlast a node's session.
  std::map<NodeId, std::vector<HealthWarning>> announced_;
  ProgressSink progress_sink_;
  CopySink copy_sink_;
  BatchEncoder encoder_;
  std::multimap<EndpointId, Unary> held_calls_;  // They count as unary_calls_.
  std::atomic<StreamId> next_stream_{1};
  size_t unary_calls_ = 0;
  bool stopped_ = false;
  bool pumping_ = false;
  bool push_due_ = false;
  Instant pushed_;  // last by push()
  Lifetime lifetime_;
};

}  // namespace shoal::manager
