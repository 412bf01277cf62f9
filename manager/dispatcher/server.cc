#include "manager/dispatcher/server.h"

#include "base/codec/unicode.h"
#include "base/runtime/log.h"
#include "manager/control/commands.h"
#include "manager/control/down_nodes.h"
#include "manager/control/encryption.h"
#include "manager/control/returning_endpoints.h"
#include "manager/dispatcher/wire.h"
#include "model/spec/ipv6_sysctls.h"
#include "model/spec/task_spec.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"
#include "model/wire/service_messages.h"

namespace shoal::manager {
namespace {

Result<std::string> chunk_of(const dispatch::CallAnswer& answer) {
  if (answer.error_code() == grpc::OK) return answer.chunk();
  const auto code = answer.error_code() <= grpc::UNAUTHENTICATED
                        ? static_cast<grpc::StatusCode>(answer.error_code())
                        : grpc::UNKNOWN;
  const auto cleaned = [](const std::string& text) {
    return escape_line(text.substr(0, kMaxRelayedError));
  };
  const bool has_details = answer.error_details().starts_with(kOurStatus);
  return from_grpc(
      {code, cleaned(answer.chunk()), has_details ? cleaned(answer.error_details()) : kOurStatus});
}

Status check_generation(const dispatch::Register& node, const Replica& replica) {
  const Cluster* cluster = replica.store().cluster();
  if (cluster == nullptr || !node.has_generation()) return ok_status();
  if (node.generation() > cluster->generation) {
    return unavailable("this manager was superseded by the newer cluster that the node follows");
  }
  if (node.generation() == cluster->generation) return ok_status();
  // A node cannot go back, so a side of a split that refuses changes takes none from the other.
  if (node.may_advance() && replica.check_writable()) return ok_status();
  return unavailable(
      "this manager leads a forced or restored cluster, and the node still waits for its former "
      "managers");
}

Error not_a_forwarder(const NodeId& node) {
  return unavailable("node " + node.str() + " cannot forward requests, because it is no manager");
}

}  // namespace

DispatcherServer::DispatcherServer(Strand& strand, Clock& clock, Replica& replica,
                                   LifeSigns* life_signs, LeaderLink link)
    : strand_(strand),
      clock_(clock),
      replica_(replica),
      life_signs_(life_signs),
      core_(replica.store(), replica.rng(), replica.self(), task_disables_ipv6, wire::encode_part,
            summarize_container),
      logs_(strand, clock, replica,
            [this](const NodeId& node, ReadLogs read) {
              const bool told = core_.read_logs(node, std::move(read));
              push();
              return told;
            }),
      forwarder_(replica, std::move(link)),
      timer_(strand.make_timer()),
      catch_up_timer_(strand.make_timer()),
      push_timer_(strand.make_timer()) {}

void DispatcherServer::post(std::function<void()> work) {
  strand_.post(lifetime_.guard(std::move(work)));
}

std::string DispatcherServer::leader_text() const {
  const auto leader = replica_.leader_address();
  return leader ? leader->str() : "";
}

// Streams.

void DispatcherServer::accept(const SessionRequest& request, const MakeStream& make) {
  const StreamId id = next_stream_++;
  const auto received = [this, id](const dispatch::WorkerMessage& message) {
    post([this, id, message] { receive(id, message); });
  };
  const auto written = [this, id] {
    post([this, id] {
      forwarder_.written(id);
      core_.written(id, clock_.now());
      pump();
    });
  };
  const auto stream = make({received, written, [this, id] { post([this, id] { over(id); }); }});
  post([this, id, request, stream] { open(id, request, stream); });
}

void DispatcherServer::open(StreamId id, const SessionRequest& request,
                            const std::shared_ptr<SessionStream>& stream) {
  if (!stopped_ && request.unreachable &&
      forwarder_.open(id, request.caller, request.source, *request.unreachable, stream)) {
    return;
  }
  const std::optional<ForwardedNode>& forwarded = request.forwarded;
  const Result<Caller> caller = forwarded ? forwarded_caller(request.caller, forwarded->node)
                                          : Result<Caller>(request.caller);
  Status status = caller ? may_dispatch(*caller) : Status(caller.error());
  if (status && streams_.size() >= kMaxStreams) {
    status = resource_exhausted("this manager has reached its limit of " +
                                std::to_string(kMaxStreams) + " sessions");
  }
  if (!status) return stream->finish(refusal(status.error()), leader_text(), false);
  streams_[id] = stream;
  if (forwarded) forwarded_by_[id] = request.caller.node;
  if (const auto source = forwarded ? forwarded->source : request.source) sources_[id] = *source;
  core_.opened(id, caller->node, clock_.now());
  stream->read();
  pump();
}

void DispatcherServer::over(StreamId id) {
  const auto stream = streams_.extract(id);
  core_.closed(id, clock_.now(), stream ? stream.mapped()->take_heard() : std::nullopt,
               life_signs_);
  forwarder_.over(id);
  forwarded_by_.erase(id);
  sources_.erase(id);
  tunnels_.erase(id);
  relayed_.session_ended(id, "the connection was closed");
  pump();
}

// Tells the worker too when it waits in vain (worker/session/stream.h).
grpc::Status DispatcherServer::refusal(const Error& error) const {
  const grpc::Status status = to_grpc(error);
  if (!replica_.quorum_lost()) return status;
  return {status.error_code(), status.error_message(), std::string(kOurStatus) + " quorum-lost"};
}

Status DispatcherServer::may_dispatch(const Caller& caller) const {
  SHOAL_TRY(authorize(caller, Method::kDispatch));
  if (stopped_ || !replica_.is_leader()) return not_leader(replica_);
  return admit(replica_.store(), caller, Method::kDispatch);
}

// The core takes streams only once the store holds every acknowledged demotion. A refusal is
// kUnavailable, because the node would take any other for its own.
Result<Caller> DispatcherServer::forwarded_caller(const Caller& forwarder,
                                                  const NodeId& node) const {
  SHOAL_TRY(authorize(forwarder, Method::kDispatch));
  if (node.empty()) return invalid_argument("a forwarded request must name its node");
  if (!admit_forwarder(replica_.store(), forwarder)) return not_a_forwarder(forwarder.node);
  return Caller{true, node, forwarder.cluster, Role::kWorker};
}

void DispatcherServer::check_forwarders() {
  for (const auto& [id, forwarder] : forwarded_by_) {
    if (admit_forwarder(replica_.store(), forwarder)) continue;
    streams_.at(id)->finish(to_grpc(not_a_forwarder(forwarder)), "", true);
  }
}

void DispatcherServer::receive(StreamId id, const dispatch::WorkerMessage& message) {
  const auto stream = streams_.find(id);
  if (stream == streams_.end()) return forwarder_.receive(id, message);
  core_.heard(id, clock_.now());
  if (message.has_register_() || message.has_clone()) {
    const dispatch::Register& sent = message.has_clone() ? message.clone() : message.register_();
    if (const Status same = check_generation(sent, replica_); !same) {
      return stream->second->finish(to_grpc(same.error()), "", false);
    }
    auto registration = wire::from_wire(sent);
    if (!registration) {
      return stream->second->finish(to_grpc(registration.error()), "", false);
    }
    registration->host.clone = message.has_clone();
    core_.registered(id, std::move(registration->description), std::move(registration->addresses),
                     clock_.now(), std::move(registration->host), origin_of(id, sent),
                     std::move(registration->offer));
  } else if (message.has_description()) {
    auto description = wire::from_wire(message.description());
    if (!description) return stream->second->finish(to_grpc(description.error()), "", false);
    core_.described(id, std::move(*description), clock_.now());
  } else if (message.has_heartbeat()) {
    core_.heartbeat(id, clock_.now());
  } else if (message.has_tasks()) {
    auto reports = wire::from_wire(message.tasks());
    if (!reports) return stream->second->finish(to_grpc(reports.error()), "", false);
    core_.reported(id, std::move(*reports), clock_.wall());
  } else if (message.has_services()) {
    core_.services_in_place(id, message.services().round());
  } else if (message.has_identities()) {
    core_.identities_in_place(id, message.identities().round());
  } else if (message.has_health()) {
    receive_health(id, message.health());
  } else if (message.has_tunnel()) {
    receive_tunnel(id, message.tunnel());
  } else if (message.has_network()) {
    receive_progress(id, message.network());
  } else if (message.has_copy_report()) {
    receive_copies(id, message.copy_report());
  } else if (message.has_holdings()) {
    receive_holdings(id, message.holdings());
  } else if (message.has_unknown_tasks()) {
    receive_unknown_tasks(id, message.unknown_tasks());
  } else if (message.has_answer()) {
    const dispatch::CallAnswer& answer = message.answer();
    relayed_.receive(id, answer.id(), chunk_of(answer), answer.more());
  }
  stream->second->read();
  // Many nodes say these at the same time, and one answer does for all.
  if (message.has_tasks() || message.has_services() || message.has_health() ||
      message.has_answer() || message.has_identities() || message.has_network() ||
      message.has_copy_report()) {
    return push();
  }
  pump();
}

// Unary calls.

void DispatcherServer::handle(const Unary& call, const dispatch::SendLogsRequest& request,
                              dispatch::SendLogsResponse* /*response*/) {
  const auto done = [reply = call.reply](const Status& status) {
    reply(status ? grpc::Status::OK : to_grpc(status.error()), "");
  };
  take_logs(call.caller, request, done);
}

void DispatcherServer::take_logs(const Caller& node, const dispatch::SendLogsRequest& chunk,
                                 std::function<void(const Status&)> done) {
  if (const Status allowed = may_dispatch(node); !allowed) return done(allowed);
  logs_.receive(node.node, chunk, std::move(done));
}

void DispatcherServer::handle(const Unary& call, const dispatch::ProbeLeaderRequest& /*request*/,
                              dispatch::ProbeLeaderResponse* response) {
  response->set_node_id(replica_.self().str());
  finish(call, may_dispatch(call.caller));
}

template <typename Request, typename Response>
bool DispatcherServer::handle_as(const Unary& call, const dispatch::ForwardCallRequest& request,
                                 dispatch::ForwardCallResponse* response) {
  if (request.type() != Request::default_instance().GetTypeName()) return false;
  const auto inner = std::make_shared<std::pair<Request, Response>>();
  if (!inner->first.ParseFromString(request.request())) return false;
  const auto reply = [call, inner, response](const grpc::Status& status,
                                             const std::string& leader) {
    response->set_response(inner->second.SerializeAsString());
    call.reply(status, leader);
  };
  handle({call.caller, reply}, inner->first, &inner->second);
  return true;
}

void DispatcherServer::handle(const Unary& call, const dispatch::ForwardCallRequest& request,
                              dispatch::ForwardCallResponse* response) {
  namespace d = dispatch;
  const NodeId node = is_id(request.node_id()) ? NodeId(request.node_id()) : NodeId();
  const Result<Caller> caller = forwarded_caller(call.caller, node);
  if (!caller) return finish(call, caller.error());
  const auto carrier = forwarded_by_.find(core_.stream_of(node).value_or(0));
  if (carrier == forwarded_by_.end() || carrier->second != call.caller.node) {
    return finish(call, unavailable("the node has no session through the forwarding manager"));
  }
  const Unary own{*caller, call.reply};
  const bool handled =
      handle_as<d::AttachEndpointRequest, d::AttachEndpointResponse>(own, request, response) ||
      handle_as<d::DetachEndpointRequest, d::DetachEndpointResponse>(own, request, response) ||
      handle_as<d::RenameEndpointRequest, d::RenameEndpointResponse>(own, request, response) ||
      handle_as<d::ReportLeaveRequest, d::ReportLeaveResponse>(own, request, response) ||
      handle_as<d::SendLogsRequest, d::SendLogsResponse>(own, request, response) ||
      handle_as<d::SyncVolumesRequest, d::SyncVolumesResponse>(own, request, response);
  if (!handled) finish(call, unimplemented("the leader cannot read the forwarded call"));
}

Status DispatcherServer::admit_unary(const Unary& call) {
  SHOAL_TRY(may_dispatch(call.caller));
  if (unary_calls_ >= kMaxAttachCalls) {
    return resource_exhausted("too many endpoints are being attached at the same time: try again");
  }
  ++unary_calls_;
  return ok_status();
}

void DispatcherServer::finish(const Unary& call, const Status& status) {
  if (status) return call.reply(grpc::Status::OK, "");
  Error error = status.error();
  // Whether it happened is not known, and asking again is harmless.
  if (error.code == ErrorClass::kDeadlineExceeded) error.code = ErrorClass::kUnavailable;
  call.reply(to_grpc(error), error.code == ErrorClass::kUnavailable ? leader_text() : "");
}

// Here and not in apply: managers of different versions must not disagree there.
Status DispatcherServer::check_encryption(const std::string& network, const NodeId& node) const {
  const Store& store = replica_.store();
  const Network* found = SHOAL_TRY(store.find_network(network));
  const NodeDescription* description = core_.description_of(node);
  if (!is_encrypted(found->spec) || description == nullptr) return ok_status();
  return control::check_can_encrypt(store.node_name(node), *description, found->spec);
}

void DispatcherServer::handle(const Unary& call, const dispatch::AttachEndpointRequest& request,
                              dispatch::AttachEndpointResponse* response) {
  if (const Status allowed = admit_unary(call); !allowed) return finish(call, allowed);
  const auto build = [this, node = call.caller.node, &request]() -> Result<Command> {
    EndpointId id;
    if (!request.endpoint_id().empty()) id = SHOAL_TRY(EndpointId::parse(request.endpoint_id()));
    auto spec = SHOAL_TRY(wire::from_wire(request.spec()));
    SHOAL_TRY(check_encryption(request.network(), node));
    const control::PreviousLease previous = SHOAL_TRY(wire::previous_lease_of(request));
    return control::attach_returning(replica_.store(), id, request.network(), node, std::move(spec),
                                     previous, {replica_.wall(), replica_.rng()});
  };
  change(replica_, build, [this, call, &request, response](const Result<Answer>& answer) {
    --unary_calls_;
    if (!answer) {
      const auto spec = wire::from_wire(request.spec());
      if (!spec) return finish(call, answer.error());
      return finish(call, control::advise_release(replica_.store(), request.network(), *spec,
                                                  answer.error()));
    }
    const auto* endpoint = std::get_if<Endpoint>(&*answer);
    SHOAL_CHECK(endpoint != nullptr, "an attachment answers with its endpoint");
    *response->mutable_endpoint() = wire::to_wire(*endpoint);
    if (const Network* network = replica_.store().network(endpoint->network_id)) {
      *response->mutable_network() = wire::to_wire(*network);
    }
    finish_when_known(call, *endpoint);
  });
}

void DispatcherServer::finish_when_known(const Unary& call, const Endpoint& endpoint) {
  // A leader that has not caught up yet knows no policies. The node repeats its request.
  if (!core_.leading()) return finish(call, not_leader(replica_));
  if (!core_.hold_endpoint(endpoint)) return finish(call, ok_status());
  ++unary_calls_;
  held_calls_.emplace(endpoint.id, call);
  push();
}

void DispatcherServer::finish_held(const EndpointId& id, const Status& status) {
  while (const auto held = held_calls_.extract(id)) {
    --unary_calls_;
    finish(held.mapped(), status);
  }
}

void DispatcherServer::handle(const Unary& call, const dispatch::DetachEndpointRequest& request,
                              dispatch::DetachEndpointResponse* /*response*/) {
  if (const Status allowed = admit_unary(call); !allowed) return finish(call, allowed);
  const auto build = [this, node = call.caller.node, &request]() -> Result<Command> {
    const EndpointId id = SHOAL_TRY(EndpointId::parse(request.endpoint_id()));
    return Command{replica_.wall(), replica_.rng().next(),
                   shoal::manager::DetachEndpoint{id, node}};
  };
  change(replica_, build, [this, call](const Result<Answer>& answer) {
    --unary_calls_;
    finish(call, answer ? ok_status() : Status(answer.error()));
  });
}

// The core's shell.

void DispatcherServer::step_down(const Error& reason) {
  core_.step_down(reason);
  while (!held_calls_.empty()) finish_held(EndpointId(held_calls_.begin()->first), reason);
}

void DispatcherServer::leader_changed() {
  if (stopped_) return;
  if (core_.leading()) step_down(not_leader(replica_));
  core_.leader_changed(replica_.leader_raft_id() != 0, clock_.now());
  pump();
  logs_.clear(not_leader(replica_));
  forwarder_.end_all(not_leader(replica_));
  announced_.clear();
  if (replica_.is_leader()) catch_up();
}

// A new leader's store may lack what the former one acknowledged: told from it, a worker would
// take down an endpoint it has just put up.
void DispatcherServer::catch_up() {
  replica_.read([this, alive = lifetime_.watch()](const Status& status) {
    if (alive.ended() || stopped_ || !replica_.is_leader()) return;
    if (status) {
      core_.set_clock(clock_.now(), replica_.wall());
      core_.become_leader(clock_.now());
      return pump();
    }
    catch_up_timer_->wake_at(clock_.now() + kCatchUpAgain, [this, alive] {
      if (!alive.ended() && !stopped_ && replica_.is_leader() && !core_.leading()) catch_up();
    });
  });
}

void DispatcherServer::applied(const std::vector<Change>& changes) {
  core_.applied(changes, clock_.now());
  logs_.applied(changes);
  const auto is_node = [](const Change& each) { return std::holds_alternative<Node>(each.object); };
  if (std::ranges::any_of(changes, is_node)) check_forwarders();
  push();
}

// Pumps at once after a pause, else when kPushInterval is over.
void DispatcherServer::push() {
  if (std::exchange(push_due_, true)) return;
  const Instant now = clock_.now();
  const Instant earliest = pushed_ + kPushInterval;
  const auto push = [this] {
    push_due_ = false;
    pushed_ = clock_.now();
    pump();
  };
  if (now >= earliest) return post(push);
  push_timer_->wake_at(earliest, [alive = lifetime_.watch(), push] {
    if (!alive.ended()) push();
  });
}

void DispatcherServer::store_replaced() {
  core_.store_replaced(clock_.now());
  logs_.store_replaced();
  pump();
}

void DispatcherServer::stop() {
  if (stopped_) return;
  stopped_ = true;
  step_down(unavailable("this manager is stopping"));
  logs_.clear(unavailable("this manager is stopping"));
  forwarder_.end_all(unavailable("this manager is stopping"));
  pump();
  catch_up_timer_->cancel();
  push_timer_->cancel();
}

void DispatcherServer::pump() {
  if (pumping_) return;  // a refused proposal calls back from inside
  pumping_ = true;
  // Both must use one time, or a deadline could pass between them and be judged on old evidence.
  const Instant now = clock_.now();
  const auto take_heard = [this](StreamId id) -> std::optional<Instant> {
    const auto stream = streams_.find(id);
    return stream == streams_.end() ? std::nullopt : stream->second->take_heard();
  };
  core_.set_clock(now, replica_.wall());
  core_.collect_evidence(take_heard, life_signs_, now);
  observe_addresses(now);
  core_.tick(now);
  relayed_.tick(clock_.now());
  check_tunnel_port(now);
  while (true) {
    Dispatcher::Effects effects = core_.take_effects(clock_.now());
    if (effects.empty()) break;
    for (const auto& clone : effects.clones) {
      log::warn("manager", "refusing a second host with the same identity node={} name={} host={}",
                clone.node.str(), replica_.store().node_name(clone.node), clone.host);
    }
    for (const auto& close : effects.close) {
      relayed_.session_ended(close.stream, close.reason.message);
      const auto stream = streams_.find(close.stream);
      if (stream == streams_.end()) continue;
      const bool elsewhere = close.reason.code == ErrorClass::kUnavailable;
      stream->second->finish(to_grpc(close.reason), elsewhere ? leader_text() : "", close.stuck);
    }
    for (const auto& send : effects.send) {
      const auto stream = streams_.find(send.stream);
      if (stream == streams_.end()) continue;
      stream->second->write(encoder_.encode(send, replica_.store().cluster()));
    }
    if (effects.yield) {
      post([this] {
        core_.resume();
        pump();
      });
    }
    for (const EndpointId& id : effects.released) finish_held(id, ok_status());
    if (life_signs_ != nullptr && !effects.ask.empty()) life_signs_->ask(effects.ask);
    if (life_signs_ != nullptr && !effects.inquiry.empty()) life_signs_->inquire(effects.inquiry);
    for (const AddressCheck& check : effects.checks) {
      life_signs_->check_address(check.node, check.address);
    }
    for (auto& command : effects.commands) {
      replica_.propose({replica_.wall(), replica_.rng().next(), std::move(command)},
                       [](const Result<Answer>&) {});
    }
  }
  encoder_.prune();
  pumping_ = false;
  const Instant next = std::min({core_.next_deadline(), core_.next_observation(),
                                 core_.next_tunnel_port_check(), relayed_.next_deadline()});
  if (stopped_ || next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, lifetime_.guard([this] { pump(); }));
}

}  // namespace shoal::manager
