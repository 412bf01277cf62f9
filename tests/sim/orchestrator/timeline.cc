#include "tests/sim/orchestrator/timeline.h"

#include <algorithm>
#include <array>
#include <utility>

#include "model/settings/service_labels.h"

namespace shoal::manager::service_sim {
namespace {

std::set<uint16_t> host_ports_of(const ServiceSpec& spec) {
  std::set<uint16_t> ports;
  for (const ServicePort& port : spec.ports) {
    if (port.mode == PublishMode::kHost) ports.insert(port.published);
  }
  return ports;
}

std::string describe_status(const UpdateStatus& status) {
  constexpr std::array kStates = {"none",         "updating",        "paused",     "completed",
                                  "rolling back", "rollback paused", "rolled back"};
  return std::string("update status: ") + kStates.at(static_cast<size_t>(status.state)) + " (" +
         status.message + ")";
}

}  // namespace

bool ServiceRecord::updating() const {
  const UpdateState state = service.update.state;
  return state == UpdateState::kUpdating || state == UpdateState::kRollingBack;
}

bool ServiceRecord::paused() const {
  const UpdateState state = service.update.state;
  return state == UpdateState::kPaused || state == UpdateState::kRollbackPaused;
}

bool ServiceRecord::stable() const { return spec().labels.contains(kStableLabel) && !opts_out(); }

bool ServiceRecord::opts_out() const {
  return spec().labels.contains(kStableLabel) && spec().labels.at(kStableLabel) == "false";
}

bool ServiceRecord::waits() const {
  const bool has_volume = spec().mode == ServiceMode::kReplicated && !spec().task.container.empty();
  return stable() || (has_volume && !opts_out());
}

bool ServiceRecord::is_past(const TaskRecord& record) const {
  const Task& task = record.task;
  const bool earlier_run = service.is_job() && task.revision != service.revision && task.is_over();
  return record.forgotten || task.desired == TaskState::kRemove || earlier_run;
}

// In this simulation, a container spec is the name of a local volume.
NodeId ServiceRecord::home_of(const std::string& slot) const {
  const bool tied = stable() || !spec().task.container.empty();
  const auto found = homes.find(slot);
  const bool replicated = spec().mode == ServiceMode::kReplicated;
  return tied && replicated && found != homes.end() ? found->second : NodeId();
}

const UpdateConfig& ServiceRecord::config() const {
  const UpdateState state = service.update.state;
  const bool back = state == UpdateState::kRollingBack || state == UpdateState::kRollbackPaused;
  return back ? spec().rollback : spec().update;
}

std::string ServiceRecord::slot_name(const Store& store, uint32_t slot, const NodeId& node) const {
  return spec().name + "." + (service.is_global() ? store.node_name(node) : std::to_string(slot));
}

const TaskRecords& ServiceRecord::history_of(const std::string& slot) const {
  static const TaskRecords kNoTasks;
  const auto found = slots.find(slot);
  return found == slots.end() ? kNoTasks : found->second;
}

void Timeline::fail(const ServiceRecord& service, std::string rule, std::string detail) const {
  report_.fail(std::move(rule), {now_, service.spec().name, std::move(detail)});
}

const TaskRecord* Timeline::task(const TaskId& id) const {
  const auto found = tasks_.find(id);
  return found == tasks_.end() ? nullptr : &found->second;
}

void Timeline::accepted(const ServiceId& service, const Decision& decision) {
  for (const auto& [id, cause] : decision.causes) tasks_.at(id).cause = cause;
  rolls_back_ = decision.rolls_back;
  const auto found = services_.find(service);
  if (found == services_.end() || found->second.service.spec_version != decision.spec_version) {
    return;
  }
  for (const std::string& slot : decision.opened) found->second.opened.try_emplace(slot, now_);
  for (const std::string& slot : decision.moved) found->second.moved[slot] = now_;
}

void Timeline::change_leader() {
  for (const TaskRecord* record : alive_) {
    const Task& task = record->task;
    const auto owner = services_.find(task.service_id);
    const bool removed = owner == services_.end();
    const bool other = !removed && record->spec.force != owner->second.spec().task.force;
    const bool reported = task.status.state == TaskState::kRunning;
    tasks_.at(task.id).ports_unknown = other && !reported;
    tasks_.at(task.id).uncounted = removed;
  }
}

void Timeline::applied(const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      note_service(*service, change.removed);
    } else if (const auto* task = std::get_if<Task>(&change.object)) {
      note_task(*task, change.removed);
    } else if (const auto* node = std::get_if<Node>(&change.object)) {
      note_node(*node);
    }
  }
  rolls_back_ = false;
  std::erase_if(alive_, [](const TaskRecord* record) { return !record->alive(); });
  for (auto& [id, service] : services_) {
    std::erase_if(service.tasks, [](const TaskRecord* record) { return record->forgotten; });
    const auto is_past = [&owner = service](const TaskRecord* task) {
      return owner.is_past(*task);
    };
    std::erase_if(service.slots,
                  [&](const auto& slot) { return std::ranges::all_of(slot.second, is_past); });
    const auto is_gone = [&slots = service.slots](const auto& item) {
      return !slots.contains(item.first);
    };
    std::erase_if(service.opened, is_gone);
    std::erase_if(service.moved, is_gone);
    if (std::ranges::none_of(service.tasks, &TaskRecord::marked)) service.moved.clear();
  }
}

void Timeline::note_service(const Service& service, bool removed) {
  if (removed) {
    services_.erase(service.id);
    return;
  }
  ServiceRecord& record = services_[service.id];
  if (service.spec_version != record.service.spec_version) {
    record.failed_spec.reset();
    if (rolls_back_) record.failed_spec = record.spec();
    if (rolls_back_) report_.log({now_, service.spec.name, "automatic rollback", true});
    if (service.revision != record.service.revision) ++record.generation;
    record.changed_at = now_;
    record.opened.clear();
  }
  // An update that is resumed does not count the slots that it finished earlier.
  if (service.update.started_at != record.service.update.started_at) record.opened.clear();
  if (service.update != record.service.update) {
    report_.log({now_, service.spec.name, describe_status(service.update)});
  }
  record.service = service;
}

void Timeline::note_task(const Task& task, bool removed) {
  const auto [entry, fresh] = tasks_.try_emplace(task.id);
  TaskRecord& record = entry->second;
  const Task before = std::exchange(record.task, task);
  record.forgotten = removed;
  if (!before.is_over() && task.is_over()) record.exited = is_wanted(task);
  const auto owner = services_.find(task.service_id);
  if (owner == services_.end()) return;
  ServiceRecord& service = owner->second;
  if (fresh) {
    record.slot = service.slot_name(store_, task.slot, task.node_id);
    record.name = record.slot + "#" + std::to_string(tasks_.size());
    service.tasks.push_back(&record);
    service.slots[record.slot].push_back(&record);
  }
  if (!removed) note_progress(service, record, before);
  log_task(service, record, before);
}

void Timeline::note_progress(ServiceRecord& service, TaskRecord& record, const Task& before) {
  const Task& task = record.task;
  const bool unplaced = before.status.state <= TaskState::kPending;
  if (unplaced || (task.revision != before.revision && record.alive())) {
    record.spec = service.spec().task;
    record.host_ports = host_ports_of(service.spec());
    record.generation = service.generation;
    record.adopted = !unplaced;
  }
  if (!record.alive()) return;
  if (unplaced) {
    record.assigned_at = now_;
    // The labels may have changed while the proposal was under way.
    record.relabeled = !satisfies(task.node_id, record.spec.placement);
    alive_.push_back(&record);
  }
  if (record.wanted() && !record.live()) record.released_at = now_;
  if (task.status.state == TaskState::kStarting && before.status.state != TaskState::kStarting) {
    service.homes[record.slot] = task.node_id;
  }
}

void Timeline::log_task(const ServiceRecord& service, const TaskRecord& record,
                        const Task& before) {
  const Task& task = record.task;
  const TaskState state = task.status.state;
  std::string text;
  if (record.forgotten) {
    if (task.is_over()) return;
    text = "is deleted";
  } else if (!is_wanted(task) && task.desired != before.desired) {
    text = task.desired == TaskState::kRemove ? "is to be removed" : "is to stop";
  } else if (state == TaskState::kPending) {
    text = (record.standby() ? "is pending as a standby: " : "is pending: ") + task.status.message;
  } else if (state == TaskState::kAssigned && before.status.state != state) {
    text = "is assigned to " + store_.node_name(task.node_id) + " with " + record.spec.image +
           (record.standby() ? " as a standby" : "");
  } else if (task.desired != before.desired) {
    text = "is to start";
  } else if (task.revision != before.revision) {
    text = "is kept for the new revision";
  } else if (task.move_to != before.move_to) {
    text =
        task.move_to.empty() ? "is not to move" : "is to move to " + store_.node_name(task.move_to);
  } else if (state != before.status.state) {
    text = "is " + std::string(name_of(state));
  } else {
    return;
  }
  report_.log({now_, service.spec().name, record.name + " " + text});
}

void Timeline::note_node(const Node& node) {
  if (std::exchange(labels_[node.id], node.spec.labels) == node.spec.labels) return;
  for (const TaskRecord* record : alive_) {
    if (record->task.node_id == node.id) tasks_.at(record->task.id).relabeled = true;
  }
}

bool Timeline::reachable(const NodeId& node) const {
  return store_.node(node)->status.state == NodeState::kReady;
}

Availability Timeline::availability(const NodeId& node) const {
  return store_.node(node)->spec.availability;
}

// The workload compares only the hostname and the label "zone".
bool Timeline::satisfies(const NodeId& id, const Placement& placement) const {
  const Node& node = *store_.node(id);
  return std::ranges::all_of(placement.constraints, [&](const std::string& text) {
    const size_t sign = text.find_first_of("=!");
    const std::string& value =
        text.starts_with("node.hostname") ? node.description.hostname : node.spec.labels.at("zone");
    return (value == text.substr(sign + 2)) == (text[sign] == '=');
  });
}

bool Timeline::eligible(const NodeId& node, const ServiceRecord& service) const {
  return reachable(node) && availability(node) == Availability::kActive &&
         satisfies(node, service.spec().task.placement);
}

template <typename Counts>
bool Timeline::has_room_among(const NodeId& node, const ServiceRecord& service, bool certainly,
                              const Counts& counts) const {
  const TaskSpec& spec = service.spec().task;
  int64_t memory = spec.reserved.memory;
  uint32_t replicas = 1;
  for (const TaskRecord* other : alive_) {
    if (other->task.node_id != node || !counts(*other) || (other->uncounted && !certainly))
      continue;
    memory += other->spec.reserved.memory;
    if (other->task.service_id == service.service.id) ++replicas;
    for (const ServicePort& port : service.spec().ports) {
      if (other->ports_unknown ? certainly : other->host_ports.contains(port.published))
        return false;
    }
  }
  const uint32_t limit = spec.placement.most_per_node;
  return memory <= store_.node(node)->description.memory && (limit == 0 || replicas <= limit);
}

bool Timeline::has_room(const NodeId& node, const ServiceRecord& service,
                        std::string_view without) const {
  return has_room_among(node, service, false, [&](const TaskRecord& other) {
    return other.live() && other.slot != without;
  });
}

bool Timeline::fits(const NodeId& node, const ServiceRecord& service,
                    std::string_view without) const {
  const ServiceSpec& spec = service.spec();
  const bool limited = !spec.ports.empty() || spec.task.reserved.memory != 0 ||
                       spec.task.placement.most_per_node != 0;
  if (!eligible(node, service) || (limited && contested_.contains(node))) return false;
  return has_room_among(node, service, true,
                        [&](const TaskRecord& other) { return other.slot != without; });
}

bool Timeline::may_follow_another_slot(const ServiceRecord& service, const std::string& slot) {
  const ServiceSpec& spec = service.spec();
  if (spec.replicas != 1 || spec.task.container.empty() || service.opts_out()) return false;
  return service.homes.size() > service.homes.count(slot) ||
         std::ranges::any_of(service.tasks, [&slot](const TaskRecord* other) {
           return other->slot != slot && other->assigned_at != WallTime();
         });
}

bool Timeline::fits_anywhere(const ServiceRecord& service, const TaskRecord& record) const {
  if (service.service.is_global()) return fits(record.task.node_id, service);
  const NodeId home = service.home_of(record.slot);
  // A task waits for its home if only the tasks of its own slot are in the way.
  if (!home.empty() && fits(home, service, record.slot)) return fits(home, service);
  if (home.empty() && may_follow_another_slot(service, record.slot)) return false;
  if (service.waits()) {
    // A task that has not reported its start may be running all the same.
    for (const TaskRecord* other : service.tasks) {
      if (other->slot == record.slot && other->alive()) return fits(other->task.node_id, service);
    }
    if (!home.empty()) return fits(home, service);
  }
  return std::ranges::any_of(store_.nodes(),
                             [&](const Node* each) { return fits(each->id, service); });
}

bool Timeline::outdated(const ServiceRecord& service, const TaskRecord& record) const {
  if (service.service.is_job()) return record.task.revision != service.service.revision;
  const TaskSpec& wanted = service.spec().task;
  if (record.spec == wanted) return false;
  TaskSpec own = record.spec;
  own.placement = wanted.placement;
  const NodeId& node = record.task.node_id;
  if (own != wanted || record.pending()) return true;
  const auto neighbors = std::ranges::count_if(service.tasks, [&](const TaskRecord* other) {
    return other->wanted() && other->task.node_id == node;
  });
  const uint32_t limit = wanted.placement.most_per_node;
  return !satisfies(node, wanted.placement) || (limit != 0 && neighbors > limit);
}

}  // namespace shoal::manager::service_sim
