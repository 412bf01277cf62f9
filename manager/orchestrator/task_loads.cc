#include "manager/orchestrator/task_loads.h"

#include <algorithm>
#include <utility>

namespace shoal::manager {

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
    if (load->desired > TaskState::kRunning) {
      scheduler_.count_stopping(load->node, load->service->id, add);
    }
  }
}

}  // namespace shoal::manager
