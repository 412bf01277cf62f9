#include "manager/orchestrator/copy_finder.h"

#include <algorithm>
#include <utility>

#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/decision.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slots.h"
#include "manager/store/release_records.h"
#include "model/copy_orders.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"
#include "model/project_data.h"
#include "model/project_services.h"
#include "model/rules/rules.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

// A warning names this many nodes and volumes.
constexpr size_t kMaxNamedCopies = 3;

bool follows_copies(const Service& service) {
  if (service.is_global() || opts_out_of_data_rules(service.spec)) return false;
  return service.spec.replicas == 1 || is_of_project(service.spec.labels);
}

bool can_report_copies(const Node* node) {
  return node != nullptr && node->status.state != NodeState::kDown;
}

std::string add_constraint_command(const Service& service, const std::string& constraint) {
  return format("`shoal service update --constraint-add {} {}`", as_shell_word(constraint),
                service.spec.name);
}

// A job has no record in which a choice could be stored.
std::string choose_copy_command(const Store& store, const Service& service, uint32_t slot,
                                const Node& node) {
  if (service.is_job()) return add_constraint_command(service, "node.id==" + node.id.str());
  return use_copy_command(service.spec.name, slot, node_argument(store, node));
}

}  // namespace

void CopyFinder::clear() {
  services_.clear();
  mounters_.clear();
}

void CopyFinder::note_service(const Service& service) {
  const auto known = services_.find(service.id);
  Mounter mounter{summarize_(service.spec.task), follows_copies(service)};
  if (known != services_.end()) mounter.proposed = std::move(known->second.proposed);
  note_removal(service.id);
  if (mounter.container.local_volumes.empty()) return;
  for (const std::string& volume : mounter.container.local_volumes) {
    if (!volume.contains("{{")) mounters_[volume].insert(service.id);
  }
  services_.emplace(service.id, std::move(mounter));
}

void CopyFinder::note_removal(const ServiceId& id) {
  const auto known = services_.extract(id);
  if (known.empty()) return;
  for (const std::string& volume : known.mapped().container.local_volumes) {
    mounters_[volume].erase(id);
    if (mounters_[volume].empty()) mounters_.erase(volume);
  }
}

void CopyFinder::forget_proposed(const ServiceId& id) {
  const auto known = services_.find(id);
  if (known != services_.end()) known->second.proposed.clear();
}

bool CopyFinder::searches(const ServiceId& id) const {
  const auto known = services_.find(id);
  return known != services_.end() && known->second.searches;
}

bool CopyFinder::must_search(const Service& service, const Decision& decision) const {
  if (!searches(service.id)) return false;
  const auto is_homeless = [&](uint32_t slot) { return decision.homes.of(slot).empty(); };
  return std::ranges::any_of(decision.plan.create, is_homeless, &NewTask::slot) ||
         std::ranges::any_of(decision.tasks, [&](const Task* task) {
           return is_pending(*task) && is_wanted(*task) && is_homeless(task->slot);
         });
}

// Only the ID and the hostname of a removed node are known.
bool CopyFinder::is_eligible(const Service& service, const NodeId& id,
                             const std::string& hostname) const {
  const Placement& placement = service.spec.task.placement;
  const Node* node = store_.node(id);
  if (node != nullptr && !supports_platform(node->description, placement.platforms)) return false;
  Node removed{.id = id};
  removed.description.hostname = hostname;
  return std::ranges::all_of(placement.constraints, [&](const std::string& text) {
    const Result<Constraint> constraint = Constraint::parse(text);
    if (!constraint) return true;
    if (node != nullptr) return constraint->allows(*node);
    const std::string plain = constraint->str();
    const bool decidable = plain.starts_with("node.id") || plain.starts_with("node.hostname");
    return !decidable || constraint->allows(removed);
  });
}

CopyFinder::Users CopyFinder::users_of(const std::string& volume, const Service& service,
                                       uint32_t slot) const {
  Users out;
  const auto mounters = mounters_.find(volume);
  if (mounters == mounters_.end()) return out;
  const std::string project = project_of_service(service.spec);
  for (const ServiceId& id : mounters->second) {
    const Service& other = *store_.service(id);
    const auto add = [&](uint32_t its_slot, const NodeId& node, const RecordedHome* home) {
      const DataCopy* copy = store_.copy_on(node, volume);
      if (copy != nullptr && copy->state == CopyState::kOutdated) return;
      const bool is_gone = home != nullptr && store_.node(node) == nullptr;
      const std::string name = is_gone ? home->hostname : store_.node_name(node);
      if ((id == service.id && its_slot == slot) || !is_eligible(service, node, name)) return;
      out.all.emplace(node, name);
      if (home != nullptr && !can_report_copies(store_.node(node))) out.silent.emplace(node, name);
      if (!project.empty() && project_of_service(other.spec) == project) {
        out.of_project.emplace(node, name);
      }
    };
    for (const SlotRecord* record : store_.slot_records_of(other.spec.name)) {
      if (record->homes.empty()) continue;
      for (const RecordedHome& left : record->left) {
        if (left.volumes.contains(volume)) out.left.insert(left.node);
      }
      const RecordedHome& home = record->homes.front();
      if (!home.released && home.volumes.contains(volume)) add(record->slot, home.node, &home);
    }
    for (const Task* task : store_.tasks_of(id)) {
      const bool is_placed = is_wanted(*task) && !task->is_over() && !is_pending(*task);
      if (is_placed && task->revision == other.revision) add(task->slot, task->node_id, nullptr);
    }
    for (const auto& [its_slot, node] : services_.at(id).proposed) add(its_slot, node, nullptr);
    if (id == service.id || !services_.at(id).searches) continue;
    out.constraints.insert(other.spec.task.placement.constraints.begin(),
                           other.spec.task.placement.constraints.end());
  }
  return out;
}

void CopyFinder::search_volume(const std::string& volume, const Service& service, uint32_t slot,
                               CopySearch& out, Places& holders) const {
  const ContainerSummary& container = services_.at(service.id).container;
  const auto copy_on = [&](const Node* node) -> const DataCopy* {
    if (node == nullptr) return nullptr;
    if (container.expand_volume == nullptr) return store_.copy_on(node->id, volume);
    return store_.copy_on(node->id, container.expand_volume(volume, service, slot, *node));
  };
  const Users users = users_of(volume, service, slot);
  out.constraints.insert(users.constraints.begin(), users.constraints.end());
  Places with_files = users.silent;
  Places successors;
  for (const auto& [node, report] : store_.node_copies()) {
    const DataCopy* copy = copy_on(store_.node(node));
    if (copy == nullptr || copy->only_mark) continue;
    if (copy->state != CopyState::kOutdated) {
      if (users.left.contains(node) && !users.all.contains(node)) continue;
      if (is_eligible(service, node, "")) with_files.emplace(node, store_.node_name(node));
      continue;
    }
    out.outdated.push_back(node);
    const Node* successor = store_.node(copy->moved_to);
    const DataCopy* there = copy_on(successor);
    const bool is_gone = can_report_copies(successor) && (there == nullptr || there->only_mark);
    if (!is_gone && is_eligible(service, copy->moved_to, "")) {
      successors.emplace(copy->moved_to, store_.node_name(copy->moved_to));
    }
  }
  // 0.6.0 left the old copy of a move without a mark.
  if (users.of_project.size() == 1 && with_files.contains(users.of_project.begin()->first)) {
    with_files = users.of_project;
  }
  const Places& others = users.all.empty() ? successors : users.all;
  if (!with_files.empty() || !others.empty()) out.volumes.insert(volume);
  holders.insert(with_files.begin(), with_files.end());
  out.nodes.insert(others.begin(), others.end());
}

CopySearch CopyFinder::search(const Service& service, uint32_t slot) const {
  CopySearch out;
  Places holders;
  for (const std::string& volume : services_.at(service.id).container.local_volumes) {
    search_volume(volume, service, slot, out, holders);
  }
  out.ambiguous = holders.size() > 1;
  if (!holders.empty()) out.nodes = std::move(holders);
  return out;
}

HealthWarning waiting_copy_warning(const Store& store, const Service& service, uint32_t slot,
                                   const CopySearch& found, const std::string& obstacle) {
  std::vector<std::string> volumes;
  volumes.reserve(found.volumes.size());
  for (const std::string& volume : found.volumes) volumes.push_back(printable(volume));
  const std::string what = format("volume{} {}", volumes.size() > 1 ? "s" : "",
                                  abbreviated_list(volumes, kMaxNamedCopies));
  if (!found.ambiguous) {
    const auto& [id, name] = *found.nodes.begin();
    const Node* node = store.node(id);
    const std::string steps =
        node == nullptr ? "join the host again" : steps_to_reopen(store, *node);
    return {Code::kSlotWaiting,
            format("slot waits for node {} ({}), which has {}", printable(name), obstacle, what),
            format("to use that data, {}; as a last resort, start elsewhere without it with {}",
                   steps.empty() ? std::string("change the service or the node") : steps,
                   add_constraint_command(service, "node.id!=" + id.str()))};
  }
  std::vector<std::string> names;
  std::vector<std::string> commands;
  for (const auto& [id, name] : found.nodes) {
    if (names.size() == kMaxNamedCopies) break;
    names.push_back(printable(name));
    const Node* node = store.node(id);
    if (node != nullptr) commands.push_back(choose_copy_command(store, service, slot, *node));
  }
  if (found.nodes.size() > names.size()) names.emplace_back("another");
  return {Code::kSlotWaiting,
          format("slot waits for node {}, because each has files in {}", join(names, " or "), what),
          commands.empty() ? std::string("join the host with the right copy again")
                           : "compare the copies with `shoal volume ls --all-nodes`, and choose "
                             "one with " +
                                 join(commands, " or ")};
}

}  // namespace shoal::manager
