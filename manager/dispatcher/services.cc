// The Dispatcher's part of services: who is told what, and when a task may stop.
#include <algorithm>
#include <array>

#include "base/crypto/crypto.h"
#include "manager/control/copy_choice.h"
#include "manager/control/slot_volumes.h"
#include "manager/dispatcher/dispatcher.h"
#include "manager/store/revocable.h"
#include "model/project_data.h"
#include "model/project_services.h"
#include "model/registry.h"
#include "model/rules/rules.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

// Only a node that has yet to prepare a task receives the task's registry credentials.
bool may_have_to_pull(const Task& task) {
  return is_wanted(task) && task.status.state >= TaskState::kAssigned &&
         task.status.state <= TaskState::kPreparing;
}

// The ID under which a node gets the pinned version. Nodes assume that an ID's data never changes,
// and may need several versions at once. The first version has the file's own ID.
TaskFileId delivery_id(const FileUse& use) {
  if (use.data_version == 1) return use.file;
  const std::string name = use.file.str() + '/' + std::to_string(use.data_version);
  const crypto::Sha256 digest = crypto::sha256(as_bytes(name));
  std::array<uint8_t, 16> random{};
  std::copy_n(digest.begin(), random.size(), random.begin());
  return TaskFileId::from_random(random);
}

}  // namespace

void Dispatcher::reported(StreamId stream, std::vector<TaskReport> reports, WallTime wall) {
  const Session* session = registered_session(stream);
  if (session != nullptr) reports_.take(session->node, std::move(reports), wall);
}

void Dispatcher::services_in_place(StreamId stream, uint64_t round) {
  Session* session = registered_session(stream);
  if (session == nullptr) return;
  gate_.follows(session->node, round);
  if (round >= session->sent_key_round) session->confirmed_key = session->sent_key;
}

uint64_t Dispatcher::confirmed_gossip_key(const NodeId& node) const {
  const auto owner = by_node_.find(node);
  return owner == by_node_.end() ? 0 : sessions_.at(owner->second).confirmed_key;
}

bool Dispatcher::read_logs(const NodeId& node, ReadLogs read) {
  const auto owner = by_node_.find(node);
  if (owner == by_node_.end()) return false;
  Session& session = sessions_.at(owner->second);
  session.reads.push_back(std::move(read));
  if (!session.writing) dirty_.insert(owner->second);
  return true;
}

// What the former leader knew of who follows what is gone: all that was still running and is not
// wanted waits anew.
void Dispatcher::begin_services() {
  views_.begin();
  large_views_.clear();
  std::set<NodeId> awaited;
  for (const Node* node : store_.nodes()) {
    if (node->status.state == NodeState::kReady && !by_node_.contains(node->id)) {
      awaited.insert(node->id);
    }
  }
  gate_.begin(std::move(awaited), store_.applied_index());
  unloaded_.clear();
  for (const Node* node : store_.nodes()) unloaded_.push_back(node->id);
}

// No session gets assignments until the last node is loaded.
void Dispatcher::load_nodes(Instant now) {
  for (size_t work = 0; work < kDispatchSlice && !unloaded_.empty(); ++work) {
    const NodeId node = unloaded_.back();
    unloaded_.pop_back();
    for (const Task* task : store_.tasks_of_node(node)) {
      ++work;
      views_.load(*task);
      const bool running = task->status.state == TaskState::kRunning;
      if (running && is_leaving(store_, *task) && views_.is_shared(*task)) {
        gate_.hold(task->id, now);
      }
    }
    work += load_identities(node);
  }
}

void Dispatcher::renew_services(Instant now) {
  ServiceViews::News news = views_.renew(now, kDispatchSlice);
  const Common changed{.services = std::move(news.services), .backends = std::move(news.backends)};
  if (changed.has_services()) gate_.begin_round(store_.applied_index());
  changed_.add(changed);
  renew_identities(news.policies, now);
  for (const ServiceId& id : changed.services) large_views_.erase(id);
  for (const auto& [id, tasks] : changed.backends) large_views_.erase(id);
  for (const TaskId& id : news.left) {
    const Task* task = store_.task(id);
    if (task != nullptr && !task->is_over()) gate_.hold(id, now);
  }
  for (const auto& [service, task, node] : news.unshared) {
    const std::optional<StreamId> stream = stream_of(node);
    if (!stream) continue;
    sessions_.at(*stream).backends[service].insert(task);
    if (!sessions_.at(*stream).writing) dirty_.insert(*stream);
  }
  for (const auto& ids : {news.tasks, gate_.take_free(now)}) {
    for (const TaskId& id : ids) {
      if (const Task* task = store_.task(id)) tell_node_of(*task);
    }
  }
}

void Dispatcher::tell_node_of(const Task& task) {
  const auto owner = by_node_.find(task.node_id);
  if (owner == by_node_.end()) return;
  Session& session = sessions_.at(owner->second);
  session.tasks.insert(task.id);
  if (!session.writing) dirty_.insert(owner->second);
}

// A whole view replaces the service's backends on the node, so the node's own ones follow it.
std::vector<BackendEdit> Dispatcher::unshared_backends(const Session& session) const {
  BackendIds ids = session.greet ? BackendIds() : session.backends;
  if (session.greet || (session.missed && !session.missed->changed.services.empty())) {
    for (const Task* task : store_.tasks_of_node(session.node)) {
      const bool replaced =
          session.greet || session.missed->changed.services.contains(task->service_id);
      if (replaced && views_.unshared(task->service_id, task->id) != nullptr) {
        ids[task->service_id].insert(task->id);
      }
    }
  }
  std::vector<BackendEdit> out;
  for (const auto& [service, tasks] : ids) {
    const ServiceView* const view = views_.view(service);
    for (const TaskId& task : tasks) {
      if (view == nullptr || view->backends.contains(task)) continue;
      BackendEdit& edit = out.emplace_back(BackendEdit{service, task});
      if (const auto* backend = views_.unshared(service, task)) edit.backend = *backend;
    }
  }
  return out;
}

bool Dispatcher::delays_stop(const Task& task) const {
  const std::optional<StreamId> stream = stream_of(task.node_id);
  if (!stream || gate_.holds(task.id) || views_.leads_to(task)) return true;
  const Session& session = sessions_.at(*stream);
  return session.greet || session.tasks.contains(task.id) ||
         (session.writing && session.writes_tasks);
}

void Dispatcher::follow_recovery(const std::vector<Change>& changes) {
  for (const ServiceId& id : recovery_waits_.applied(changes)) {
    for (const Task* task : store_.tasks_of(id)) {
      if (task->status.state < TaskState::kRunning) tell_node_of(*task);
    }
  }
}

void Dispatcher::resend_credentials(const Service& service) {
  if (service.registry_credentials.empty()) return;
  for (const Task* task : store_.tasks_of(service.id)) {
    if (may_have_to_pull(*task)) tell_node_of(*task);
  }
}

// The labels and the state of an update decide whether a node stops an unhealthy task. An update
// changes its service often, so the tasks that already run are sent again only at its end.
void Dispatcher::resend_health_rules(const Service& service) {
  if (!is_of_project(service.spec.labels) || service.is_job()) return;
  const UpdateState state = service.update.state;
  const bool updates = state == UpdateState::kUpdating || state == UpdateState::kRollingBack;
  for (const Task* task : store_.tasks_of(service.id)) {
    if (updates ? task->status.state < TaskState::kRunning : !task->is_over()) tell_node_of(*task);
  }
}

void Dispatcher::adopt_volumes(const Service& service) {
  if (!control::slots_keep_volumes(store_, service)) return;
  for (const Task* task : store_.tasks_of(service.id)) {
    const bool has_container = !task->is_over() && !task->status.container.empty();
    if (has_container && task->status.anonymous_volumes.empty()) tell_node_of(*task);
  }
}

// What its tasks, those that run or will, are to have.
std::map<TaskFileId, const TaskFile*> Dispatcher::files_of(const NodeId& node) const {
  std::map<TaskFileId, const TaskFile*> out;
  if (store_.file_bytes() == 0) return out;
  for (const Task* task : store_.tasks_of_node(node)) {
    // One that is pending waits for the node to have room.
    const bool needs_them =
        is_wanted(*task) && !task->is_over() && task->status.state != TaskState::kPending;
    if (!needs_them) continue;
    const Service* service = store_.service(task->service_id);
    const TaskSpec* spec = service == nullptr ? nullptr : service->task_of(task->revision);
    if (spec == nullptr) continue;
    for (const FileUse& use : spec->files) {
      const TaskFile* file = store_.file(use.file, use.data_version);
      if (file != nullptr) out.emplace(delivery_id(use), file);
    }
  }
  return out;
}

AssignedTask Dispatcher::assigned(const Task& task) const {
  AssignedTask out;
  out.task = task;
  out.stop = is_leaving(store_, task) && !gate_.holds(task.id) && !views_.leads_to(task);
  if (is_revocable(task)) {
    // A node never takes back a stop, so it hears of this one only when that is final.
    out.task.desired = TaskState::kRunning;
    out.stop = false;
  }
  out.wait = start_gate_.holds(task.id);
  // This also holds back a task that the backup lists as assigned, and that has long been replaced.
  if (task.status.state < TaskState::kRunning && recovery_waits_.of(task.service_id) != nullptr) {
    out.wait = true;
    // The node repeats this message while the task is ready.
    if (task.status.state == TaskState::kAssigned) {
      out.task.status.message = "the slot may still run on another node: see `shoal status`";
    }
  }
  const Service* service = store_.service(task.service_id);
  if (service == nullptr) return out;
  if (const TaskSpec* spec = service->task_of(task.revision)) out.spec = *spec;
  for (FileUse& use : out.spec.files) use.file = delivery_id(use);
  if (may_have_to_pull(task) && !out.spec.image.empty()) {
    out.registry_credentials = credentials_for(*service, out.spec.image);
  }
  out.service_name = service->spec.name;
  // The service's view carries a long policy once for all of its tasks.
  for (const auto& [key, value] : service->spec.labels) {
    if (!is_long_policy_label(key, value)) out.service_labels.emplace(key, value);
  }
  out.host_ports = ports_of(*service, PublishMode::kHost);
  out.of_job = service->is_job();
  control::add_slot_settings(store_, *service, out);
  if (summarize_) out.copy_orders = control::orders_for_task(store_, *service, task, summarize_);
  out.may_recover =
      task.status.state < TaskState::kRunning && summarize_ && may_recover(*service, summarize_);
  out.may_be_unhealthy = may_be_unhealthy(*service, task);
  return out;
}

}  // namespace shoal::manager
