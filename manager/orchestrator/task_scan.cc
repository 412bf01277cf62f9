#include "manager/orchestrator/task_scan.h"

#include <algorithm>

namespace shoal::manager {
namespace {

// Listing this many tasks takes about as long as the owner needs for one.
constexpr size_t kListedPerVisit = 10;

template <typename Id>
Id take_last(std::vector<Id>& ids) {
  const Id id = ids.back();
  ids.pop_back();
  return id;
}

}  // namespace

TaskScan::TaskScan(const Store& store) {
  for (const Service* service : store.services()) services_.push_back(service->id);
  for (const Node* node : store.nodes()) nodes_.push_back(node->id);
  known_.insert(services_.begin(), services_.end());
}

std::vector<const Task*> TaskScan::next(const Store& store, size_t limit) {
  std::vector<const Task*> out;
  size_t listed = 0;
  for (size_t visits = 0; !done() && visits + listed / kListedPerVisit < limit;) {
    if (!tasks_.empty()) {
      if (const Task* task = store.task(take_last(tasks_))) out.push_back(task);
      ++visits;
    } else if (!services_.empty()) {
      for (const Task* task : store.tasks_of(take_last(services_))) tasks_.push_back(task->id);
      std::ranges::reverse(tasks_);
      listed += tasks_.size();
    } else {
      for (const Task* task : store.tasks_of_node(take_last(nodes_))) {
        if (known_.insert(task->service_id).second) services_.push_back(task->service_id);
        ++listed;
      }
    }
  }
  return out;
}

}  // namespace shoal::manager
