// The Dispatcher's part of network policy: it sends identities, and holds back new endpoints.
#include "manager/dispatcher/dispatcher.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

bool has_yet_to_start(const Task* task) {
  return task != nullptr && is_wanted(*task) && task->status.state < TaskState::kStarting;
}

}  // namespace

void Dispatcher::identities_in_place(StreamId stream, uint64_t round) {
  const Session* session = registered_session(stream);
  if (session != nullptr) start_gate_.acknowledged(session->node, round);
}

// A policy that renew_identities() has not seen yet will arrive together with this endpoint.
bool Dispatcher::hold_endpoint(const Endpoint& endpoint) {
  if (unloaded_.empty() && !endpoint.spec.policy.in &&
      identities_.enforcers(endpoint.network_id) == nullptr) {
    return false;
  }
  identities_.note(endpoint.id, endpoint.network_id);
  to_hold_.push_back(endpoint.id);
  return true;
}

void Dispatcher::note_identity(const Endpoint& endpoint, bool removed) {
  if (endpoint.is_vip()) return;
  identities_.note(endpoint.id, endpoint.network_id);
  if (!removed && !endpoint.task_id.empty()) to_hold_.push_back(endpoint.id);
}

// The former leader's acknowledgements are lost, so every task that has not started waits again.
size_t Dispatcher::load_identities(const NodeId& node) {
  const std::vector<const Endpoint*> endpoints = store_.endpoints_of_node(node);
  for (const Endpoint* endpoint : endpoints) {
    identities_.load(endpoint->id);
    if (has_yet_to_start(store_.task(endpoint->task_id))) to_hold_.push_back(endpoint->id);
  }
  return endpoints.size();
}

void Dispatcher::renew_identities(const std::set<ServiceId>& policies, Instant now) {
  for (const NodeId& node : identities_.renew(policies)) {
    const auto owner = by_node_.find(node);
    if (owner == by_node_.end()) {
      identities_.session_ended(node);
      continue;
    }
    Session& session = sessions_.at(owner->second);
    session.identities_due = true;
    if (!session.writing) dirty_.insert(owner->second);
  }
  if (!unloaded_.empty()) return;  // Some enforcers may still be unknown.
  for (const EndpointId& id : std::exchange(to_hold_, {})) {
    const Endpoint* const endpoint = store_.endpoint(id);
    const bool enforced = endpoint && identities_.enforcers(endpoint->network_id) != nullptr;
    if (endpoint != nullptr && !endpoint->task_id.empty()) {
      const bool waits = enforced && has_yet_to_start(store_.task(endpoint->task_id));
      if (waits) start_gate_.hold(*endpoint, now);
    } else if (enforced) {
      start_gate_.hold(*endpoint, now);
    } else {
      released_.push_back(id);
    }
  }
  const auto is_down = [this](const NodeId& node) { return liveness_.is_down(node); };
  for (const auto& [endpoint, task_id] : start_gate_.take_released(is_down, now)) {
    if (task_id.empty()) {
      released_.push_back(endpoint);
    } else if (const Task* task = store_.task(task_id); task && !start_gate_.holds(task_id)) {
      tell_node_of(*task);
    }
  }
}

}  // namespace shoal::manager
