#include "manager/cluster_events.h"

#include <algorithm>
#include <utility>

namespace shoal::manager {
namespace {

constexpr char kUpdateState[] = "updatestate";

struct EventSubject {
  const char* type;
  std::string id;
  std::string name;
  events::Attributes watched;  // An update reports these values as KEY.old and KEY.new.
  WallTime updated_at = {};
};

EventSubject subject_of(const Service& service) {
  // In the order of UpdateState.
  constexpr const char* kStates[] = {"",
                                     "updating",
                                     "paused",
                                     "completed",
                                     "rollback_started",
                                     "rollback_paused",
                                     "rollback_completed"};
  EventSubject subject{"service", service.id.str(), service.spec.name, {}, service.updated_at};
  const TaskSpec& task = service.spec.task;
  const bool shows_digest = !task.image_digest.empty() && task.image.find('@') == std::string::npos;
  subject.watched["image"] = shows_digest ? task.image + "@" + task.image_digest : task.image;
  if (service.spec.mode == ServiceMode::kReplicated) {
    subject.watched["replicas"] = std::to_string(service.spec.replicas);
  }
  if (service.update.state != UpdateState::kNone) {
    subject.watched[kUpdateState] = kStates[static_cast<size_t>(service.update.state)];
  }
  return subject;
}

EventSubject subject_of(const Node& node) {
  constexpr const char* kAvailabilities[] = {"active", "pause", "drain"};
  constexpr const char* kStates[] = {"unknown", "ready", "down"};
  return {"node",
          node.id.str(),
          node.description.hostname,
          {{"availability", kAvailabilities[static_cast<size_t>(node.spec.availability)]},
           {"role", node.spec.role == Role::kManager ? "manager" : "worker"},
           {"state", kStates[static_cast<size_t>(node.status.state)]}}};
}

std::optional<EventSubject> event_subject(const Object& object) {
  if (const auto* service = std::get_if<Service>(&object)) return subject_of(*service);
  if (const auto* node = std::get_if<Node>(&object)) return subject_of(*node);
  if (const auto* network = std::get_if<Network>(&object)) {
    const std::string& name = network->is_removed() ? network->removed_name : network->spec.name;
    return EventSubject{"network", network->id.str(), name, {}, network->updated_at};
  }
  if (const auto* file = std::get_if<TaskFile>(&object); file != nullptr && !file->superseded) {
    const char* const type = file->kind == FileKind::kSecret ? "secret" : "config";
    return EventSubject{type, file->id.str(), file->name, {}};
  }
  return std::nullopt;
}

events::Attributes differences(const events::Attributes& before, const events::Attributes& after) {
  events::Attributes out;
  for (const auto& [key, value] : after) {
    const auto old = before.find(key);
    const bool had_value = old != before.end();
    if (had_value && old->second == value) continue;
    if (had_value) out[key + ".old"] = old->second;
    out[key + ".new"] = value;
  }
  return out;
}

bool only_routes_differ(Node before, const Node& after) {
  before.version = after.version;
  if (before == after) return false;
  before.description.host_routes = after.description.host_routes;
  before.description.local_ranges = after.description.local_ranges;
  return before == after;
}

}  // namespace

void ClusterEvents::rebuild(const Store& store) {
  known_.clear();
  unannounced_.clear();
  nodes_.clear();
  const auto know = [this](EventSubject subject) {
    known_[std::move(subject.id)] = {std::move(subject.watched), subject.updated_at};
  };
  for (const Service* service : store.services()) know(subject_of(*service));
  for (const Node* node : store.nodes()) {
    know(subject_of(*node));
    nodes_.emplace(node->id, *node);
  }
  for (const Network* network : store.networks()) {
    if (!network->is_removed()) known_[network->id.str()].updated_at = network->updated_at;
  }
  for (const FileKind kind : {FileKind::kSecret, FileKind::kConfig}) {
    for (const TaskFile* file : store.files(kind)) known_.try_emplace(file->id.str());
  }
}

void ClusterEvents::leader_has_committed(uint64_t index) {
  if (!std::exchange(caught_up_, true)) last_old_index_ = std::max(last_old_index_, index);
}

void ClusterEvents::applied(uint64_t index, const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    // For clients, a network is gone when it is retired, and not when its record is erased.
    const auto* network = std::get_if<Network>(&change.object);
    const bool retired = network != nullptr && network->is_removed();
    if (retired && change.removed) continue;
    if (network != nullptr && !change.removed) {
      // Of the stages of an update, only the one that changes the network is an event.
      const auto known = known_.find(network->id.str());
      const bool is_known = known != known_.end();
      if (retired ? !is_known : is_known && known->second.updated_at == network->updated_at) {
        continue;
      }
    }
    const auto* node = std::get_if<Node>(&change.object);
    if (node != nullptr && !note_node(*node, change.removed)) continue;
    note(change.object, change.removed || retired, index > last_old_index_);
  }
  if (unannounced_.empty()) return;
  for (const Change& change : changes) {
    const auto* task = std::get_if<Task>(&change.object);
    if (task != nullptr) begin_update(task->service_id, index > last_old_index_);
  }
}

bool ClusterEvents::note_node(const Node& node, bool removed) {
  auto before = nodes_.extract(node.id);
  if (removed) return true;
  nodes_.emplace(node.id, node);
  return before.empty() || !only_routes_differ(std::move(before.mapped()), node);
}

void ClusterEvents::begin_update(const ServiceId& service, bool is_news) {
  const auto name = unannounced_.extract(service);
  if (name.empty()) return;
  known_[service.str()].watched[kUpdateState] = "updating";
  if (!is_news) return;
  events::emit("service", "update", service.str(),
               {{"name", name.mapped()}, {"updatestate.new", "updating"}}, events::Scope::kSwarm);
}

void ClusterEvents::note(const Object& object, bool removed, bool is_news) {
  std::optional<EventSubject> subject = event_subject(object);
  if (!subject) return;
  const auto [known, created] = known_.try_emplace(subject->id);
  const auto* service = std::get_if<Service>(&object);
  const bool only_status =
      service != nullptr && !created && !removed && known->second.updated_at == service->updated_at;
  if (only_status && service->update.state != UpdateState::kNone) {
    begin_update(service->id, is_news);
  } else if (service != nullptr) {
    unannounced_.erase(service->id);
    if (!removed && service->update.state == UpdateState::kUpdating) {
      unannounced_.emplace(service->id, subject->name);
      subject->watched.erase(kUpdateState);
    }
  }
  events::Attributes attributes;
  if (!created && !removed) attributes = differences(known->second.watched, subject->watched);
  if (removed) {
    known_.erase(known);
  } else {
    known->second = {std::move(subject->watched), subject->updated_at};
  }
  // An update's message changes with each task that the update waits for.
  if (!is_news || (only_status && attributes.empty())) return;
  attributes["name"] = subject->name;
  const char* const action = removed ? "remove" : created ? "create" : "update";
  events::emit(subject->type, action, std::move(subject->id), std::move(attributes),
               events::Scope::kSwarm);
}

}  // namespace shoal::manager
