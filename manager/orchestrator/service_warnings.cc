#include "manager/orchestrator/service_warnings.h"

#include <algorithm>
#include <string>

#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/network_labels.h"
#include "manager/scheduler/scheduler.h"
#include "manager/store/cluster_version.h"
#include "model/copy_orders.h"
#include "model/data_ties.h"
#include "model/generic_resources.h"
#include "model/health_report.h"
#include "model/network_protections.h"
#include "model/node_conditions.h"
#include "model/project_data.h"
#include "model/rules/rules.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

void warn_of_left_data(const Service& service, const SlotHomes& homes,
                       std::vector<HealthWarning>& out) {
  std::vector<Home> left;
  std::vector<std::string> causes;
  for (const auto& [slot, all] : homes.all()) {
    for (const Home& home : homes.left_behind(slot)) {
      left.push_back(home);
      if (left.size() > kMaxSlotsInWarning) continue;
      causes.push_back(
          format("task {}.{} moved, and its {}", service.spec.name, slot, homes.describe(home)));
    }
  }
  if (left.empty()) return;
  if (left.size() > kMaxSlotsInWarning) {
    causes.push_back(format("and {} more", left.size() - kMaxSlotsInWarning));
  }
  out.push_back({Code::kVolumeLeftBehind, join(causes, "; "), left_data_remedy(homes, left)});
}

// Returns the other nodes that could run the service, beginning with those that its constraints
// allow.
std::vector<const Node*> other_nodes_for(const Store& store, const ServiceSpec& spec,
                                         const NodeId& from) {
  const std::vector<std::string>& constraints = spec.task.placement.constraints;
  std::vector<const Node*> allowed;
  std::vector<const Node*> further;
  TaskSpec task = spec.task;
  for (const Node* node : store.nodes()) {
    if (node->id == from) continue;
    task.placement.constraints = repinned(constraints, *node);
    if (Scheduler::excludes(*node, task)) continue;
    (task.placement.constraints == constraints ? allowed : further).push_back(node);
  }
  allowed.insert(allowed.end(), further.begin(), further.end());
  return allowed;
}

std::string use_copy_on(const Store& store, const SlotHomes& homes, const Home& home,
                        const Node& node) {
  const auto slot = std::ranges::find_if(homes.all(), [&](const auto& each) {
    return std::ranges::count(each.second, home.task, &Home::task) != 0;
  });
  return use_copy_command(homes.service().spec.name, slot == homes.all().end() ? 1 : slot->first,
                          node_argument(store, node));
}

// Offers the copy that a move has left last. With several replicas, an unmarked one is another's.
std::string older_copy_remedy(const Store& store, const SlotHomes& homes, const Home& home,
                              std::span<const Node* const> nodes) {
  const DataCopy* newest = nullptr;
  const Node* holder = nullptr;
  for (const Node* node : nodes) {
    const DataCopy* const copy = store.copy_on(node->id, home.volume);
    if (copy == nullptr || copy->only_mark || (newest != nullptr && copy->since <= newest->since))
      continue;
    if (copy->state == CopyState::kLive && homes.service().spec.replicas > 1) continue;
    newest = copy;
    holder = node;
  }
  if (newest == nullptr) return "";
  return format("; to start from the {} copy on node {}, run {}",
                newest->state == CopyState::kOutdated ? "outdated" : "other",
                store.node_name(holder->id), use_copy_on(store, homes, home, *holder));
}

std::string waiting_slot_remedy(const Store& store, const SlotHomes& homes, const Home& home) {
  const std::string release = homes.release_command({&home, 1});
  const Node* namesake = homes.rejoined(home);
  const Node* node = namesake != nullptr ? namesake : store.node(home.node);
  std::string steps = node == nullptr ? "join the host again" : steps_to_reopen(store, *node);
  // A reinstalled host has the same name, so only the operator can tell that the data is there.
  if (namesake != nullptr && steps.empty()) {
    return "a new node has that hostname; check that it has the data or restore a backup there, "
           "because the slot would otherwise start empty, and then run " +
           release;
  }
  if (steps.empty()) steps = "change the service or the node";
  const bool is_own = node != nullptr && namesake == nullptr;
  const ServiceSpec& spec = homes.service().spec;
  const std::vector<const Node*> others = other_nodes_for(store, spec, home.node);
  // Until all nodes are upgraded, only the label can name a copy.
  const bool can_choose = !others.empty() && !home.volume.empty() &&
                          require_version(store, ClusterVersion::k0_7, "").ok();
  const std::string older = can_choose ? older_copy_remedy(store, homes, home, others) : "";
  if (is_own && node->status.state == NodeState::kReady && homes.is_movable() && !others.empty()) {
    steps = format("run `shoal service move {} {}`, or {}", spec.name,
                   node_argument(store, *others.front()), steps);
  } else if (!can_choose) {
    steps += ", or copy the data and set the label shoal.data-nodes";
  } else if (older.empty()) {
    steps += format(", or copy the data to node {} and run {}", store.node_name(others.front()->id),
                    use_copy_on(store, homes, home, *others.front()));
  }
  steps += older;
  return "to keep its data, " + steps +
         "; as a last resort, let the slot move without its data with " + release;
}

}  // namespace

std::string steps_to_reopen(const Store& store, const Node& node) {
  const bool works = node.status.state == NodeState::kReady && !is_daemon_down(node) &&
                     !is_cut_off(node) && !is_shutting_down(node) && !is_hung(node);
  if (node.spec.availability == Availability::kActive) return works ? "" : "bring the node back";
  return std::string(works ? "" : "bring the node back and ") + "run `shoal node activate " +
         node_argument(store, node) + "`";
}

std::string node_argument(const Store& store, const Node& node) {
  const std::string& name = node.description.hostname;
  const Result<const Node*> found = store.find_node(name, Store::DownNamesakes::kAll);
  const bool plain = as_shell_word(name) == name && !name.starts_with('-') && name != "self";
  return plain && found && *found == &node ? name : node.id.str();
}

std::string left_data_remedy(const SlotHomes& homes, std::span<const Home> left) {
  return "copy the data, or make its node available and move the task back with a constraint; to "
         "accept the move without its data, which deletes no volume, run " +
         homes.release_command(left);
}

HealthWarning waiting_slot_warning(const Store& store, const SlotHomes& homes, const Home& home,
                                   const std::string& reason) {
  if (home.in_doubt) {
    return {Code::kSlotWaiting,
            format("slot waits for node {} ({}), where its last task may still write to the shared "
                   "storage",
                   homes.node_name(home), reason),
            "bring the node back; or, once you are sure that the task has ended, as when the host "
            "is powered off, let the slot move with " +
                homes.release_command({&home, 1})};
  }
  HealthWarning out{Code::kSlotWaiting,
                    "slot waits for node " + homes.node_name(home) + " (" + reason + ")",
                    waiting_slot_remedy(store, homes, home)};
  // The text becomes the task's message, and the command grows with each slot that is released.
  if (out.text().size() > kMaxWarningText) {
    out.remedy = "bring the node back, or let the slot move without its data with " +
                 homes.release_command({&home, 1});
  }
  return out;
}

HealthWarning waiting_drain_warning(const Store& store, const Service& service, const Task& task) {
  const std::string& name = service.spec.name;
  return {Code::kDrainWaiting,
          "task " + name + "." + std::to_string(task.slot) + " keeps running on drained node " +
              store.node_name(task.node_id) + ", because its replacement does not start",
          "see `shoal service ps --no-trunc " + name + "`; to stop the task regardless, run " +
              "`shoal service update --detach --update-order stop-first " + name + "`"};
}

HealthWarning waiting_stop_warning(const Store& store, const Service& service,
                                   const SlotHomes& homes, const Task& task) {
  const std::string node = store.node_name(task.node_id);
  const std::string slot = service.is_global() ? node : std::to_string(task.slot);
  std::string remedy = "repair the disk or containerd of " + node + ", or reboot that host";
  if (!service.is_global() && !homes.waits()) {
    remedy += "; to replace the task elsewhere, without the data on that host, power the host off";
  }
  return {Code::kStopWaiting,
          "node " + node + " cannot stop task " + service.spec.name + "." + slot +
              ", and its replacement must not run beside it",
          remedy};
}

HealthWarning unapplied_log_warning(const Service& service, const std::string& setting) {
  return {Code::kSettingIgnored,
          "service \"" + service.spec.name + "\": its " + setting +
              " is not applied, because an option is invalid or an older shoald stored it",
          "run `docker service update --force " + service.spec.name +
              "`, which replaces the tasks; if the warning stays, correct the log options"};
}

HealthWarning unreserved_warning(const Service& service, const GenericResources& ignored) {
  const std::string& name = service.spec.name;
  const std::string list = join(ignored, ", ", resource_text);
  GenericResources counted;
  for (const GenericResource& one : ignored) {
    if (std::ranges::count(counted, one.kind, &GenericResource::kind) != 0) continue;
    counted.push_back({one.kind, units_of(ignored, one.kind), {}});
  }
  const Status valid = check_requested(ignored);
  const std::string cause =
      "service \"" + name + "\": its generic resources (" + printable(list) + ") are not reserved" +
      (valid ? ", because an older shoald stored them" : ": " + valid.error().message);
  if (!check_requested(counted)) {
    return {Code::kSettingIgnored, cause,
            "deploy the service with a corrected list, or without one"};
  }
  std::string command = "shoal service update ";
  for (const GenericResource& one : counted) {
    command += "--generic-resource-add " + resource_text(one) + " ";
  }
  return {Code::kSettingIgnored, cause,
          "add them to node-generic-resources on a node and run `" + command + name +
              "`, or deploy the service without them"};
}

std::optional<HealthWarning> recovering_task_warning(const Store& store, const Service& service) {
  if (service.spec.replicas != 1 || !is_project_server(service.spec)) return std::nullopt;
  for (const Task* task : store.tasks_of(service.id)) {
    if (task->is_over() || task->status.reason != TaskReason::kRecovering) continue;
    const std::string& name = service.spec.name;
    return HealthWarning{
        Code::kTaskRecovering,
        format("task {}.{} on node {} is unhealthy, and keeps running because it may be "
               "recovering its data",
               name, task->slot, store.node_name(task->node_id)),
        "follow it with `shoal service logs -f " + name + "`"};
  }
  return std::nullopt;
}

std::vector<HealthWarning> service_warnings(const Store& store, const Service& service,
                                            const SlotHomes& homes,
                                            const ContainerSummary& container) {
  std::vector<HealthWarning> out;
  const std::string subject = "service \"" + service.spec.name + "\": ";
  for (const LabelProblem& problem : find_label_problems(service.spec, container.labels)) {
    out.push_back({Code::kServiceLabelIgnored, subject + problem.cause, problem.remedy});
  }
  for (HealthWarning& warning : network_label_warnings(store, service, container)) {
    out.push_back(std::move(warning));
  }
  for (const NetworkUse& use : service.spec.task.networks) {
    const auto missed = find_missed_endpoint_protections(use.driver_options);
    if (missed.empty()) continue;
    out.push_back({Code::kSettingIgnored, subject + missed.front().cause, missed.front().remedy});
    break;
  }
  for (const std::string& setting : container.ignored) {
    out.push_back({Code::kSettingIgnored, (subject + "Shoal does not apply ").append(setting),
                   "remove the setting from the service"});
  }
  warn_of_left_data(service, homes, out);
  return out;
}

}  // namespace shoal::manager
