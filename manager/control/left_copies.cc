#include "manager/control/left_copies.h"

#include <algorithm>
#include <set>
#include <utility>

#include "manager/orchestrator/slot_history.h"
#include "model/project_data.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

// Returns the storage that the other slots and their tasks need on the node.
std::set<std::string> storage_needed_on(const Store& store, const Node& node, const SlotRecord& own,
                                        const SummarizeContainer& summarize) {
  std::set<std::string> out;
  for (const auto& [key, record] : store.slot_records()) {
    if (record.homes.empty() || record.homes.front().node != node.id) continue;
    if (store.service_named(record.service) == nullptr) continue;
    for (const auto& [in_spec, name] : record.homes.front().volumes) out.insert(name);
  }
  for (const Task* task : store.tasks_of_node(node.id)) {
    const Service* const service = store.service(task->service_id);
    if (service == nullptr || task->is_over() || !is_wanted(*task)) continue;
    if (service->spec.name == own.service && task->slot == own.slot) continue;
    const ContainerSummary container = summarize(service->spec.task);
    for (const auto& [in_spec, name] : volumes_on_node(container, *service, task->slot, node)) {
      out.insert(name);
    }
    out.insert(container.data_paths.begin(), container.data_paths.end());
    out.insert(container.read_only_paths.begin(), container.read_only_paths.end());
  }
  return out;
}

}  // namespace

std::vector<LeftCopy> due_left_copies(const Store& store, const SummarizeContainer& summarize) {
  std::vector<LeftCopy> out;
  for (const auto& [key, record] : store.slot_records()) {
    for (const RecordedHome& home : record.left) {
      const Node* const node = store.node(home.node);
      if (node != nullptr && node->status.state != NodeState::kReady) continue;
      // The move may be bringing the data back to that node.
      const Service* const service = store.service_named(record.service);
      if (service != nullptr && store.move_of(service->id) != nullptr) continue;
      out.push_back({record.service, record.slot, home, {}, {}});
      if (node == nullptr || record.homes.empty() || record.homes.front().node == home.node)
        continue;
      out.back().successor = record.homes.front().node;
      const std::set<std::string> needed = storage_needed_on(store, *node, record, summarize);
      for (const auto& storage : home.volumes) {
        // A mark does not stop a task that binds a directory above the path.
        const auto lies_in_it = [&](const std::string& name) {
          return is_below(name, storage.second);
        };
        if (std::ranges::none_of(needed, lies_in_it)) out.back().names.push_back(storage.second);
      }
    }
  }
  return out;
}

RecordSlots forget_left_copy(const Store& store, const LeftCopy& copy) {
  RecordSlots out;
  const auto found = store.slot_records().find({copy.service, copy.slot});
  if (found == store.slot_records().end()) return out;
  SlotRecord record = found->second;
  if (std::erase(record.left, copy.home) != 0) out.slots.push_back(std::move(record));
  return out;
}

}  // namespace shoal::manager::control
