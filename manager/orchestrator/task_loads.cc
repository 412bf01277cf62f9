#include "manager/orchestrator/task_loads.h"

#include <algorithm>
#include <utility>

namespace shoal::manager {
namespace {

// A task of a former revision holds the host-mode ports that the service had then. A change of
// these ports also changes TaskSpec::force.
std::shared_ptr<const Service> with_ports_of(const Task& task,
                                             std::shared_ptr<const Service> service) {
  const TaskSpec& own = *service->task_of(task.revision);
  if (own.force == service->spec.task.force && task.status.ports.empty()) return service;
  if (task.revision == service->revision) return service;
  const bool previous = service->previous && service->previous->task == own;
  // An empty report is ambiguous if the task may have more ports than a report can carry.
  const bool has_none =
      task.status.state == TaskState::kRunning && service->spec.ports.size() <= kMaxReportedPorts;
  if (!previous && !has_none && task.status.ports.empty()) return service;
  const auto former = std::make_shared<Service>();
  former->id = service->id;
  former->spec.ports = previous ? service->previous->ports : task.status.ports;
  return former;
}

}  // namespace

bool needs_room(const Resources& reserved, const std::vector<ServicePort>& ports) {
  return reserved != Resources() ||
         std::ranges::count(ports, PublishMode::kHost, &ServicePort::mode) != 0;
}

void TaskLoads::clear() {
  keys_.clear();
  groups_.clear();
  counts_.clear();
}

const NodeId* TaskLoads::node_of(const TaskId& id) const {
  const auto found = keys_.find(id);
  return found == keys_.end() ? nullptr : &std::get<NodeId>(found->second);
}

bool TaskLoads::is_to_run(const TaskId& id) const {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return false;
  return std::ranges::find(groups_.at(key->second), id, &Load::id)->desired == TaskState::kRunning;
}

bool TaskLoads::takes_room(const TaskId& id) const {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return false;
  const Load& load = *std::ranges::find(groups_.at(key->second), id, &Load::id);
  return needs_room(load.reserved, load.service->spec.ports);
}

size_t TaskLoads::count_on(const NodeId& node) const {
  const auto found = counts_.find(node);
  return found == counts_.end() ? 0 : found->second;
}

void TaskLoads::add(Load load) {
  remove(load.id);
  const Key key(load.node, load.service->id, load.slot);
  keys_.emplace(load.id, key);
  ++counts_[load.node];
  Group& group = groups_[key];
  count(group, false);
  group.push_back(std::move(load));
  count(group, true);
}

template <typename Edit>
void TaskLoads::edit(const TaskId& id, const Edit& change) {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return;
  const auto found = groups_.find(key->second);
  Group& group = found->second;
  count(group, false);
  change(group, std::ranges::find(group, id, &Load::id));
  count(group, true);
  if (group.empty()) groups_.erase(found);
}

void TaskLoads::remove(const TaskId& id) {
  const NodeId* node = node_of(id);
  if (node != nullptr && --counts_[*node] == 0) counts_.erase(*node);
  edit(id, [](Group& group, Group::iterator load) { group.erase(load); });
  keys_.erase(id);
}

void TaskLoads::set_desired(const TaskId& id, TaskState desired) {
  edit(id, [desired](Group& /*group*/, Group::iterator load) { load->desired = desired; });
}

void TaskLoads::set_succeeded(const TaskId& id, bool succeeded) {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return;
  if (std::ranges::find(groups_.at(key->second), id, &Load::id)->succeeded == succeeded) return;
  edit(id, [succeeded](Group& /*group*/, Group::iterator load) { load->succeeded = succeeded; });
}

void TaskLoads::recount(const Store& store, const TaskId& id,
                        const std::shared_ptr<const Service>& service) {
  const Task* task = store.task(id);
  const bool there = task != nullptr && task->status.state != TaskState::kPending &&
                     !task->node_id.empty() && !task->is_over();
  if (!there) return remove(id);
  const NodeId* counted = node_of(id);
  if (counted != nullptr && *counted == task->node_id) return set_desired(id, task->desired);
  remove(id);
  const TaskSpec* spec = service ? service->task_of(task->revision) : nullptr;
  if (spec == nullptr) {
    // The task of a removed service holds its generic resources until it has exited.
    if (task->generic_resources.empty()) return;
    const auto removed = std::make_shared<const Service>(Service{.id = task->service_id});
    return add(
        {id, task->node_id, task->slot, removed, {0, 0, task->generic_resources}, task->desired});
  }
  add({id,
       task->node_id,
       task->slot,
       with_ports_of(*task, service),
       {spec->reserved.nano_cpus, spec->reserved.memory, task->generic_resources},
       task->desired});
}

void TaskLoads::hide(std::span<const TaskId> tasks, bool hidden) {
  for (const TaskId& id : tasks) {
    edit(id, [hidden](Group& /*group*/, Group::iterator load) { load->hidden = hidden; });
  }
}

void TaskLoads::count(const Group& group, bool add) {
  const auto ready = std::ranges::find_if(
      group, [](const Load& load) { return !load.hidden && load.desired == TaskState::kReady; });
  const auto covered = std::ranges::find_if(group, [&](const Load& load) {
    return ready != group.end() && !load.hidden && load.desired != TaskState::kReady &&
           load.service->spec.ports == ready->service->spec.ports;
  });
  for (auto load = group.begin(); load != group.end(); ++load) {
    if (load->hidden || load == covered) continue;
    TaskSpec spec;
    spec.reserved = load->reserved;
    if (load == ready && covered != group.end()) {
      spec.reserved = {std::max(load->reserved.nano_cpus, covered->reserved.nano_cpus),
                       std::max(load->reserved.memory, covered->reserved.memory),
                       claims_of_either(load->reserved.generic, covered->reserved.generic)};
    }
    if (add) {
      scheduler_.add_task(load->node, *load->service, spec);
    } else {
      scheduler_.remove_task(load->node, *load->service, spec);
    }
    if (load->desired > TaskState::kRunning || load->succeeded) {
      scheduler_.count_stopping(load->node, load->service->id, add);
    }
  }
}

}  // namespace shoal::manager
