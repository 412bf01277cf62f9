#include "manager/api/image_access.h"

#include <set>

#include "manager/api/replica.h"
#include "model/container/image_name.h"

namespace shoal::manager {

NeededImages needed_images(const Store& store) {
  NeededImages needed;
  for (const Service* service : store.services()) {
    // The store keeps a revision for as long as the service's history has a task of it.
    Service live{.spec = service->spec,
                 .spec_version = service->spec_version,
                 .previous = service->previous,
                 .earlier = service->earlier};
    if (!service->former.empty()) {
      for (const Task* task : store.tasks_of(service->id)) {
        const auto former = service->former.find(task->revision);
        if (!task->is_over() && former != service->former.end()) live.former.insert(*former);
      }
    }
    needed.add(live);
  }
  for (const auto& [project, history] : store.histories()) {
    for (const Release& release : history.releases) {
      for (const auto& [name, service] : release.services) needed.keep(service.code.image, name);
    }
  }
  return needed;
}

Status admit_to_images(const Store& store, const Caller& caller,
                       const std::vector<std::string>& keys) {
  SHOAL_TRY(admit(store, caller, Method::kDispatch));
  if (keys.empty() || admit(store, caller, Method::kCluster)) return ok_status();
  std::set<const TaskSpec*> specs;
  for (const Task* task : store.tasks_of_node(caller.node)) {
    const Service* const service = task->is_over() ? nullptr : store.service(task->service_id);
    if (service != nullptr) specs.insert(service->task_of(task->revision));
  }
  // A move fetches the images before it stops a task.
  for (const auto& [id, move] : store.moves()) {
    if (move.to != caller.node || move.stage >= DataMove::Stage::kClean) continue;
    for (const MovedService& moved : move.services) {
      if (const Service* const service = store.service(moved.id)) specs.insert(&service->spec.task);
    }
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
