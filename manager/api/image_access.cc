#include "manager/api/image_access.h"

#include <set>

#include "manager/api/replica.h"
#include "model/container/image_name.h"
#include "model/needed_images.h"

namespace shoal::manager {

Status admit_to_images(const Store& store, const Caller& caller,
                       const std::vector<std::string>& keys) {
  SHOAL_TRY(admit(store, caller, Method::kDispatch));
  if (keys.empty() || admit(store, caller, Method::kCluster)) return ok_status();
  std::set<const TaskSpec*> specs;
  for (const Task* task : store.tasks_of_node(caller.node)) {
    const Service* const service = task->is_over() ? nullptr : store.service(task->service_id);
    if (service != nullptr) specs.insert(service->task_of(task->revision));
  }
  std::set<std::string> own;
  for (const TaskSpec* spec : specs) {
    if (spec != nullptr) own.insert(image_key(*spec));
  }
  for (const std::string& key : keys) {
    if (own.contains(key)) continue;
    return permission_denied("node " + store.node_name(caller.node) +
                             " has no task with the image " + quoted_for_error(key));
  }
  return ok_status();
}

}  // namespace shoal::manager
