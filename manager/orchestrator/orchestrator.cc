#include "manager/orchestrator/orchestrator.h"

#include <algorithm>
#include <array>
#include <utility>

#include "manager/orchestrator/evictions.h"
#include "manager/orchestrator/forgotten_moves.h"
#include "manager/orchestrator/left_overs.h"
#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/schedule.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/sole_slot.h"
#include "manager/orchestrator/stand_ins.h"
#include "manager/store/file_versions.h"

namespace shoal::manager {
namespace {

// What decides about tasks of a node, beside its labels and description.
bool is_same_ground(const Node& a, const Node& b) {
  return a.status == b.status && a.spec == b.spec && a.description == b.description &&
         a.addresses == b.addresses && a.raft_id == b.raft_id;
}

// Each step of an update may change its message, which decides nothing about a slot.
bool differs_only_in_message(const Service& before, Service after) {
  after.version = before.version;
  after.update.message = before.update.message;
  after.update.summary = before.update.summary;
  after.update.stop_first_reason = before.update.stop_first_reason;
  return after == before;
}

UpdateService rollback_of(const Service& service, const TaskId& failed) {
  UpdateService back;
  back.id = service.id;
  back.spec_version = service.spec_version;
  back.rollback = true;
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
  rules_ = current_rules();
  board_.load();
  recovery_.load();
  stops_.become_leader();
  for (const Node* node : store_.nodes()) {
    absences_.note(*node, WallTime());
    scheduler_.set_node(*node, {node->description.nano_cpus, node->description.memory});
  }
  for (const Service* service : store_.services()) note_service(*service);
  scan_ = TaskScan(store_);
  scan_slice();
}

void Orchestrator::scan_slice() {
  for (const Task* task : scan_.next(store_, kIndexedPerSlice)) {
    services_[task->service_id].slots.note(*task, false);
    if (store_.node(task->node_id) != nullptr) recount(task->id, task->service_id);
    agenda_.wake(task->service_id);
  }
}

void Orchestrator::step_down() {
  leading_ = false;
  scan_ = {};
  scheduler_ = Scheduler();
  loads_.clear();
  pace_.clear();
  absences_.step_down();
  services_.clear();
  global_services_.clear();
  agenda_ = {};
  waiting_.clear();
  finder_.clear();
  board_.clear();
  unfinished_ = false;
  in_flight_ = 0;
  proposed_.clear();
}

std::optional<WallTime> Orchestrator::next_deadline() const {
  return unfinished_ ? WallTime() : agenda_.next_deadline();
}

Orchestrator::Rules Orchestrator::current_rules() const {
  const Cluster* cluster = store_.cluster();
  if (cluster == nullptr) return {};
  return {cluster->settings.task_history, cluster->settings.eviction_hold};
}

void Orchestrator::applied(const std::vector<Change>& changes, WallTime now) {
  stops_.applied(changes, now);
  absences_.applied(changes, now);
  if (!leading_) return;
  board_.applied(changes);
  waiting_.applied(changes);
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      change.removed ? note_removal(service->id) : note_service(*service);
    } else if (const auto* task = std::get_if<Task>(&change.object)) {
      note_task(*task, change.removed, now);
    } else if (const auto* node = std::get_if<Node>(&change.object)) {
      note_node(node->id, change.removed ? nullptr : node, now);
    } else if (const auto* endpoint = std::get_if<Endpoint>(&change.object)) {
      if (change.removed) waiting_.network_changed(endpoint->network_id);
    } else if (const auto* network = std::get_if<Network>(&change.object)) {
      waiting_.network_changed(network->id);
    } else if (const auto* record = std::get_if<SlotRecord>(&change.object)) {
      const Service* owner = store_.service_named(record->service);
      if (owner == nullptr) continue;
      services_[owner->id].slots.touch({record->slot, NodeId()});
      agenda_.wake(owner->id);
    } else if (std::holds_alternative<NodeCopies>(change.object)) {
      note_copies();
    } else if (const auto* file = std::get_if<TaskFile>(&change.object)) {
      if (change.removed || file->superseded) continue;
      for (const Service* user : users_of_other_data(store_, *file)) agenda_.wake(user->id);
    }
  }
  for (const ServiceId& id : recovery_.applied(changes)) {
    touch_all_slots(services_[id], false);
    agenda_.wake(id);
  }
  if (current_rules() == rules_) return;
  rules_ = current_rules();
  for (auto& [id, tracked] : services_) {
    touch_all_slots(tracked, false);
    agenda_.wake(id);
  }
}

void Orchestrator::touch_all_slots(Tracked& tracked, bool with_backlog) {
  tracked.slots.touch_all(with_backlog);
  if (!tracked.service) return;
  for (const SlotRecord* record : store_.slot_records_of(tracked.service->spec.name)) {
    tracked.slots.touch({record->slot, NodeId()});
  }
  if (!tracked.service->is_global()) return;
  for (const Node* node : store_.nodes()) tracked.slots.touch({0, node->id});
}

void Orchestrator::note_service(const Service& service) {
  Tracked& tracked = services_[service.id];
  const auto before = std::exchange(tracked.service, std::make_shared<const Service>(service));
  agenda_.wake(service.id);
  if (before && differs_only_in_message(*before, service)) return;
  finder_.note_service(service);
  if (service.is_global()) global_services_.insert(service.id);
  touch_all_slots(tracked, !before || before->revision != service.revision);
  board_.note_spec(service.id);
}

void Orchestrator::note_removal(const ServiceId& id) {
  Tracked& tracked = services_[id];
  tracked.service.reset();
  touch_all_slots(tracked, true);
  scheduler_.drop_ranking(id);
  global_services_.erase(id);
  waiting_.remove(id);
  finder_.note_removal(id);
  if (survey_ != nullptr) survey_->drop_ticket(id);
  board_.remove(id);
  agenda_.wake(id);
}

void Orchestrator::note_node(const NodeId& id, const Node* after, WallTime now) {
  const Node* before = scheduler_.node(id);
  if (before == nullptr || after == nullptr || !is_same_ground(*before, *after)) {
    for (const Task* task : store_.tasks_of_node(id)) {
      services_[task->service_id].slots.touch(SlotIndex::key_of(*task));
      agenda_.wake(task->service_id);
    }
    for (const ServiceId& service : global_services_) {
      services_.at(service).slots.touch({0, id});
      agenda_.wake(service);
    }
    waiting_.node_changed(before, after);
    board_.note_node();
  }
  if (after == nullptr) {
    absences_.forget(id);
    return scheduler_.remove_node(id);
  }
  absences_.note(*after, now);
  scheduler_.set_node(*after, {after->description.nano_cpus, after->description.memory});
}

void Orchestrator::note_task(const Task& task, bool removed, WallTime now) {
  const TaskState state = task.status.state;
  const bool failed = !removed && (state == TaskState::kFailed || state == TaskState::kRejected);
  // A node that has just returned reports all the tasks that ended with its host.
  if (failed && loads_.node_of(task.id) != nullptr && absences_.reports_by(task.node_id) < now) {
    scheduler_.note_failure(task.node_id, task.service_id, now);
  }
  const bool took_room = loads_.takes_room(task.id);
  recount(task.id, task.service_id);
  const bool only_progress = !removed && task.desired == TaskState::kRunning &&
                             (state == TaskState::kStarting || state == TaskState::kRunning);
  if (!only_progress && (took_room || loads_.takes_room(task.id))) {
    waiting_.room_changed(task.node_id);
  }
  Tracked& tracked = services_[task.service_id];
  tracked.slots.note(task, removed);
  if (removed && tracked.service && has_slot_records(store_, *tracked.service)) {
    tracked.slots.touch(SlotIndex::key_of(task));  // The slot's record outlasts its last task.
  }
  agenda_.wake(task.service_id);
  // A service that was created again may wait for the end of its predecessor's task.
  const auto former = store_.removed_services().find(task.service_id);
  if (former == store_.removed_services().end() || !task.is_over()) return;
  if (const Service* next = store_.service_named(former->second.spec.name)) agenda_.wake(next->id);
}

void Orchestrator::note_copies() {
  waiting_.copies_changed();
  for (const auto& [key, record] : store_.slot_records()) {
    if (!has_outdated_home(store_, record)) continue;
    if (const Service* owner = store_.service_named(record.service)) agenda_.wake(owner->id);
  }
}

void Orchestrator::recount(const TaskId& id, const ServiceId& service) {
  pace_.recount(id);
  const auto known = services_.find(service);
  loads_.recount(store_, id, known == services_.end() ? nullptr : known->second.service);
}

std::vector<Orchestrator::Proposal> Orchestrator::take_proposals(WallTime now) {
  std::vector<Proposal> proposals;
  if (!leading_) return proposals;
  if (!scan_.done()) {
    // A placement needs the load of every node.
    scan_slice();
    unfinished_ = true;
    return proposals;
  }
  if (std::exchange(last_turn_, now) > now + kMaxScheduleLead) {
    for (const auto& [id, tracked] : services_) agenda_.wake(id);  // The clock went back.
  }
  agenda_.wake_due(now);
  absences_.expire(now);
  unfinished_ = false;
  work_ = 0;
  const size_t visited = scheduler_.visited_nodes();
  // answered() makes room for more tasks in flight.
  for (size_t turns = agenda_.ready(); turns > 0 && in_flight_ < kMaxTasksAtOnce; --turns) {
    unfinished_ = unfinished_ || work_ + scheduler_.visited_nodes() - visited >= kWorkPerSlice;
    if (unfinished_) break;
    const ServiceId id = agenda_.take();
    auto operation = plan(id, now);
    if (!operation) continue;
    agenda_.hold(id);
    std::vector<TaskId>& changed = proposed_[id];
    if (const auto* change = std::get_if<ChangeTasks>(&*operation)) {
      for (const PlacedTask& task : change->create) changed.push_back(task.id);
      for (const auto* list : {&change->start, &change->stop, &change->remove, &change->evict}) {
        changed.insert(changed.end(), list->begin(), list->end());
      }
    }
    in_flight_ += changed.size();
    work_ += changed.size();
    proposals.push_back({id, *std::move(operation)});
  }
  return proposals;
}

void Orchestrator::answered(const ServiceId& service, bool accepted, WallTime now) {
  const auto proposal = proposed_.extract(service);
  if (proposal.empty()) return;  // of an earlier term
  finder_.forget_proposed(service);
  // What it did is known by now; what it did not is not counted any more.
  std::set<NodeId> released;
  for (const TaskId& id : proposal.mapped()) {
    const NodeId node = loads_.takes_room(id) ? *loads_.node_of(id) : NodeId();
    recount(id, service);
    if (!node.empty() && (!accepted || loads_.node_of(id) == nullptr)) released.insert(node);
  }
  for (const NodeId& node : released) waiting_.room_released(node, now + kRefusedAgain);
  in_flight_ -= proposal.mapped().size();
  agenda_.release(service);
  if (!accepted) agenda_.wake_at(service, now + kRefusedAgain);
}

Decision::Context Orchestrator::context_of(const Service& service, WallTime now) {
  return {store_, scheduler_, loads_, absences_, stops_, summarize_, service, now};
}

std::unique_ptr<Decision> Orchestrator::decide_for(const Service& service, WallTime now) {
  return decide(context_of(service, now), services_.at(service.id).slots);
}

void Orchestrator::file_slice(const ServiceId& id, Tracked& tracked, WallTime now) {
  if (const Service* service = store_.service(id)) {
    file_stale_slots(context_of(*service, now), tracked.slots, kIndexedPerSlice);
  } else {
    file_left_over_slots(store_, absences_, tracked.slots, now, kIndexedPerSlice);
  }
  tracked.filed += kIndexedPerSlice;
  agenda_.wake(id);
  unfinished_ = true;
}

std::unique_ptr<Decision> Orchestrator::preview(const ServiceId& service, Scope scope,
                                                WallTime now) {
  absences_.expire(now);
  while (!scan_.done()) scan_slice();
  if (scope == Scope::kIncremental) return decide_for(*store_.service(service), now);
  return decide_completely(context_of(*store_.service(service), now));
}

std::optional<Operation> Orchestrator::plan(const ServiceId& id, WallTime now) {
  Tracked& tracked = services_[id];
  SlotIndex& slots = tracked.slots;
  slots.expire(now);
  // Slots that turn stale faster than they are filed must not put off the plan for ever.
  if (slots.stale().size() > kIndexedPerSlice && tracked.filed < 2 * slots.size()) {
    file_slice(id, tracked, now);
    return std::nullopt;
  }
  tracked.filed = 0;
  work_ += kWorkPerPlan + slots.stale().size();
  const Service* service = store_.service(id);
  if (service == nullptr) return plan_removed(id, tracked, now);
  if (const std::optional<WallTime> due = files_due_at(store_, *service)) {
    UpdateService update = file_update_of(*service);
    update.keeps_earlier = service->previous.has_value();
    if (*due <= now) return Operation(std::move(update));
    agenda_.wake_at(id, *due);
  }
  if (slots.may_have_surplus(service->spec.replicas)) {
    work_ += slots.size();
    std::vector<TaskId> surplus =
        find_surplus(*service, store_.tasks_of(id), find_sole_slot(store_, service->spec));
    if (!surplus.empty())
      return Operation(ChangeTasks{.service = id, .remove = std::move(surplus)});
  }
  slots.adapt_window();
  const std::unique_ptr<Decision> decision = decide_for(*service, now);
  work_ += decision->tasks.size();
  if (ReportTasks lost = report_orphans(store_, absences_, agenda_, decision->tasks, now);
      !lost.reports.empty()) {
    return Operation(std::move(lost));
  }
  waiting_.update(*service, *decision, now);
  const ServicePlan& plan = decision->plan;
  if (plan.look_again) agenda_.wake_at(id, *plan.look_again);
  std::optional<ForgottenMove> moved = find_forgotten_move(store_, *service, summarize_, rng_, now);
  if (!knows_copies(*service, *decision, moved.has_value(), now)) return std::nullopt;
  const auto is_current = [this](const NodeId& node) {
    return survey_ == nullptr || survey_->has_answered(node);
  };
  if (moved && std::ranges::all_of(moved->witnesses, is_current)) {
    return Operation(std::move(moved->correction));
  }
  SchedulePlan schedule = plan_schedule(store_, *service, plan, now);
  if (schedule.look_again) agenda_.wake_at(id, *schedule.look_again);
  std::vector<HealthWarning> warnings = std::move(schedule.warnings);
  if (const HealthWarning* waiting = recovery_.of(id)) warnings.push_back(*waiting);
  if (!plan.undrained.empty()) {
    warnings.push_back(waiting_drain_warning(store_, *service, *plan.undrained.front()));
  }
  if (!plan.unstopped.empty()) {
    const Task& task = *plan.unstopped.front();
    warnings.push_back(waiting_stop_warning(store_, *service, decision->homes, task));
  }
  std::optional<Operation> operation = carry_out(*service, *decision, now, warnings);
  if (!operation && schedule.step) operation = *std::move(schedule.step);
  board_.update(*service, decision->homes, summarize_(service->spec.task), std::move(warnings));
  return operation;
}

bool Orchestrator::knows_copies(const Service& service, const Decision& decision, bool has_moved,
                                WallTime now) {
  finder_.forget_proposed(service.id);
  if (has_moved || finder_.must_search(service, decision)) {
    agenda_.wake_at(service.id, now + kCopiesAgain);
    return survey_ == nullptr || survey_->take_ticket(service);
  }
  if (survey_ != nullptr) survey_->drop_ticket(service.id);
  return true;
}

std::optional<Operation> Orchestrator::plan_removed(const ServiceId& id, Tracked& tracked,
                                                    WallTime now) {
  file_left_over_slots(store_, absences_, tracked.slots, now, tracked.slots.size());
  const std::vector<const Task*> tasks = tracked.slots.narrow_view(store_, 1).tasks;
  work_ += tasks.size();
  if (const auto due = tracked.slots.next_deadline()) agenda_.wake_at(id, *due);
  if (tracked.slots.size() == 0) services_.erase(id);
  if (ReportTasks lost = report_orphans(store_, absences_, agenda_, tasks, now);
      !lost.reports.empty()) {
    return Operation(std::move(lost));
  }
  return plan_left_overs(store_, id, tasks, summarize_);
}

std::optional<Operation> Orchestrator::carry_out(const Service& service, Decision& decision,
                                                 WallTime now,
                                                 std::vector<HealthWarning>& warnings) {
  ServicePlan& plan = decision.plan;
  if (!plan.roll_back.empty()) return Operation(rollback_of(service, plan.roll_back));
  // A node that is removed takes its slot along.
  for (const Task* task : decision.tasks) {
    if (service.is_global() && store_.node(task->node_id) == nullptr) {
      plan.forget.push_back(task->id);
    }
  }
  fit_into_one_command(plan);
  MoveTasks moves;
  for (const TaskId& task : plan.cancel_moves) moves.moves.push_back({task, NodeId()});
  if (const Task* task = plan.returning; task != nullptr && moves.moves.empty()) {
    moves.moves.push_back({task->id, task->stands_in_for});
  }
  if (!moves.moves.empty()) return Operation(std::move(moves));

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
  change.slots = records_that_fit(decision.homes.changed_records());
  if (const uint32_t sole = settled_sole_slot(service, decision); sole != 0) {
    mark_sole_slot(store_, service.spec.name, sole, change.slots);
  }
  for (const TaskId& task : change.start) loads_.set_desired(task, TaskState::kRunning);
  for (const TaskId& task : change.stop) loads_.set_desired(task, TaskState::kShutdown);
  for (const TaskId& task : change.remove) loads_.set_desired(task, TaskState::kRemove);
  if (!plan.interim) place(service, decision, now, change, warnings);
  change.evict = take_revocable(service, decision.tasks, decision.around, change.stop);
  const bool nothing = change.create.empty() && change.stop.empty() && change.remove.empty() &&
                       change.forget.empty() && change.start.empty() && change.adopt.empty() &&
                       !change.update && change.slots.empty() && change.evict.empty() &&
                       change.keep.empty();
  if (!nothing) return Operation(std::move(change));
  const Endpoint* unused = decision.homes.unused_endpoint(decision.tasks);
  if (unused == nullptr) return std::nullopt;
  agenda_.wake_at(service.id, now + kRefusedAgain);  // There may be more.
  return Operation(DetachEndpoint{unused->id, unused->node_id});
}

void Orchestrator::place(const Service& service, const Decision& decision, WallTime now,
                         ChangeTasks& change, std::vector<HealthWarning>& warnings) {
  const ServicePlan& plan = decision.plan;
  const std::vector<NewTask>& fresh = plan.create;
  std::set<TaskId> ending(change.stop.begin(), change.stop.end());
  ending.insert(change.remove.begin(), change.remove.end());
  const std::set<TaskId> starting(change.start.begin(), change.start.end());
  std::vector<PlacedTask> tasks;
  for (const Task* task : decision.tasks) {
    if (!is_pending(*task) || !is_wanted(*task) || task->revision != service.revision ||
        ending.contains(task->id)) {
      continue;
    }
    const bool ready = task->desired == TaskState::kReady && !starting.contains(task->id);
    tasks.push_back({task->id, task->slot, task->attempt, task->node_id, {}, {}, ready, {}});
  }
  if (fresh.size() > kMaxTasksAtOnce) agenda_.wake(service.id);
  for (const NewTask& task : std::span(fresh).first(std::min(fresh.size(), kMaxTasksAtOnce))) {
    std::array<uint8_t, 16> random;
    rng_.fill(random);
    const TaskId id = TaskId::from_random(random);
    tasks.push_back({id, task.slot, task.attempt, task.node, {}, {}, task.ready, task.note});
  }
  if (tasks.empty()) return;
  // A pending replica must not take the room that an old task leaves to its successor.
  std::ranges::stable_partition(tasks, &PlacedTask::ready);
  const bool marks = !absences_.empty() && has_stand_ins(service) && !decision.homes.waits() &&
                     !has_lasting_storage(service.spec, summarize_(service.spec.task));
  Placer placer({store_, scheduler_, loads_, services_.at(service.id).service, decision.tasks,
                 decision.homes, finder_, now, marks});
  change.create = placer.place(std::move(tasks));
  for (const size_t limit = tasks_that_fit(change.create); change.create.size() > limit;
       change.create.pop_back()) {
    loads_.remove(change.create.back().id);
    agenda_.wake(service.id);
  }
  if (pace_.admit(plan, absences_.held(), now, change.create)) {
    agenda_.wake_at(service.id, now + (plan.extra_slots.empty() ? kPacedAgain : kExtraTasksAgain));
  }
  warnings.insert(warnings.end(), placer.warnings().begin(), placer.warnings().end());
}

}  // namespace shoal::manager
