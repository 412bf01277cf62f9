#include "manager/control/exec_target.h"

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>

#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

// `service ps` shows this much of a task's ID. A mistyped service name could match a shorter
// prefix.
constexpr size_t kMinTaskIdPrefix = 12;

struct ServiceAndSlot {
  const Service* service = nullptr;
  std::optional<std::string_view> slot;
};

Result<ServiceAndSlot> split_exec_target(const Store& store, std::string_view text) {
  // IDs have no dots, so only the shortest candidate can be an ID or its prefix.
  Result<const Service*> service = store.find_service(text);
  if (service) return ServiceAndSlot{*service, std::nullopt};
  for (size_t dot = text.rfind('.'); dot != std::string_view::npos && dot > 0;
       dot = text.rfind('.', dot - 1)) {
    service = store.find_service(text.substr(0, dot));
    if (service) return ServiceAndSlot{*service, text.substr(dot + 1)};
  }
  return service.error();
}

bool is_in_slot(const Store& store, const Task& task, std::string_view slot) {
  const std::string own = task.slot != 0 ? std::to_string(task.slot) : task.node_id.str();
  if (slot == own || slot == own + "." + task.id.str()) return true;
  const Node* const node = task.slot == 0 ? store.node(task.node_id) : nullptr;
  return node != nullptr && slot == node->description.hostname;
}

bool has_running_container(const Task& task) {
  return task.status.state >= TaskState::kStarting && !task.is_over() &&
         !task.status.container.empty();
}

Result<ExecTarget> exec_target_of(const Store& store, const Task& task) {
  const Service* const service = store.service(task.service_id);
  if (service == nullptr) {
    return not_found("the service of task " + task.id.str() + " was removed");
  }
  if (has_running_container(task)) return ExecTarget{service, &task};
  return not_found("task " + task.id.str() + " is not running: list the service's tasks with " +
                   "`shoal service ps " + service->spec.name + "`");
}

}  // namespace

Result<ExecTarget> find_exec_target(const Store& store, std::string_view text,
                                    const std::function<bool(const NodeId&)>& is_reachable) {
  const Result<ServiceAndSlot> named = split_exec_target(store, text);
  if (!named && text.size() >= kMinTaskIdPrefix) {
    if (const auto task = store.find_task(text)) return exec_target_of(store, **task);
  }
  if (!named) return named.error();
  const ServiceAndSlot& target = *named;
  const std::string& name = target.service->spec.name;
  std::vector<const Task*> tasks = store.tasks_of(target.service->id);
  std::erase_if(tasks, [&](const Task* task) {
    return !has_running_container(*task) ||
           (target.slot && !is_in_slot(store, *task, *target.slot));
  });
  const ServiceMode mode = target.service->spec.mode;
  const bool global = mode == ServiceMode::kGlobal || mode == ServiceMode::kGlobalJob;
  const std::string place =
      !target.slot ? "" : (global ? " on node " : " in slot ") + printable(*target.slot);
  if (tasks.empty()) {
    return not_found("service " + name + " has no running task" + place +
                     ": list its tasks with `shoal service ps " + name + "`");
  }
  const auto on_other_node = [&](const Task* task) { return task->node_id != tasks[0]->node_id; };
  if (global && target.slot && std::ranges::any_of(tasks, on_other_node)) {
    return invalid_argument("several nodes have the hostname " + printable(*target.slot) +
                            ": use the node's ID from `shoal node ls`");
  }
  const auto rank = [&](const Task* task) {
    return std::tuple(!is_reachable(task->node_id), task->desired >= TaskState::kShutdown,
                      task->status.state != TaskState::kRunning, task->slot,
                      -task->created_at.nanoseconds);
  };
  return ExecTarget{target.service, *std::ranges::min_element(tasks, {}, rank)};
}

}  // namespace shoal::manager::control
