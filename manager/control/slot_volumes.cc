#include "manager/control/slot_volumes.h"

#include <algorithm>
#include <array>

#include "base/types/format.h"
#include "manager/control/copy_choice.h"
#include "manager/orchestrator/kept_layers.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/sole_slot.h"
#include "manager/store/cluster_version.h"
#include "model/container/project.h"
#include "model/project_data.h"
#include "model/project_services.h"
#include "model/rules/rules.h"
#include "model/slot_volumes.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

// Bounds the templates that the leader expands for the slots that have never run.
constexpr uint32_t kMaxSlotsWithoutHome = 1024;

Result<std::vector<SlotRecord>> declared_records(const Store& store, const ServiceId& id,
                                                 const ServiceSpec& spec, const Command& command,
                                                 const SummarizeContainer& summarize,
                                                 bool repeats_label = false) {
  std::vector<SlotRecord> out;
  if (!spec.labels.contains(kDataNodesLabel)) return out;
  const std::map<uint32_t, NodeId> nodes = parse_service_labels(spec).data_nodes;
  const Service* before = store.service(id);
  const bool is_same = before != nullptr && parse_service_labels(before->spec).data_nodes == nodes;
  const bool knows_marks = require_version(store, ClusterVersion::k0_7, "").ok();
  if (is_same && !(repeats_label && knows_marks)) return out;
  const Service service{.id = id, .spec = spec};
  SlotHistory history(store, service, summarize);
  SeededRng rng(~command.seed);  // The seed itself generates the IDs of the service's VIPs.
  for (const auto& [slot, node] : nodes) {
    if (store.node(node) == nullptr) {
      return invalid_argument("label shoal.data-nodes names the unknown node " + node.str() +
                              ": use an ID from `shoal node ls`, or remove the label");
    }
    std::array<uint8_t, 16> random{};
    rng.fill(random);
    out.push_back(history.declare(slot, node, TaskId::from_random(random), command.proposed_at));
    // The label of a new service comes from a file, which may be older than a move.
    if (before != nullptr && knows_marks) set_chosen(store, spec, command.proposed_at, out.back());
  }
  // The label must not lose its effect because the sole replica has another number.
  const uint32_t sole = spec.replicas <= 1 ? find_sole_slot(store, spec) : 0;
  if (sole == 0 || nodes.contains(sole) || !nodes.contains(1)) return out;
  if (before != nullptr) {
    return invalid_argument(
        format("label shoal.data-nodes names slot 1, but the replica of service {} is in slot {}: "
               "use {}={}",
               spec.name, sole, sole, nodes.at(1).str()));
  }
  out.emplace_back(history.stored(sole)).sole = false;
  return out;
}

// A slot without a home may start on any node, with a volume that an operator has prepared there.
std::vector<uint32_t> slots_needing(const Node& node, const Service& service,
                                    const SlotHomes& homes) {
  if (service.is_global()) return {0};
  const auto is_here = [&](const Home& home) {
    return home.node == node.id ? !home.released : homes.rejoined(home) == &node;
  };
  std::vector<uint32_t> out;
  for (const auto& [slot, own] : homes.all()) {
    // A released stable slot still returns to its node, if it can.
    const bool returns = homes.waits() && own.front().node == node.id &&
                         (slot <= service.spec.replicas || slot == homes.sole_slot());
    if (returns || std::ranges::any_of(own, is_here)) out.push_back(slot);
  }
  if (!homes.all().empty() && homes.all().size() >= service.spec.replicas) return out;
  const uint32_t last = std::clamp(service.spec.replicas, uint32_t{1}, kMaxSlotsWithoutHome);
  for (uint32_t slot = 1; slot <= last; ++slot) {
    if (homes.of(slot).empty()) out.push_back(slot);
  }
  return out;
}

// Returns the names of the slot's anonymous volumes by target. The newest home wins.
Labels recorded_anonymous_volumes(const Store& store, const Service& service, uint32_t slot) {
  Labels names;
  const auto record = store.slot_records().find({service.spec.name, slot});
  if (record == store.slot_records().end()) return names;
  for (const RecordedHome& home : record->second.homes) {
    for (const auto& [key, name] : home.volumes) {
      if (is_anonymous_key(key)) names.emplace(key.substr(kAnonymousKeyPrefix.size()), name);
    }
  }
  return names;
}

// The record lags behind a task that has just run, and lacks one that ended before the upgrade.
std::string last_container_here(const Store& store, const Task& task) {
  const Task* last = nullptr;
  for (const Task* other : store.tasks_of(task.service_id)) {
    if (other->id == task.id || other->slot != task.slot || !may_have_run(*other, false)) continue;
    if (last == nullptr || is_older(*last, *other)) last = other;
  }
  return last != nullptr && last->node_id == task.node_id ? last->status.container : "";
}

bool spec_mounts_volume(const Store& store, const Service& service,
                        const ContainerSummary& container, const std::string& volume) {
  const auto matches = [&](const std::string& name) {
    if (container.expand_volume == nullptr || !name.contains("{{")) return name == volume;
    return std::ranges::any_of(store.tasks_of(service.id), [&](const Task* task) {
      const Node* node = store.node(task->node_id);
      return node != nullptr && container.expand_volume(name, service, task->slot, *node) == volume;
    });
  };
  return std::ranges::any_of(container.local_volumes, matches) ||
         std::ranges::any_of(container.other_volumes, matches);
}

}  // namespace

Status declare_data_nodes(const Store& store, const SummarizeContainer& summarize, Command& command,
                          bool repeats_label) {
  if (auto* create = std::get_if<CreateService>(&command.operation)) {
    create->slots =
        SHOAL_TRY(declared_records(store, create->id, create->spec, command, summarize));
  }
  auto* update = std::get_if<UpdateService>(&command.operation);
  if (update != nullptr && !update->rollback) {
    update->slots = SHOAL_TRY(
        declared_records(store, update->id, update->spec, command, summarize, repeats_label));
  }
  return ok_status();
}

std::map<std::string, std::string> needed_volumes(const Store& store, const Node& node,
                                                  const SummarizeContainer& summarize) {
  std::map<std::string, std::string> out;
  for (const auto& [id, move] : store.moves()) {
    // No record names the new copy before the switch, or the old one while the move may go back.
    if (!move.is_under_way() || (move.to != node.id && move.from != node.id)) continue;
    for (const MovedStorage& storage : move.storage) {
      const std::string& name = move.to == node.id ? storage.target : storage.source;
      if (!name.starts_with('/')) out.emplace(name, move.services.front().name);
    }
  }
  for (const Service* service : store.services()) {
    const ContainerSummary container = summarize(service->spec.task);
    for (const SlotRecord* record : store.slot_records_of(service->spec.name)) {
      for (const RecordedHome& home : record->homes) {
        const bool is_here = home.node == node.id || home.hostname == node.description.hostname;
        for (const auto& [key, name] : home.volumes) {
          if (is_here && is_anonymous_key(key)) out.emplace(name, service->spec.name);
        }
      }
    }
    if (container.local_volumes.empty()) continue;
    const SlotHomes homes(store, *service, summarize);
    for (const uint32_t slot : slots_needing(node, *service, homes)) {
      for (const auto& volume : volumes_on_node(container, *service, slot, node)) {
        out.emplace(volume.second, service->spec.name);
      }
    }
  }
  return out;
}

const Service* service_mounting(const Store& store, const std::string& volume,
                                const SummarizeContainer& summarize) {
  for (const Service* service : store.services()) {
    if (spec_mounts_volume(store, *service, summarize(service->spec.task), volume)) return service;
    for (const auto& former : service->former) {
      const bool runs = std::ranges::any_of(store.tasks_of(service->id), [&](const Task* task) {
        return task->revision == former.first && !task->is_over();
      });
      if (runs && spec_mounts_volume(store, *service, summarize(former.second), volume)) {
        return service;
      }
    }
    // A sole replica's anonymous volume belongs to its slot.
    const uint32_t slot = std::max(find_sole_slot(store, service->spec), 1U);
    for (const auto& entry : recorded_anonymous_volumes(store, *service, slot)) {
      if (entry.second == volume) return service;
    }
  }
  return nullptr;
}

std::vector<const SlotRecord*> project_records(const Store& store, const std::string& project) {
  constexpr size_t kMaxRecords = 1024;
  const std::string prefix = project_name_prefix(project);
  std::vector<const SlotRecord*> out;
  for (auto it = store.slot_records().lower_bound({prefix, 0});
       it != store.slot_records().end() && it->second.service.starts_with(prefix); ++it) {
    if (const Service* service = store.service_named(it->second.service)) {
      const auto stack = service->spec.labels.find(kStackLabel);
      if (stack == service->spec.labels.end() || stack->second != project) continue;
    }
    out.push_back(&it->second);
  }
  std::ranges::stable_sort(out, {}, &SlotRecord::slot);
  out.resize(std::min(out.size(), kMaxRecords));
  return out;
}

std::vector<std::string> inherited_volume_warnings(const Store& store, const Service& service,
                                                   const SummarizeContainer& summarize) {
  std::vector<std::string> out;
  if (!keeps_anonymous_volumes(service.spec)) return out;
  const uint32_t slot = std::max(find_sole_slot(store, service.spec), 1U);
  const auto record = store.slot_records().find({service.spec.name, slot});
  if (record == store.slot_records().end()) return out;
  std::set<std::string> covered = summarize(service.spec.task).sourced_targets;
  for (const RecordedHome& home : record->second.homes) {
    for (const auto& [key, name] : home.volumes) {
      if (home.service == service.id || !is_anonymous_key(key)) continue;
      const std::string target = key.substr(kAnonymousKeyPrefix.size());
      if (!covered.insert(target).second) continue;
      out.push_back(format(
          "service {} keeps the anonymous volume {} at {} on node {}, from an earlier service of "
          "that name: to start empty, create it under another name",
          service.spec.name, printable(name), printable(target), printable(home.hostname)));
    }
  }
  return out;
}

bool slots_keep_volumes(const Store& store, const Service& service) {
  // An older manager would drop the names from the task's status.
  return keeps_anonymous_volumes(service.spec) &&
         require_version(store, ClusterVersion::k0_7, "keeping anonymous volumes").ok();
}

void add_slot_settings(const Store& store, const Service& service, AssignedTask& assigned) {
  const Task& task = assigned.task;
  assigned.keeps_volumes = is_wanted(task) && !task.is_over() && slots_keep_volumes(store, service);
  if (assigned.keeps_volumes && task.status.container.empty()) {
    assigned.slot_volumes = recorded_anonymous_volumes(store, service, task.slot);
    assigned.last_container = last_container_here(store, task);
  }
  assigned.earlier_containers = earlier_containers(store, service, task);
  assigned.hostname = labelled_hostname(service.spec, task.slot);
  const auto record = store.slot_records().find({service.spec.name, task.slot});
  if (record == store.slot_records().end()) return;
  if (assigned.keeps_volumes) assigned.shared_paths = shared_paths_of(record->second, service);
  if (!is_project_server(service.spec)) return;
  if (assigned.hostname.empty()) assigned.hostname = record->second.task_hostname;
  for (const RecordedHome& home : record->second.homes) {
    // Users reset a project by removing both its stack and its directories.
    if (home.node != task.node_id || home.service != service.id) continue;
    if (home.declared || home.released) continue;
    for (const auto& [path, name] : home.volumes) {
      if (is_data_path(path) && !is_scratch_path(path)) assigned.existing_paths.push_back(path);
    }
  }
}

std::map<std::string, NodeId> locate_volumes(const Store& store,
                                             const std::set<std::string>& volumes) {
  std::map<std::string, NodeId> nodes;
  if (volumes.empty()) return nodes;
  std::map<std::string, WallTime> latest;
  for (const auto& [key, record] : store.slot_records()) {
    for (const RecordedHome& home : record.homes) {
      for (const auto& [in_spec, name] : home.volumes) {
        if (home.released || !volumes.contains(name)) continue;
        const auto [known, first] = latest.try_emplace(name, home.since);
        if (!first && home.since <= known->second) continue;
        known->second = home.since;
        nodes.insert_or_assign(name, home.node);
      }
    }
  }
  return nodes;
}

RecordSlots forget_volumes(const Store& store, const NodeId& node,
                           const std::set<std::string>& removed) {
  std::vector<SlotRecord> changed;
  const auto is_removed = [&](const auto& volume) { return removed.contains(volume.second); };
  for (const auto& [key, stored] : store.slot_records()) {
    if (std::ranges::count(stored.homes, node, &RecordedHome::node) == 0) continue;
    SlotRecord record = stored;
    record.homes.clear();
    for (RecordedHome home : stored.homes) {
      // A task that runs has created the volume again since the node sent its report.
      const Task* task = store.task(home.task);
      const bool runs = task != nullptr && is_wanted(*task) && !task->is_over();
      const bool lost = home.node == node && !runs && std::erase_if(home.volumes, is_removed) != 0;
      if (!lost || !home.volumes.empty()) record.homes.push_back(std::move(home));
    }
    if (record == stored) continue;
    std::erase_if(record.counted, [&](const TaskId& id) { return store.task(id) == nullptr; });
    changed.push_back(std::move(record));
  }
  return {records_that_fit(changed)};
}

}  // namespace shoal::manager::control
