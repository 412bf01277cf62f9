#include "manager/orchestrator/orchestrator.h"

#include <algorithm>
#include <array>
#include <functional>

#include "manager/orchestrator/backlog.h"
#include "manager/orchestrator/evictions.h"
#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/surroundings.h"
#include "manager/store/file_versions.h"
#include "manager/store/stable_addresses.h"
#include "manager/store/swarm_scope.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

// What decides about tasks of a node, beside its labels and description.
bool is_same_ground(const Node& a, const Node& b) {
  return a.status == b.status && a.spec == b.spec && a.description == b.description &&
         a.addresses == b.addresses && a.raft_id == b.raft_id;
}

// A task of a former revision holds the host-mode ports that the service had then. A change of
// these ports also changes TaskSpec::force.
std::shared_ptr<const Service> with_ports_of(const Store& store, const Task& task,
                                             std::shared_ptr<const Service> service) {
  const TaskSpec& own = *service->task_of(task.revision);
  if (own.force == service->spec.task.force && task.status.ports.empty()) return service;
  if (task.revision == service->revision) return service;
  const bool previous = service->previous && service->previous->task == own;
  // An empty report is ambiguous if the task may have more ports than a report can carry.
  const Node* node = store.node(task.node_id);
  const bool has_none = task.status.state == TaskState::kRunning && node != nullptr &&
                        node->description.state_version >= kServiceUpdatesVersion &&
                        store.check_version(kServiceUpdatesVersion).ok() &&
                        service->spec.ports.size() <= kMaxReportedPorts;
  if (!previous && !has_none && task.status.ports.empty()) return service;
  const auto former = std::make_shared<Service>();
  former->id = service->id;
  former->spec.ports = previous ? service->previous->ports : task.status.ports;
  return former;
}

// Returns how many of the first tasks one command can carry.
size_t tasks_that_fit(const std::vector<PlacedTask>& tasks) {
  constexpr size_t kMaxResourceBytes = size_t{256} << 10;
  constexpr size_t kFramingBytes = 16;
  size_t count = 0;
  for (size_t bytes = 0; count < tasks.size() && bytes < kMaxResourceBytes; ++count) {
    for (const GenericResource& unit : tasks[count].generic_resources) {
      bytes += unit.kind.size() + unit.name.size() + kFramingBytes;
    }
  }
  return std::min(count, kMaxTasksAtOnce);
}

// Returns true if the list was too long for one command.
template <typename Item>
bool truncate(std::vector<Item>& list) {
  if (list.size() <= kMaxTasksAtOnce) return false;
  list.resize(kMaxTasksAtOnce);
  return true;
}

// The next plan finds whatever is left out here. A task may rely on the end of another one, so
// nothing starts until all stops fit.
void fit_into_one_command(ServicePlan& plan) {
  const bool stops_left = truncate(plan.stop);
  const bool removals_left = truncate(plan.remove);
  const bool adoptions_left = truncate(plan.adopt);
  truncate(plan.start);
  truncate(plan.forget);
  truncate(plan.cancel_moves);
  if (!stops_left && !removals_left && !adoptions_left) return;
  plan.interim = true;
  plan.start.clear();
  plan.update.reset();
}

UpdateService rollback_of(const Store& store, const Service& service, const TaskId& failed) {
  UpdateService back;
  back.id = service.id;
  back.spec_version = service.spec_version;
  back.rollback = true;
  if (!store.check_version(kServiceUpdatesVersion).ok()) return back;
  back.automatic = true;
  back.ingress_vip = true;
  back.rollback_message =
      "update rolled back due to failure or early termination of task " + failed.str();
  return back;
}

}  // namespace

void Orchestrator::become_leader() {
  step_down();
  leading_ = true;
  unknown_names_.load(store_);
  for (const Node* node : store_.nodes()) note_node(*node, false, WallTime());
  for (const Service* service : store_.services()) note_service(*service);
  for (const Node* node : store_.nodes()) {
    for (const Task* task : store_.tasks_of_node(node->id)) recount(task->id);
  }
}

void Orchestrator::step_down() {
  leading_ = false;
  scheduler_ = Scheduler();
  loads_.clear();
  services_.clear();
  pace_.clear();
  absences_ = {};
  waiting_.clear();
  in_flight_ = 0;
  unfinished_ = false;
  dirty_.clear();
  proposed_.clear();
  later_.clear();
  later_by_service_.clear();
  warnings_.clear();
  unknown_names_ = {};
}

std::vector<HealthWarning> Orchestrator::warnings() const {
  std::vector<HealthWarning> out = unknown_names_.warnings();
  for (const auto& [id, own] : warnings_) out.insert(out.end(), own.begin(), own.end());
  return out;
}

void Orchestrator::look_at_all() {
  for (const auto& [id, service] : services_) dirty_.insert(id);
}

void Orchestrator::look_later(const ServiceId& service, WallTime time) {
  const auto [known, fresh] = later_by_service_.try_emplace(service, time);
  if (!fresh) {
    if (known->second <= time) return;
    later_.erase({known->second, service});
    known->second = time;
  }
  later_.emplace(time, service);
}

std::optional<WallTime> Orchestrator::next_deadline() const {
  if (unfinished_) return WallTime();
  if (later_.empty()) return std::nullopt;
  return later_.begin()->first;
}

void Orchestrator::note_service(const Service& service) {
  services_[service.id] = std::make_shared<const Service>(service);
  scheduler_.set_uses_swarm_scope(service.id, uses_swarm_scope(store_, service));
  dirty_.insert(service.id);
}

void Orchestrator::applied(const std::vector<Change>& changes, WallTime now) {
  if (!leading_) return;
  unknown_names_.applied(store_, changes);
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      if (change.removed) {
        services_.erase(service->id);
        scheduler_.set_uses_swarm_scope(service->id, false);
        dirty_.insert(service->id);
      } else {
        note_service(*service);
      }
    } else if (const auto* task = std::get_if<Task>(&change.object)) {
      note_task(*task, change.removed, now);
    } else if (const auto* node = std::get_if<Node>(&change.object)) {
      note_node(*node, change.removed, now);
    } else if (const auto* record = std::get_if<SlotRecord>(&change.object)) {
      if (const Service* owner = store_.service_named(record->service)) dirty_.insert(owner->id);
    } else if (const auto* file = std::get_if<TaskFile>(&change.object)) {
      if (change.removed || file->superseded) continue;
      for (const Service* user : users_of_other_data(store_, *file)) dirty_.insert(user->id);
    }
  }
}

void Orchestrator::note_node(const Node& node, bool removed, WallTime now) {
  absences_.note(node, now);
  if (removed) {
    absences_.forget(node.id);
    scheduler_.remove_node(node.id);
    return look_at_all();
  }
  const Node* before = scheduler_.node(node.id);
  const bool same = before != nullptr && is_same_ground(*before, node);
  scheduler_.set_node(node, {node.description.nano_cpus, node.description.memory});
  if (same) return;
  look_at_all();
  // Also at services that are gone.
  for (const Task* task : store_.tasks_of_node(node.id)) dirty_.insert(task->service_id);
}

void Orchestrator::note_task(const Task& task, bool removed, WallTime now) {
  const TaskState state = task.status.state;
  const bool failed = !removed && (state == TaskState::kFailed || state == TaskState::kRejected);
  if (failed && loads_.node_of(task.id) != nullptr) {
    scheduler_.note_failure(task.node_id, task.service_id, now);
  }
  recount(task.id);
  dirty_.insert(task.service_id);
}

// Makes the scheduler's counts follow what the store says of a task.
void Orchestrator::recount(const TaskId& id) {
  pace_.recount(id);
  const Task* task = store_.task(id);
  const bool there = task != nullptr && task->status.state != TaskState::kPending &&
                     !task->node_id.empty() && !task->is_over();
  if (!there) return loads_.remove(id);
  const NodeId* counted = loads_.node_of(id);
  if (counted != nullptr && *counted == task->node_id) return loads_.set_desired(id, task->desired);
  loads_.remove(id);
  const auto known = services_.find(task->service_id);
  const TaskSpec* spec =
      known == services_.end() ? nullptr : known->second->task_of(task->revision);
  if (spec == nullptr) {
    // The task of a removed service holds its generic resources until it has exited.
    if (task->generic_resources.empty()) return;
    const auto removed = std::make_shared<const Service>(Service{.id = task->service_id});
    return loads_.add(
        {id, task->node_id, task->slot, removed, {0, 0, task->generic_resources}, task->desired});
  }
  loads_.add({id,
              task->node_id,
              task->slot,
              with_ports_of(store_, *task, known->second),
              {spec->reserved.nano_cpus, spec->reserved.memory, task->generic_resources},
              task->desired});
}

ReportTasks Orchestrator::orphans(const ServiceId& id, std::span<const Task* const> tasks,
                                  WallTime now) {
  ReportTasks out;
  if (absences_.empty()) return out;
  for (const Task* task : tasks) {
    if (task->is_over() || is_pending(*task)) continue;
    const std::optional<WallTime> due = absences_.orphaned_at(task->node_id, now);
    if (!due) continue;
    if (*due > now) {
      look_later(id, *due);
    } else if (out.node.empty() || out.node == task->node_id) {
      out.node = task->node_id;
      out.reports.push_back(
          {task->id,
           {TaskState::kOrphaned, now, {}, "its node has been down for 24 hours", 0, {}}});
      if (out.reports.size() == kMaxTasksAtOnce) break;
    }
  }
  keep_stable_addresses(store_, out);
  return out;
}

ChangeTasks Orchestrator::forget_left_over(const ServiceId& id) const {
  ChangeTasks change;
  change.service = id;
  // A task may have started just before its service was removed.
  const auto removed = store_.removed_services().find(id);
  if (removed != store_.removed_services().end() &&
      store_.service_named(removed->second.spec.name) == nullptr) {
    const SlotHomes homes(store_, removed->second, summarize_);
    change.slots = records_that_fit(homes.changed_records());
  }
  for (const Task* task : store_.tasks_of(id)) {
    const bool gone = task->is_over() || store_.node(task->node_id) == nullptr;
    if (gone && change.forget.size() < kMaxTasksAtOnce) change.forget.push_back(task->id);
  }
  return change;
}

void Orchestrator::remember_homes(const Service& service, const SlotHomes& homes) {
  if (!store_.slot_records_of(service.spec.name).empty()) {
    last_homes_.erase(service.spec.name);
  }
  if (store_.check_version(kSlotRecordsVersion)) return;
  for (const auto& [slot, own] : homes.all()) {
    last_homes_[service.spec.name][slot] = own.front().node;
  }
  if (last_homes_.size() <= services_.size() + kMaxRememberedServices) return;
  std::erase_if(last_homes_, [this](const auto& item) { return !store_.find_service(item.first); });
}

// The more tasks wait, the more rarely they are tried, so that trying takes a bounded share of
// time.
void Orchestrator::retry_pending(const ServiceId& id, size_t tasks, WallTime now) {
  waiting_.insert(id);
  const size_t factor = std::max<size_t>(1, tasks * waiting_.size() / kRetriesPerSecond);
  look_later(id, now + kPendingAgain * static_cast<int64_t>(factor));
}

void Orchestrator::place(const Planning& planning, const ServicePlan& plan, ChangeTasks& change) {
  const auto& [service, planned, homes, around, now] = planning;
  const std::vector<NewTask>& fresh = plan.create;
  std::set<TaskId> ending(change.stop.begin(), change.stop.end());
  ending.insert(change.remove.begin(), change.remove.end());
  const std::set<TaskId> starting(change.start.begin(), change.start.end());
  std::vector<PlacedTask> tasks;
  for (const Task* task : planned) {
    if (!is_pending(*task) || !is_wanted(*task) || task->revision != service.revision ||
        ending.contains(task->id)) {
      continue;
    }
    const bool ready = task->desired == TaskState::kReady && !starting.contains(task->id);
    tasks.push_back({task->id, task->slot, task->attempt, task->node_id, {}, {}, ready, {}});
  }
  if (fresh.size() > kMaxTasksAtOnce) dirty_.insert(service.id);
  for (const NewTask& task : std::span(fresh).first(std::min(fresh.size(), kMaxTasksAtOnce))) {
    std::array<uint8_t, 16> random;
    rng_.fill(random);
    const TaskId id = TaskId::from_random(random);
    tasks.push_back({id, task.slot, task.attempt, task.node, {}, {}, task.ready, task.note});
  }
  if (tasks.empty()) return;
  // A pending replica must not take the room that an old task leaves to its successor.
  std::ranges::stable_partition(tasks, &PlacedTask::ready);
  const auto former = last_homes_.find(service.spec.name);
  Placer placer({store_, scheduler_, loads_, services_.at(service.id), planned, homes,
                 former == last_homes_.end() ? nullptr : &former->second, now});
  change.create = placer.place(std::move(tasks));
  for (const size_t limit = tasks_that_fit(change.create); change.create.size() > limit;
       change.create.pop_back()) {
    loads_.remove(change.create.back().id);
    dirty_.insert(service.id);
  }
  if (pace_.admit(plan, around.held, now, change.create)) {
    look_later(service.id, now + (plan.extra_slots.empty() ? kPacedAgain : kPendingAgain));
  }
  if (placer.leaves_pending()) {
    retry_pending(service.id, planned.size() + around.parked_count, now);
  }
  for (const HealthWarning& warning : placer.warnings()) warnings_[service.id].push_back(warning);
}

std::optional<Operation> Orchestrator::plan(const ServiceId& id, std::vector<const Task*> tasks,
                                            WallTime now) {
  if (ReportTasks lost = orphans(id, tasks, now); !lost.reports.empty()) {
    return Operation(std::move(lost));
  }
  const Service* service = store_.service(id);
  warnings_.erase(id);
  waiting_.erase(id);
  if (service == nullptr) {
    ChangeTasks change = forget_left_over(id);
    if (change.forget.empty() && change.slots.empty()) return std::nullopt;
    return Operation(std::move(change));
  }
  if (const std::optional<WallTime> due = files_due_at(store_, *service)) {
    if (*due <= now) return Operation(file_update_of(*service));
    look_later(id, *due);
  }
  Backlog backlog = split_backlog(*service, std::move(tasks), rng_);
  if (!backlog.surplus.empty()) {
    return Operation(ChangeTasks{.service = id, .remove = std::move(backlog.surplus)});
  }
  const SlotHomes homes(store_, *service, backlog.tasks, summarize_);
  remember_homes(*service, homes);
  Rooms rooms(store_, scheduler_, loads_, *service, homes);
  const ContainerSummary container = summarize_(service->spec.task);
  Surroundings around = surroundings_of(store_, *service, homes, rooms);
  around.reports_by = std::bind_front(&Absences::reports_by, &absences_);
  around.doubted = absences_.doubted(now);
  around.allows_extras = service->spec.mode == ServiceMode::kReplicated && !homes.stable() &&
                         !container.has_writable_mount;
  // When one held node returns, the others are usually heard within two rounds. Until then, their
  // extra tasks would only burden it.
  const WallTime settled = absences_.last_return() + store_.cluster()->heartbeat_period * 2;
  if (around.allows_extras && !around.held.empty() && settled > now) {
    around.allows_extras = false;
    look_later(id, settled);
  }
  around.parked = std::move(backlog.parked);
  around.parked_count = backlog.parked_count;
  ServicePlan plan = plan_tasks(*service, backlog.tasks, around, now);
  auto warnings = service_warnings(store_, *service, homes, container);
  if (const GenericResources ignored = unreserved_(service->spec.docker_form); !ignored.empty()) {
    warnings.push_back(unreserved_warning(*service, ignored));
  }
  if (const std::string setting = unapplied_log_(service->spec); !setting.empty()) {
    warnings.push_back(unapplied_log_warning(*service, setting));
  }
  if (!plan.undrained.empty()) {
    warnings.push_back(waiting_drain_warning(store_, *service, *plan.undrained.front()));
  }
  if (!warnings.empty()) warnings_[id] = std::move(warnings);
  if (plan.look_again) look_later(id, *plan.look_again);
  if (!plan.roll_back.empty()) return Operation(rollback_of(store_, *service, plan.roll_back));
  const std::vector<TaskId>& released = homes.released_tasks();
  plan.forget.insert(plan.forget.end(), released.begin(), released.end());
  // A node that is removed takes its slot along.
  for (const Task* task : backlog.tasks) {
    if (service->is_global() && store_.node(task->node_id) == nullptr) {
      plan.forget.push_back(task->id);
    }
  }
  fit_into_one_command(plan);
  if (plan.cancel_moves.empty()) {
    return carry_out({*service, backlog.tasks, homes, around, now}, std::move(plan));
  }
  MoveTasks cancel;
  for (const TaskId& task : plan.cancel_moves) cancel.moves.push_back({task, NodeId()});
  return Operation(std::move(cancel));
}

std::optional<Operation> Orchestrator::carry_out(const Planning& planning, ServicePlan plan) {
  const auto& [service, tasks, homes, around, now] = planning;
  ChangeTasks change;
  change.service = service.id;
  change.revision = service.revision;
  change.start = std::move(plan.start);
  change.adopt = std::move(plan.adopt);
  change.stop = std::move(plan.stop);
  change.remove = std::move(plan.remove);
  change.forget = std::move(plan.forget);
  change.keep = std::move(plan.keep);
  change.update = std::move(plan.update);
  change.slots = records_that_fit(homes.changed_records());
  for (const TaskId& task : change.start) loads_.set_desired(task, TaskState::kRunning);
  for (const TaskId& task : change.stop) loads_.set_desired(task, TaskState::kShutdown);
  for (const TaskId& task : change.remove) loads_.set_desired(task, TaskState::kRemove);
  if (!plan.interim) place(planning, plan, change);
  change.evict = take_revocable(service, tasks, around, change.stop);
  const bool nothing = change.create.empty() && change.stop.empty() && change.remove.empty() &&
                       change.forget.empty() && change.start.empty() && change.adopt.empty() &&
                       !change.update && change.slots.empty() && change.evict.empty() &&
                       change.keep.empty();
  if (!nothing) return Operation(std::move(change));
  const Endpoint* unused = homes.unused_endpoint(tasks);
  if (unused == nullptr) return std::nullopt;
  look_later(service.id, now + kRefusedAgain);  // There may be more.
  return Operation(DetachEndpoint{unused->id, unused->node_id});
}

std::vector<Orchestrator::Proposal> Orchestrator::take_proposals(WallTime now) {
  std::vector<Proposal> proposals;
  if (!leading_) return proposals;
  while (!later_.empty() && later_.begin()->first <= now) {
    dirty_.insert(later_.begin()->second);
    later_by_service_.erase(later_.begin()->second);
    later_.erase(later_.begin());
  }
  absences_.expire(now);
  // The services take turns, so a large one delays each of the others by at most one plan.
  std::vector<ServiceId> due;
  for (const ServiceId& id : dirty_) {
    if (!proposed_.contains(id)) due.push_back(id);
  }
  std::ranges::rotate(due, std::ranges::upper_bound(due, last_planned_));
  unfinished_ = false;
  const size_t nodes = due.empty() ? 0 : store_.nodes().size();
  size_t work = 0;
  for (const ServiceId& id : due) {
    if (in_flight_ >= kMaxTasksAtOnce) break;  // answered() makes room.
    unfinished_ = work >= kWorkPerSlice;
    if (unfinished_) break;
    std::vector<const Task*> tasks = store_.tasks_of(id);
    work += tasks.size() + nodes + kWorkPerPlan;
    last_planned_ = id;
    dirty_.erase(id);
    auto operation = plan(id, std::move(tasks), now);
    if (!operation) continue;
    std::vector<TaskId>& changed = proposed_[id];
    if (const auto* change = std::get_if<ChangeTasks>(&*operation)) {
      for (const PlacedTask& task : change->create) changed.push_back(task.id);
      for (const auto* list : {&change->start, &change->stop, &change->remove, &change->evict}) {
        changed.insert(changed.end(), list->begin(), list->end());
      }
    }
    in_flight_ += changed.size();
    proposals.push_back({id, *std::move(operation)});
  }
  return proposals;
}

void Orchestrator::answered(const ServiceId& service, bool accepted, WallTime now) {
  const auto found = proposed_.find(service);
  if (found == proposed_.end()) return;  // of an earlier term
  // What it did is known by now; what it did not is not counted any more.
  bool waits = false;
  for (const TaskId& id : found->second) {
    recount(id);
    const Task* task = store_.task(id);  // pending: there was no address for it
    waits = waits || (task != nullptr && is_pending(*task));
  }
  if (waits && !waiting_.contains(service)) retry_pending(service, found->second.size(), now);
  in_flight_ -= found->second.size();
  proposed_.erase(found);
  if (!accepted) look_later(service, now + kRefusedAgain);
}

}  // namespace shoal::manager
