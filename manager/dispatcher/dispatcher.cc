#include "manager/dispatcher/dispatcher.h"

#include <algorithm>
#include <utility>

#include "model/nat.h"

namespace shoal::manager {
Duration Dispatcher::period() const {
  const Cluster* cluster = store_.cluster();
  return cluster != nullptr ? cluster->heartbeat_period : Cluster().heartbeat_period;
}

Dispatcher::PublicNode Dispatcher::public_part(const Node& node) {
  return {node.description.hostname,
          node.description.tunnel_key,
          node.addresses,
          node.spec.role,
          node.raft_id,
          node.description.state_version,
          is_relay(node)};
}

void Dispatcher::become_leader(Instant now) {
  if (leading_) return;
  leading_ = true;
  store_replaced(now);
}

void Dispatcher::step_down(const Error& reason) {
  leading_ = false;
  for (const auto& [stream, session] : sessions_) closes_.push_back({stream, reason, false});
  sessions_.clear();
  by_node_.clear();
  liveness_.clear();
  registrations_.clear();
  wishes_.clear();
  dirty_.clear();
  writing_.clear();
  unregistered_.clear();
  public_.clear();
  changed_ = {};
  held_nodes_.clear();
  broadcasts_ = {};
  unwritten_.clear();
  admitting_until_ = {};
  load_ = {};
  backlogs_.clear();
  admissions_ = {};
  unloaded_.clear();
  shared_parts_.clear();
  everything_.clear();
  views_.clear();
  large_views_.clear();
  gate_.clear();
  identities_.clear();
  start_gate_.clear();
  to_hold_.clear();
  released_.clear();
  reports_.clear();
  board_.clear();
  nat_.clear();
  recovery_reports_.clear();
  version_raiser_.clear();
  encryption_.clear();
  address_checks_.clear();
  claims_.clear();
}

void Dispatcher::store_replaced(Instant now) {
  if (!leading_) return;
  for (auto it = registrations_.begin(); it != registrations_.end();) {
    const NodeId id = it->first;
    ++it;
    if (store_.node(id) == nullptr) note_node(Node{.id = id}, true, now);
  }
  shared_parts_.clear();
  everything_.clear();
  public_.clear();
  liveness_.settings_loaded();
  for (const Node* node : store_.nodes()) {
    public_[node->id] = public_part(*node);
    registrations_.try_emplace(node->id);
    liveness_.watch(*node, now);
    nat_.node_changed(node->id);
    wishes_.insert(node->id);
  }
  refresh_common();
  begin_services();
  for (const Network* network : store_.networks()) shared_parts_.network_changed(network->id);
  for (const ServiceView* view : views_.views()) shared_parts_.service_changed(view->id);
  recovery_waits_.load();
  recovery_reports_.review();
  version_raiser_.review();
  identities_.begin();
  for (const auto& [node, stream] : by_node_) queue_greeting(stream, false);
}

// Until its greeting, the node follows older assignments, as one without a session does.
void Dispatcher::queue_greeting(StreamId stream, bool urgent) {
  Session& session = sessions_.at(stream);
  session.greet = true;
  session.missed.reset();
  unwritten_.erase(stream);
  gate_.await(session.node);
  start_gate_.left(session.node);
  if (session.holdings == HoldingsStage::kNotAsked || session.holdings == HoldingsStage::kStored) {
    admissions_.push(stream, urgent);
  }
  if (!session.writing) dirty_.insert(stream);
}

bool Dispatcher::take_holdings(StreamId stream) {
  Session* session = registered_session(stream);
  if (session == nullptr || session->holdings != HoldingsStage::kAsked) return false;
  session->holdings = HoldingsStage::kStoring;
  return true;
}

void Dispatcher::holdings_stored(StreamId stream) {
  if (!sessions_.contains(stream)) return;
  sessions_.at(stream).holdings = HoldingsStage::kStored;
  queue_greeting(stream, true);
}

void Dispatcher::unknown_tasks_reported(StreamId stream, std::set<std::string> services) {
  const Session* session = registered_session(stream);
  if (session == nullptr || session->holdings != HoldingsStage::kStored) return;
  recovery_reports_.take(session->node, std::move(services));
}

void Dispatcher::opened(StreamId stream, const NodeId& node, Instant now) {
  if (!leading_) {
    closes_.push_back({stream, unavailable("this manager is not the leader"), false});
    return;
  }
  if (sessions_.size() - by_node_.size() >= kMaxUnregistered) {
    closes_.push_back(
        {stream, resource_exhausted("too many sessions are waiting to register"), false});
    return;
  }
  Session& session = sessions_[stream];
  session.node = node;
  session.opened = now;
  session.register_by = now + kRegisterWithin;
  load_.opened(node, now);
  unregistered_.insert({session.register_by, stream});
}

Dispatcher::Session* Dispatcher::registered_session(StreamId stream) {
  const auto it = sessions_.find(stream);
  if (it == sessions_.end()) return nullptr;
  if (it->second.registered) return &it->second;
  close(stream, invalid_argument("the first message of a session must be Register"));
  return nullptr;
}

void Dispatcher::described(StreamId stream, NodeDescription description, Instant now) {
  (void)now;
  if (const auto claim = claims_.find(stream); claim != claims_.end()) {
    description.tunnel_key = claim->second.description.tunnel_key;  // That one has been checked.
    claim->second.description = std::move(description);
    return;
  }
  const Session* session = registered_session(stream);
  if (session == nullptr) return;
  if (const Status own = check_tunnel_key(session->node, description.tunnel_key); !own) {
    return close(stream, own.error());
  }
  registrations_.at(session->node).description = std::move(description);
  reconsider(session->node);
}

// A node that gave out another's key as its own could not read what is sealed for it, but have the
// other's packets taken for its own.
Status Dispatcher::check_tunnel_key(const NodeId& node, const std::string& key) const {
  const Node* self = store_.node(node);
  if (key.empty() || (self != nullptr && self->description.tunnel_key == key)) return ok_status();
  if (key.size() != kTunnelKeySize) {
    return invalid_argument("a node's tunnel key must have " + std::to_string(kTunnelKeySize) +
                            " bytes, not " + std::to_string(key.size()));
  }
  for (const Node* other : store_.nodes()) {
    if (other->id == node || other->description.tunnel_key != key) continue;
    return conflict("this node has the same tunnel key as node " + store_.node_name(other->id) +
                    ": on the node that was cloned, remove tunnel.key from the state directory and "
                    "restart shoald");
  }
  return ok_status();
}

const NodeDescription* Dispatcher::description_of(const NodeId& id) const {
  const auto it = registrations_.find(id);
  if (it != registrations_.end() && it->second.description) return &*it->second.description;
  const Node* node = store_.node(id);
  return node != nullptr ? &node->description : nullptr;
}

void Dispatcher::heartbeat(StreamId stream, Instant now) {
  if (registered_session(stream) == nullptr) return;
  heard(stream, now);
  send_ack(stream);
}

const NodeId* Dispatcher::node_of(StreamId stream) const {
  const auto it = sessions_.find(stream);
  return it != sessions_.end() && it->second.registered ? &it->second.node : nullptr;
}

std::optional<StreamId> Dispatcher::stream_of(const NodeId& node) const {
  const auto it = by_node_.find(node);
  return it == by_node_.end() ? std::nullopt : std::optional(it->second);
}

void Dispatcher::written(StreamId stream, Instant now) {
  (void)now;
  const auto it = sessions_.find(stream);
  if (it == sessions_.end()) return;
  it->second.writing = false;
  admissions_.written(stream);
  writing_.erase({it->second.write_by, stream});
  if (!it->second.missed) unwritten_.erase(stream);
  if (it->second.due()) dirty_.insert(stream);
}

void Dispatcher::closed(StreamId stream, Instant now, std::optional<Instant> last_arrival,
                        const LifeSigns* signs) {
  const NodeId* node = node_of(stream);
  const std::optional<NodeId> lost = node == nullptr ? std::nullopt : std::optional(*node);
  if (const auto it = sessions_.find(stream); it != sessions_.end()) {
    // The node has given up while its stream was in the transport's queue.
    if (now - it->second.opened < LeaderLoad::kLate) load_.late(it->second.node, now);
  }
  if (last_arrival) heard(stream, *last_arrival);
  if (lost && signs != nullptr) {
    if (const auto when = signs->heard(*lost)) gossiped(*lost, *when);
  }
  forget_stream(stream);
  if (lost && !liveness_.is_down(*lost)) gate_.await(*lost);
}

void Dispatcher::close(StreamId stream, Error reason, bool stuck) {
  closes_.push_back({stream, std::move(reason), stuck});
  forget_stream(stream);
}

void Dispatcher::forget_stream(StreamId stream) {
  const auto it = sessions_.find(stream);
  if (it == sessions_.end()) return;
  if (const auto owner = by_node_.find(it->second.node);
      owner != by_node_.end() && owner->second == stream) {
    gate_.left(owner->first);
    start_gate_.left(owner->first);
    identities_.session_ended(owner->first);
    nat_.session_ended(owner->first);
    liveness_.session_closed(owner->first);
    by_node_.erase(owner);
  }
  unregistered_.erase({it->second.register_by, stream});
  writing_.erase({it->second.write_by, stream});
  unwritten_.erase(stream);
  sessions_.erase(it);
  claims_.erase(stream);
  admissions_.remove(stream);
  dirty_.erase(stream);
}

void Dispatcher::tick(Instant now) {
  if (!leading_) return;
  if (now >= everything_until_ && admissions_.waiting() == 0) {
    everything_.clear();
    shared_parts_.drop_messages();
  }
  check_load(now);
  check_liveness(now);
  judge_claims(now);
  board_.tick(now);
  for (AddressCheck& check : nat_.tick(now)) address_checks_.push_back(std::move(check));
  close_slow_streams(now);
}

Instant Dispatcher::next_liveness_check() const {
  const Instant next = liveness_.next_check();
  return claims_.empty() ? next : std::min(next, next_judgement_);
}

Instant Dispatcher::next_deadline() const {
  if (!leading_) return Instant::max();
  Instant next = std::min(next_liveness_check(), liveness_.next_deadline());
  if (!unregistered_.empty()) next = std::min(next, unregistered_.begin()->first);
  if (!writing_.empty()) next = std::min(next, writing_.begin()->first);
  for (const NodeId& id : wishes_) {
    const Registration& registration = registrations_.at(id);
    next = std::min(next, registration.proposed ? registration.propose_after : Instant{});
  }
  if (board_.changed()) next = std::min(next, next_share_);
  next = std::min({next, board_.next_deadline(), nat_.next_deadline(), reports_.next_deadline(),
                   recovery_reports_.next_deadline(), version_raiser_.next_deadline()});
  if (yielded_) return next;
  if (!held_nodes_.empty()) next = std::min(next, broadcasts_.next());
  return std::min({next, views_.next_deadline(), gate_.next_deadline(), start_gate_.next_deadline(),
                   admissions_.next_deadline()});
}

NodeState Dispatcher::state_of(const Node& node) const {
  return leading_ ? liveness_.state_of(node) : node.status.state;
}

// What the store should say of a node and does not.
std::optional<Operation> Dispatcher::wish(const Node& node,
                                          const Registration& registration) const {
  const bool never_joined = node.raft_id == 0 && (node.status.state == NodeState::kUnknown ||
                                                  nat_.refused_manager(node.id));
  const bool last_manager = node.spec.role == Role::kManager && store_.manager_count() == 1;
  // An awaited node may have registered after the backup, and its removal would count as its
  // report.
  if (liveness_.is_down(node.id) && never_joined && !last_manager && node.recovery.empty()) {
    if (node.spec.role == Role::kWorker) return RemoveNode{node.id, true};
    UpdateNode demotion{.id = node.id, .spec = node.spec};
    demotion.spec->role = Role::kWorker;
    return demotion;
  }
  UpdateNode update{.id = node.id};
  update.status = liveness_.status_update(node);
  bool differs = update.status.has_value();
  if (registration.description && *registration.description != node.description) {
    update.description = registration.description;
    LocalRanges& ranges = update.description->local_ranges;
    if (std::exchange(ranges.fixed_unknown, false))
      ranges.fixed = node.description.local_ranges.fixed;
    if (*update.description == node.description) update.description.reset();
    differs = differs || update.description.has_value();
  }
  NodeAddresses addresses =
      nat_.addresses_of(node, registration.addresses.value_or(node.addresses));
  if (addresses != node.addresses) {
    update.addresses = std::move(addresses);
    differs = true;
  }
  if (!differs) return std::nullopt;
  return update;
}

void Dispatcher::reconsider(const NodeId& node) {
  registrations_.at(node).proposed = false;
  wishes_.insert(node);
}

void Dispatcher::follow_nat() {
  for (const NodeId& id : nat_.take_changed()) {
    if (!registrations_.contains(id)) continue;
    reconsider(id);
    const std::optional<StreamId> stream = stream_of(id);
    if (!stream) continue;
    sessions_.at(*stream).cluster_dirty = true;
    if (!sessions_.at(*stream).writing) dirty_.insert(*stream);
  }
}

void Dispatcher::start_write(Send send, std::vector<Send>& out, Instant now) {
  dirty_.erase(send.stream);
  if (send.messages.empty()) {
    unwritten_.erase(send.stream);
    return;
  }
  Session& session = sessions_.at(send.stream);
  writing_.erase({session.write_by, send.stream});
  session.writing = true;
  session.write_started = now;
  session.write_by = now + period() * kSlowStreamPeriods;
  writing_.insert({session.write_by, send.stream});
  out.push_back(std::move(send));
}

bool Dispatcher::send_greetings(std::vector<Send>& out, Instant now) {
  constexpr size_t kComparedPerObject = 16;  // Comparing a digest is much cheaper than encoding.
  if (!unloaded_.empty()) return false;
  shared_parts_.refresh(kDispatchSlice);
  const auto is_idle = [this](StreamId stream) { return !sessions_.at(stream).writing; };
  size_t work = 0;
  while (const std::optional<StreamId> stream = admissions_.next(is_idle, now)) {
    if (work >= kDispatchSlice) return false;
    const Session& session = sessions_.at(*stream);
    if (session.offer && !shared_parts_.is_current()) return false;
    everything_until_ = now + kKeepComplete;
    work +=
        store_.tasks_of_node(session.node).size() + store_.endpoints_of_node(session.node).size();
    admissions_.serve(*stream, now);
    gate_.joined(session.node, now);
    start_gate_.joined(session.node, now);
    Send send = batch(*stream, now);
    work += (registrations_.size() + send.parts.compared) / kComparedPerObject;
    start_write(std::move(send), out, now);
  }
  return shared_parts_.is_current();
}

// The sessions take turns, so that steady changes starve none of them.
bool Dispatcher::send_changes(std::vector<Send>& out, Instant now) {
  constexpr size_t kObjectsPerWrite = 8;
  size_t backlogs = 0;
  for (size_t work = 0; work < kDispatchSlice && !dirty_.empty(); work += kObjectsPerWrite) {
    const auto next = dirty_.upper_bound(last_served_);
    const StreamId stream = last_served_ = next == dirty_.end() ? *dirty_.begin() : *next;
    Session& session = sessions_.at(stream);
    if (!session.registered || session.greet) {
      Send send{stream, announce(session)};
      if (std::exchange(session.ack_due, false)) send.messages.push_back({HeartbeatAck{}, nullptr});
      start_write(std::move(send), out, now);
      continue;
    }
    work += session.tasks.size() + session.endpoints.size();
    // The first backlog is free, so that the other sessions can share it before it grows again.
    if (session.missed && !session.missed->news && backlogs++ != 0) {
      for (const auto& [service, tasks] : session.missed->changed.backends) work += tasks.size();
    }
    start_write(batch(stream, now), out, now);
  }
  return dirty_.empty();
}

Dispatcher::Effects Dispatcher::take_effects(Instant now) {
  Effects effects;
  if (leading_) {
    follow_nat();
    for (auto it = wishes_.begin(); it != wishes_.end();) {
      Registration& registration = registrations_.at(*it);
      const Node* node = store_.node(*it);
      auto update = node != nullptr ? wish(*node, registration) : std::nullopt;
      if (!update) {
        registration.proposed = false;
        it = wishes_.erase(it);
        continue;
      }
      if (!registration.proposed || registration.propose_after <= now) {
        registration.proposed = true;
        registration.propose_after = now + kProposeAgain;
        effects.commands.push_back(std::move(*update));
      }
      ++it;
    }
    for (ReportTasks& command : reports_.take_commands(now)) {
      effects.commands.push_back(std::move(command));
    }
    for (RecoverNode& command : recovery_reports_.take_commands(now)) {
      effects.commands.emplace_back(std::move(command));
    }
    if (const auto raise = version_raiser_.take_command(now)) effects.commands.emplace_back(*raise);
    if (auto encrypt = encryption_.take_command()) {
      effects.commands.emplace_back(std::move(*encrypt));
    }
    if (common_stale_) refresh_common();
    share_health(now);
  }
  // Otherwise each queued message would run a slice of its own, ahead of Raft's heartbeats.
  if (leading_ && !yielded_) {
    load_nodes(now);
    pace_broadcasts(now);
    renew_services(now);
    begin_round(now);
    const bool greeted = send_greetings(effects.send, now);
    const bool sent = send_changes(effects.send, now);
    pace_broadcasts(now);
    effects.yield = yielded_ = !greeted || !sent || views_.next_deadline() <= now;
  }
  effects.close = std::exchange(closes_, {});
  effects.clones = std::exchange(new_clones_, {});
  effects.ask = liveness_.take_pings(now);
  effects.inquiry = liveness_.take_inquiry();
  effects.checks = std::exchange(address_checks_, {});
  effects.released = std::exchange(released_, {});
  return effects;
}

}  // namespace shoal::manager
