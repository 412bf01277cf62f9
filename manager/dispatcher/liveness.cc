// The Dispatcher feeds its Liveness here, carries out the effects, and shares the nodes' health.
#include "manager/dispatcher/dispatcher.h"
#include "model/node_conditions.h"

namespace shoal::manager {

void Dispatcher::heard(StreamId stream, Instant when) {
  if (const NodeId* node = node_of(stream)) liveness_.message_received(*node, when);
}

void Dispatcher::gossiped(const NodeId& node, Instant when) {
  liveness_.gossip_received(node, when);
}

void Dispatcher::kept(const NodeId& node, WallTime until, Instant now) {
  liveness_.beacon_received(node, until, now);
}

void Dispatcher::collect_evidence(
    const std::function<std::optional<Instant>(StreamId)>& last_arrival, const LifeSigns* signs,
    Instant now) {
  if (now < std::min(next_liveness_check(), next_observation())) return;
  std::vector<NodeId> failed = signs != nullptr ? signs->failed() : std::vector<NodeId>();
  // The store already says that such a node's daemon is down, and its host has not failed yet.
  std::erase_if(failed, [&](const NodeId& id) {
    const Node* node = store_.node(id);
    return node != nullptr && is_cut_off(*node) && signs->kept_until(id).has_value();
  });
  liveness_.memory().observe(failed, now);
  for (const auto& [stream, session] : sessions_) {
    if (const auto when = last_arrival(stream)) heard(stream, *when);
  }
  if (signs == nullptr) return;
  for (const auto& [node, registration] : registrations_) {
    if (const auto when = signs->heard(node)) gossiped(node, *when);
    if (const auto until = signs->kept_until(node)) kept(node, *until, now);
    if (const auto report = signs->witnessed(node)) liveness_.witness_reported(node, *report);
  }
}

void Dispatcher::send_ack(StreamId stream) {
  Session& session = sessions_.at(stream);
  session.ack_due = true;
  if (!session.writing) dirty_.insert(stream);
}

void Dispatcher::probe_session(const NodeId& node) {
  if (const std::optional<StreamId> stream = stream_of(node)) send_ack(*stream);
}

void Dispatcher::left(const NodeId& node) {
  liveness_.left(node);
  gate_.give_up(node);
  board_.report(node, {});
  reconsider(node);
}

void Dispatcher::check_load(Instant now) {
  if (load_.is_due(now)) {
    for (const auto& [by, stream] : writing_) {
      const Session& session = sessions_.at(stream);
      if (now - session.write_started >= LeaderLoad::kLate) load_.late(session.node, now);
    }
    for (const auto& [by, stream] : unregistered_) {
      const Session& session = sessions_.at(stream);
      if (now - session.opened >= LeaderLoad::kLate) load_.late(session.node, now);
    }
    load_.count(registrations_.size(), now);
  }
  liveness_.set_behind(load_.is_behind(now));
}

// A node would answer the end of its stream with another registration in the same queue.
void Dispatcher::close_slow_streams(Instant now) {
  const auto postpone = [&](auto& deadlines, Instant Session::* since, Instant Session::* by) {
    const StreamId stream = deadlines.begin()->second;
    Session& session = sessions_.at(stream);
    if (!load_.is_behind(now) || now - session.*since >= kMaxExcuse) return false;
    deadlines.erase(deadlines.begin());
    session.*by = now + period();
    deadlines.emplace(session.*by, stream);
    return true;
  };
  while (!unregistered_.empty() && unregistered_.begin()->first <= now) {
    if (postpone(unregistered_, &Session::opened, &Session::register_by)) continue;
    close(unregistered_.begin()->second,
          deadline_exceeded("timed out waiting for the session's Register message"));
  }
  while (!writing_.empty() && writing_.begin()->first <= now) {
    if (postpone(writing_, &Session::write_started, &Session::write_by)) continue;
    close(writing_.begin()->second,
          resource_exhausted("the worker has stopped reading from its session"), true);
  }
}

void Dispatcher::check_liveness(Instant now) {
  const Liveness::Effects effects = liveness_.tick(now);
  for (const NodeId& node : effects.probe) send_ack(by_node_.at(node));
  for (const NodeId& node : effects.changed) reconsider(node);
  for (const NodeId& node : effects.down) {
    gate_.give_up(node);
    board_.report(node, {});
    const std::optional<StreamId> stream = stream_of(node);
    if (!stream) continue;
    close(*stream,
          deadline_exceeded("no heartbeat for " + std::to_string(kMissedHeartbeats) + " periods"));
  }
}

void Dispatcher::health_reported(StreamId stream, const std::vector<HealthWarning>& warnings) {
  const Session* session = registered_session(stream);
  if (session == nullptr) return;
  board_.report(session->node, warnings);
  if (liveness_.health_reported(session->node, warnings)) reconsider(session->node);
}

void Dispatcher::share_health(Instant now) {
  if (now < next_share_ || !board_.take_changed()) return;
  next_share_ = now + kShareHealthInterval;
  for (const auto& [id, stream] : by_node_) {
    const Node* node = store_.node(id);
    Session& session = sessions_.at(stream);
    if (node == nullptr || board_.for_status(*node) == session.warnings) continue;
    session.cluster_dirty = true;
    if (!session.writing) dirty_.insert(stream);
  }
}

}  // namespace shoal::manager
