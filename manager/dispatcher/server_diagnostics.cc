// The DispatcherServer relays calls to nodes here, turns changes of their health into events, and
// collects what it learns about NAT and tunnels.
#include "base/runtime/events.h"
#include "manager/dispatcher/server.h"
#include "model/health_report.h"
#include "model/nat.h"
#include "model/wire/health_wire.h"
#include "model/wire/service_messages.h"
#include "proto/control_cluster.pb.h"

namespace shoal::manager {
namespace {

// The leader gives up this much before its caller, whose own timeout could not name the node.
constexpr Duration kRelayReturnTime = std::chrono::milliseconds(50);
constexpr size_t kMaxMethodPath = 256;

}  // namespace

void DispatcherServer::receive_progress(StreamId id, const dispatch::NetworkProgress& message) {
  const NodeId* node = core_.node_of(id);
  const Result<NetworkProgress> progress = wire::from_wire(message);
  if (node != nullptr && progress && progress_sink_) progress_sink_(*node, *progress);
}

Result<StreamId> DispatcherServer::callable_stream(const Node& node) const {
  const std::string name = replica_.store().node_name(node.id);
  const std::optional<StreamId> stream = core_.stream_of(node.id);
  if (!stream || !streams_.contains(*stream)) {
    return unavailable("node " + name + " has no session with the leader");
  }
  if (!relayed_.has_room(*stream)) {
    return resource_exhausted("too many calls are waiting for node " + name + ": try again");
  }
  return *stream;
}

void DispatcherServer::call_node(const shoal::control::CallNodeRequest& request, Duration timeout,
                                 RelayedCalls::Done done) {
  if (request.request().size() > kMaxRelayedRequest || request.method().size() > kMaxMethodPath) {
    return done(invalid_argument("a request to a node must not exceed " +
                                 std::to_string(kMaxRelayedRequest) + " bytes, nor its method " +
                                 std::to_string(kMaxMethodPath)));
  }
  const Result<NodeId> id = NodeId::parse(request.node_id());
  if (!id) return done(id.error());
  const Node* node = replica_.store().node(*id);
  if (node == nullptr) return done(not_found("no such node: " + id->str()));
  const Result<StreamId> stream = callable_stream(*node);
  if (!stream) return done(stream.error());

  timeout = std::clamp(timeout - kRelayReturnTime, Duration::zero(), kMaxRelayedCallTime);
  const std::string name = replica_.store().node_name(*id);
  dispatch::ManagerMessage message;
  dispatch::RelayedCall& call = *message.mutable_call();
  call.set_id(relayed_.add(*stream, name, clock_.now() + timeout, std::move(done)));
  call.set_method(request.method());
  call.set_request(request.request());
  call.set_timeout_ms(static_cast<uint32_t>(timeout / std::chrono::milliseconds(1)));
  if (!streams_.at(*stream)->write_when_idle(message)) {
    relayed_.receive(*stream, call.id(),
                     unavailable("node " + name + " does not read from its session"), false);
  }
  push();  // This sets the timer for the call's deadline.
}

void DispatcherServer::check_reach(ReachTransport transport, const std::vector<NodeId>& nodes,
                                   std::function<void(Reach)> done) {
  ReachQuestion question{transport, nodes, {}, static_cast<uint64_t>(clock_.wall().nanoseconds)};
  for (const Node* node : replica_.store().nodes()) {
    if (node->addresses.control && is_relay(*node)) question.relays.push_back(node->id);
  }
  const auto call = [this](const NodeId& node, const char* method, std::string bytes,
                           RelayedCalls::Done answered) {
    shoal::control::CallNodeRequest request;
    request.set_node_id(node.str());
    request.set_method(method);
    request.set_request(std::move(bytes));
    call_node(request, kReachCallTime, std::move(answered));
  };
  probe_reach(std::move(question), call, std::move(done));
}

void DispatcherServer::receive_health(StreamId id, const dispatch::Health& health) {
  const std::vector<HealthWarning> after = bounded_report(wire::from_wire(health.warnings()));
  core_.health_reported(id, after);
  const NodeId* node_id = core_.node_of(id);
  const Node* node = node_id == nullptr ? nullptr : replica_.store().node(*node_id);
  if (node == nullptr) return;
  const std::vector<HealthWarning> before = std::exchange(announced_[node->id], after);
  std::erase_if(announced_, [this](const auto& entry) {
    return entry.second.empty() || replica_.store().node(entry.first) == nullptr;
  });
  const auto emit = [&](const char* action, const std::vector<HealthWarning>& warnings) {
    for (const HealthWarning& warning : warnings) {
      dispatch::NodeEvent event;
      event.set_node_id(node->id.str());
      event.set_action(action);
      (*event.mutable_attributes())["name"] = node->description.hostname;
      (*event.mutable_attributes())["code"] = warning.code.name();
      (*event.mutable_attributes())["cause"] = warning.cause;
      emit_on_managers(event);
    }
  };
  emit("warning_cleared", added_warnings(after, before));
  emit("warning_raised", added_warnings(before, after));
}

// Without gossip no address can be checked, so no node is judged.
SessionOrigin DispatcherServer::origin_of(StreamId id, const dispatch::Register& sent) const {
  const auto observed = sources_.find(id);
  if (life_signs_ == nullptr || observed == sources_.end()) return {};
  const Result<Ip> source = Ip::parse(sent.source_address());
  return {observed->second, source ? std::optional(*source) : std::nullopt,
          forwarded_by_.contains(id)};
}

void DispatcherServer::observe_addresses(Instant now) {
  for (const auto& [node, address] : core_.nat().due(now)) {
    core_.nat().observe(node, life_signs_->heard(node), life_signs_->answered_at(node, address));
  }
}

void DispatcherServer::receive_tunnel(StreamId id, const common::TunnelSummary& tunnel) {
  constexpr int kMaxRelays = 8;
  tunnels_.erase(id);
  if (core_.node_of(id) == nullptr || (tunnel.direct() == 0 && tunnel.relayed() == 0)) return;
  common::TunnelSummary& kept = tunnels_[id];
  kept.set_direct(tunnel.direct());
  kept.set_relayed(tunnel.relayed());
  kept.set_over_tcp(tunnel.over_tcp());
  kept.set_round_trip_us(tunnel.round_trip_us());
  kept.set_max_round_trip_us(tunnel.max_round_trip_us());
  for (const std::string& relay : tunnel.relay_ids()) {
    if (kept.relay_ids_size() < kMaxRelays && is_id(relay)) kept.add_relay_ids(relay);
  }
}

const common::TunnelSummary* DispatcherServer::tunnel_of(const NodeId& node) const {
  const std::optional<StreamId> stream = core_.stream_of(node);
  const auto found = stream ? tunnels_.find(*stream) : tunnels_.end();
  return found == tunnels_.end() ? nullptr : &found->second;
}

void DispatcherServer::emit_on_managers(const dispatch::NodeEvent& event) {
  events::emit("node", event.action(), event.node_id(),
               {event.attributes().begin(), event.attributes().end()}, events::Scope::kSwarm);
  dispatch::ManagerMessage message;
  *message.mutable_node_event() = event;
  send_to_managers(message);
}

void DispatcherServer::emit_node_event(const std::string& node_id, const std::string& action,
                                       const events::Attributes& attributes) {
  dispatch::NodeEvent event;
  event.set_node_id(node_id);
  event.set_action(action);
  event.mutable_attributes()->insert(attributes.begin(), attributes.end());
  emit_on_managers(event);
}

void DispatcherServer::emit_service_event(const std::string& service_id, const std::string& action,
                                          const events::Attributes& attributes) {
  events::emit("service", action, service_id, attributes, events::Scope::kSwarm);
  dispatch::ManagerMessage message;
  dispatch::ServiceEvent& event = *message.mutable_service_event();
  event.set_service_id(service_id);
  event.set_action(action);
  event.mutable_attributes()->insert(attributes.begin(), attributes.end());
  send_to_managers(message);
}

void DispatcherServer::send_to_managers(const dispatch::ManagerMessage& message) {
  for (const Node* node : replica_.store().nodes()) {
    if (node->spec.role != Role::kManager || node->id == replica_.self()) continue;
    const std::optional<StreamId> stream = core_.stream_of(node->id);
    if (stream && streams_.contains(*stream)) streams_.at(*stream)->write_when_idle(message);
  }
}

void DispatcherServer::check_tunnel_port(Instant now) {
  const std::optional<uint64_t> check = core_.take_tunnel_port_check(now);
  if (!check) return;
  std::vector<NodeId> nodes;
  for (const Node* node : replica_.store().nodes()) nodes.push_back(node->id);
  check_reach(ReachTransport::kTunnel, nodes,
              [this, alive = lifetime_.watch(), number = *check](const Reach& reach) {
                if (alive.ended()) return;
                core_.tunnel_port_checked(number, reach, clock_.now());
                push();
              });
}

}  // namespace shoal::manager
