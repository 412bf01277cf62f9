#include "manager/orchestrator/service_warnings.h"

#include <algorithm>
#include <string>

#include "manager/orchestrator/network_labels.h"
#include "model/generic_resources.h"
#include "model/network_protections.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

void warn_of_left_data(const Service& service, const SlotHomes& homes,
                       std::vector<HealthWarning>& out) {
  std::vector<Home> left;
  std::string cause;
  for (const auto& [slot, all] : homes.all()) {
    for (const Home& home : homes.left_behind(slot)) {
      left.push_back(home);
      if (left.size() > kMaxSlotsInWarning) continue;
      cause += (cause.empty() ? "task " : "; task ") + service.spec.name + "." +
               std::to_string(slot) + " moved, and its " + homes.describe(home);
    }
  }
  if (left.empty()) return;
  if (left.size() > kMaxSlotsInWarning) {
    cause += "; and " + std::to_string(left.size() - kMaxSlotsInWarning) + " more";
  }
  out.push_back({"volume-left-behind", cause,
                 "copy the data, or move the task back with a constraint; to accept the move, "
                 "which deletes no volume, run " +
                     homes.release_command(left)});
}

const Node* node_ignoring_log_settings(const Store& store, const Service& service,
                                       const ContainerSummary& container) {
  if (!has_log_settings(container)) return nullptr;
  for (const Task* task : store.tasks_of(service.id)) {
    const Node* node = task->desired <= TaskState::kRunning ? store.node(task->node_id) : nullptr;
    if (node != nullptr && node->description.state_version < kLogDriversVersion) return node;
  }
  return nullptr;
}

}  // namespace

HealthWarning waiting_slot_warning(const Store& store, const SlotHomes& homes, const Home& home,
                                   const std::string& reason) {
  std::string remedy = "let the slot move without its data with ";
  // A reinstalled host has the same name, so only the operator can tell that the data is there.
  const Node* namesake = homes.rejoined(home);
  if (namesake != nullptr && namesake->status.state == NodeState::kReady &&
      namesake->spec.availability == Availability::kActive) {
    remedy = "a new node has that hostname; if it has the data, start the slot there with ";
  } else if (store.node(home.node) != nullptr) {
    remedy.insert(0, "bring the node back, or ");
  }
  return {"slot-waiting", "slot waits for node " + homes.node_name(home) + " (" + reason + ")",
          remedy + homes.release_command({&home, 1})};
}

HealthWarning waiting_drain_warning(const Store& store, const Service& service, const Task& task) {
  const std::string& name = service.spec.name;
  return {"drain-waiting",
          "task " + name + "." + std::to_string(task.slot) + " keeps running on drained node " +
              store.node_name(task.node_id) + ", because its replacement does not start",
          "see `shoal service ps --no-trunc " + name + "`; to stop the task regardless, run " +
              "`shoal service update --detach --update-order stop-first " + name + "`"};
}

HealthWarning unapplied_log_warning(const Service& service, const std::string& setting) {
  return {"setting-ignored",
          "service \"" + service.spec.name + "\": its " + setting +
              " is not applied, because an option is invalid or an older shoald stored it",
          "run `docker service update --force " + service.spec.name +
              "`, which replaces the tasks; if the warning stays, correct the log options"};
}

HealthWarning unreserved_warning(const Service& service, const GenericResources& ignored) {
  const std::string& name = service.spec.name;
  std::string list;
  GenericResources counted;
  for (const GenericResource& one : ignored) {
    list += (list.empty() ? "" : ", ") + resource_text(one);
    if (std::ranges::count(counted, one.kind, &GenericResource::kind) != 0) continue;
    counted.push_back({one.kind, units_of(ignored, one.kind), {}});
  }
  const Status valid = check_requested(ignored);
  const std::string cause =
      "service \"" + name + "\": its generic resources (" + printable(list) + ") are not reserved" +
      (valid ? ", because an older shoald stored them" : ": " + valid.error().message);
  if (!check_requested(counted)) {
    return {"setting-ignored", cause, "deploy the service with a corrected list, or without one"};
  }
  std::string command = "shoal service update ";
  for (const GenericResource& one : counted) {
    command += "--generic-resource-add " + resource_text(one) + " ";
  }
  return {"setting-ignored", cause,
          "add them to node-generic-resources on a node and run `" + command + name +
              "`, or deploy the service without them"};
}

const Node* node_without_stable_slots(const Store& store) {
  for (const Node* node : store.nodes()) {
    if (node->description.state_version < kStableSlotsVersion) return node;
  }
  return nullptr;
}

std::vector<HealthWarning> service_warnings(const Store& store, const Service& service,
                                            const SlotHomes& homes,
                                            const ContainerSummary& container) {
  std::vector<HealthWarning> out;
  const std::string subject = "service \"" + service.spec.name + "\": ";
  for (const LabelProblem& problem : find_label_problems(service.spec, container.labels)) {
    out.push_back({"service-label-ignored", subject + problem.cause, problem.remedy});
  }
  if (const Node* older = homes.stable() ? node_without_stable_slots(store) : nullptr) {
    out.push_back({"service-label-ignored",
                   subject + "label shoal.stable is not fully enforced, because node " +
                       store.node_name(older->id) + " runs an older shoald",
                   "upgrade or remove that node"});
  }
  for (HealthWarning& warning : network_label_warnings(store, service, container)) {
    out.push_back(std::move(warning));
  }
  for (const NetworkUse& use : service.spec.task.networks) {
    const auto missed = find_missed_endpoint_protections(use.driver_options);
    if (missed.empty()) continue;
    out.push_back({"setting-ignored", subject + missed.front().cause, missed.front().remedy});
    break;
  }
  for (const std::string& setting : container.ignored) {
    out.push_back({"setting-ignored", (subject + "Shoal does not apply ").append(setting),
                   "remove the setting from the service"});
  }
  if (const Node* older = node_ignoring_log_settings(store, service, container)) {
    out.push_back({"setting-ignored",
                   subject + "its log settings are not fully applied, because node " +
                       store.node_name(older->id) + " runs an older shoald",
                   "upgrade that node, and then replace the service's tasks"});
  }
  warn_of_left_data(service, homes, out);
  return out;
}

}  // namespace shoal::manager
