#include "manager/orchestrator/orchestrator.h"

#include <algorithm>
#include <array>

#include "manager/orchestrator/service_warnings.h"
#include "manager/scheduler/constraint.h"
#include "manager/store/stable_addresses.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

// What decides about tasks of a node, beside its labels and description.
bool is_same_ground(const Node& a, const Node& b) {
  return a.status == b.status && a.spec == b.spec && a.description == b.description &&
         a.addresses == b.addresses;
}

bool is_pending(const Task& task, const Service& service) {
  return task.status.state == TaskState::kPending && task.desired == TaskState::kRunning &&
         task.revision == service.revision;
}

std::vector<Constraint> constraints_of(const TaskSpec& spec) {
  std::vector<Constraint> out;
  for (const std::string& text : spec.placement.constraints) {
    if (auto constraint = Constraint::parse(text)) out.push_back(*std::move(constraint));
  }
  return out;
}

}  // namespace

void Orchestrator::become_leader() {
  step_down();
  leading_ = true;
  for (const Node* node : store_.nodes()) note_node(*node, false);
  for (const Service* service : store_.services()) note_service(*service);
  for (const Node* node : store_.nodes()) {
    for (const Task* task : store_.tasks_of_node(node->id)) recount(task->id);
  }
}

void Orchestrator::step_down() {
  leading_ = false;
  scheduler_ = Scheduler();
  counted_.clear();
  services_.clear();
  down_.clear();
  dirty_.clear();
  proposed_.clear();
  later_.clear();
  later_by_service_.clear();
  warnings_.clear();
}

std::vector<HealthWarning> Orchestrator::warnings() const {
  std::vector<HealthWarning> out;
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
  if (later_.empty()) return std::nullopt;
  return later_.begin()->first;
}

void Orchestrator::note_service(const Service& service) {
  services_[service.id] = std::make_shared<const Service>(service);
  dirty_.insert(service.id);
}

void Orchestrator::applied(const std::vector<Change>& changes, WallTime now) {
  if (!leading_) return;
  for (const Change& change : changes) {
    if (const auto* service = std::get_if<Service>(&change.object)) {
      if (change.removed) {
        services_.erase(service->id);
        dirty_.insert(service->id);
      } else {
        note_service(*service);
      }
    } else if (const auto* task = std::get_if<Task>(&change.object)) {
      note_task(*task, change.removed, now);
    } else if (const auto* node = std::get_if<Node>(&change.object)) {
      note_node(*node, change.removed);
    }
  }
}

void Orchestrator::note_node(const Node& node, bool removed) {
  if (!removed && node.status.state == NodeState::kDown) {
    down_.try_emplace(node.id);
  } else {
    down_.erase(node.id);
  }
  if (removed) {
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
  if (failed && counted_.contains(task.id)) {
    scheduler_.note_failure(task.node_id, task.service_id, now);
  }
  recount(task.id);
  dirty_.insert(task.service_id);
}

void Orchestrator::count(const TaskId& id, const NodeId& node, const ServiceId& service,
                         uint64_t revision) {
  const auto known = services_.find(service);
  if (known == services_.end() || known->second->task_of(revision) == nullptr) return;
  counted_.insert_or_assign(id, Counted{node, known->second, revision});
}

void Orchestrator::set_stopping(const TaskId& id, bool stopping) {
  const auto known = counted_.find(id);
  if (known == counted_.end() || known->second.stopping == stopping) return;
  known->second.stopping = stopping;
  scheduler_.count_stopping(known->second.node, known->second.service->id, stopping);
}

// Makes the scheduler's counts follow what the store says of a task.
void Orchestrator::recount(const TaskId& id) {
  const Task* task = store_.task(id);
  const bool there = task != nullptr && task->status.state != TaskState::kPending &&
                     !task->node_id.empty() && !task->is_over();
  const bool stopping = there && task->desired != TaskState::kRunning;
  const auto known = counted_.find(id);
  if (known != counted_.end()) {
    const Counted& was = known->second;
    if (there && was.node == task->node_id) return set_stopping(id, stopping);
    set_stopping(id, false);
    scheduler_.remove_task(was.node, *was.service, *was.service->task_of(was.revision));
    counted_.erase(known);
  }
  if (!there) return;
  count(id, task->node_id, task->service_id, task->revision);
  if (const auto now = counted_.find(id); now != counted_.end()) {
    const Service& service = *now->second.service;
    scheduler_.add_task(task->node_id, service, *service.task_of(task->revision));
    set_stopping(id, stopping);
  }
}

Surroundings Orchestrator::surroundings(const Service& service, const SlotHomes& homes) const {
  std::map<uint64_t, std::vector<Constraint>> former;
  for (const auto& [revision, spec] : service.former) former[revision] = constraints_of(spec);
  Surroundings around;
  around.task_history = store_.cluster()->settings.task_history.value_or(kDefaultTaskHistory);
  around.retains = [&homes](const Task& task) { return homes.retains(task); };
  around.keeps = [this, wanted = constraints_of(service.spec.task), former = std::move(former)](
                     const NodeId& id, uint64_t revision) {
    const Node* node = store_.node(id);
    if (node == nullptr || (node->status.state == NodeState::kDown && !is_cut_off(*node)) ||
        node->spec.availability == Availability::kDrain) {
      return false;
    }
    const auto allows = [node](const Constraint& constraint) { return constraint.allows(*node); };
    const auto own = former.find(revision);
    return std::ranges::all_of(wanted, allows) ||
           (own != former.end() && std::ranges::all_of(own->second, allows));
  };
  around.answers = [this](const NodeId& id) {
    const Node* node = store_.node(id);
    return node != nullptr && node->status.state != NodeState::kDown;
  };
  for (const auto& [id, since] : down_) {
    const Node* node = store_.node(id);
    if (node != nullptr && is_cut_off(*node)) around.cut_off.insert(id);
  }
  if (homes.stable()) {
    // An update must not stop a task whose replacement would have to wait for the same node.
    for (const Node* node : store_.nodes()) {
      const bool paused = node->spec.availability == Availability::kPause || is_cut_off(*node);
      if (paused) around.paused.insert(node->id);
    }
  }
  if (!service.is_global()) return around;
  std::set<NodeId> inhabited;
  for (const Task* task : store_.tasks_of(service.id)) {
    if (task->is_over() || task->desired != TaskState::kRunning) continue;
    if (!around.strands(*task)) inhabited.insert(task->node_id);
  }
  for (const Node* node : store_.nodes()) {
    // Whether it has room is looked at when the task is placed there.
    const bool open =
        node->status.state == NodeState::kReady && node->spec.availability == Availability::kActive;
    if ((open || inhabited.contains(node->id)) && around.keeps(node->id, service.revision)) {
      around.eligible.push_back(node->id);
      if (node->spec.availability == Availability::kPause || is_cut_off(*node)) {
        around.paused.insert(node->id);
      }
    }
  }
  return around;
}

ReportTasks Orchestrator::orphans(const ServiceId& id, WallTime now) {
  ReportTasks out;
  if (down_.empty()) return out;
  for (const Task* task : store_.tasks_of(id)) {
    const auto down = down_.find(task->node_id);
    if (down == down_.end() || task->is_over() || task->status.state == TaskState::kPending)
      continue;
    if (!down->second) down->second = now;
    if (const WallTime due = *down->second + kOrphanedAfter; due > now) {
      look_later(id, due);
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
  for (const Task* task : store_.tasks_of(id)) {
    const bool gone = task->is_over() || store_.node(task->node_id) == nullptr;
    if (gone && change.forget.size() < kMaxTasksAtOnce) change.forget.push_back(task->id);
  }
  return change;
}

void Orchestrator::remember_homes(const Service& service, const SlotHomes& homes) {
  for (const auto& [slot, own] : homes.all()) {
    last_homes_[service.spec.name][slot] = own.front().task->node_id;
  }
  if (last_homes_.size() <= services_.size() + kMaxRememberedServices) return;
  std::erase_if(last_homes_, [this](const auto& item) { return !store_.find_service(item.first); });
}

void Orchestrator::place_at_home(const Service& service, const SlotHomes& homes, PlacedTask& task) {
  const auto take = [&](const NodeId& node) {
    if (scheduler_.obstacle_on(node, service, service.spec.task).empty()) task.node = node;
    return !task.node.empty();
  };
  const std::span<const Home> own = homes.of(task.slot);
  for (const Home& home : own) {
    if (home.released && !homes.stable()) continue;
    if (take(home.task->node_id)) return;
    if (homes.stable() && !home.released) {
      const std::string reason =
          scheduler_.obstacle_on(home.task->node_id, service, service.spec.task);
      const HealthWarning warning = waiting_slot_warning(store_, homes, home, reason);
      task.message = warning.text();
      std::vector<HealthWarning>& warnings = warnings_[service.id];
      const auto count = std::ranges::count(warnings, warning.code, &HealthWarning::code);
      if (static_cast<size_t>(count) >= kMaxSlotsInWarning) return;
      const std::string name = service.spec.name + "." + std::to_string(task.slot);
      warnings.push_back({warning.code, "task " + name + ": " + warning.cause, warning.remedy});
      return;
    }
    const Node* same_host = homes.rejoined(home);
    if ((same_host != nullptr && take(same_host->id)) || homes.stable()) return;
  }
  const auto former = last_homes_.find(service.spec.name);
  if (!own.empty() || !homes.has_volumes() || former == last_homes_.end()) return;
  if (const auto node = former->second.find(task.slot); node != former->second.end()) {
    take(node->second);
  }
}

void Orchestrator::place(const Service& service, const SlotHomes& homes,
                         const std::vector<NewTask>& fresh, WallTime now, ChangeTasks& change) {
  std::vector<PlacedTask> wanted;  // without a node yet
  std::map<TaskId, std::string> said;
  const auto holds = [](const std::vector<TaskId>& ids, const TaskId& id) {
    return std::find(ids.begin(), ids.end(), id) != ids.end();
  };
  const auto wait = [&](PlacedTask task, std::string why) {
    look_later(service.id, now + kPendingAgain);
    const auto before = said.find(task.id);
    if (before != said.end() && before->second == why) return;
    task.message = std::move(why);
    change.create.push_back(std::move(task));
  };
  // Tasks that have their own node come first, so that the others do not take their room.
  const auto add = [&](PlacedTask task) {
    task.predecessor = homes.predecessor({task.slot, task.node});
    if (!service.is_global()) {
      place_at_home(service, homes, task);
    } else if (const std::string reason = scheduler_.refuses(task.node, service, service.spec.task);
               !reason.empty()) {
      task.message = "node " + store_.node_name(task.node) + " cannot run the task " + reason;
    }
    if (std::string why = task.message; !why.empty()) return wait(std::move(task), std::move(why));
    if (task.node.empty()) return wanted.push_back(std::move(task));
    scheduler_.add_task(task.node, service, service.spec.task);
    count(task.id, task.node, service.id, service.revision);
    change.create.push_back(std::move(task));
  };
  for (const Task* task : store_.tasks_of(service.id)) {
    // Few are: all of a large service are not looked for among all that go.
    if (!is_pending(*task, service)) continue;
    if (holds(change.remove, task->id) || holds(change.stop, task->id)) continue;
    said.emplace(task->id, task->status.message);
    add({task->id, task->slot, task->attempt, task->node_id, {}});
  }
  for (const NewTask& task : fresh) {
    if (wanted.size() + change.create.size() >= kMaxTasksAtOnce) {
      dirty_.insert(service.id);
      break;
    }
    std::array<uint8_t, 16> random;
    rng_.fill(random);
    add({TaskId::from_random(random), task.slot, task.attempt, task.node, {}});
  }
  if (wanted.empty()) return;
  const Scheduler::Placed places = scheduler_.place(service, service.spec.task, wanted.size(), now);
  for (size_t i = 0; i < wanted.size(); ++i) {
    PlacedTask& task = wanted[i];
    if (i >= places.nodes.size()) {
      wait(std::move(task), places.refusal);
      continue;
    }
    task.node = places.nodes[i];
    count(task.id, task.node, service.id, service.revision);
    change.create.push_back(std::move(task));
  }
}

std::optional<Operation> Orchestrator::plan(const ServiceId& id, WallTime now) {
  if (ReportTasks lost = orphans(id, now); !lost.reports.empty()) return Operation(std::move(lost));
  const Service* service = store_.service(id);
  warnings_.erase(id);
  if (service == nullptr) {
    ChangeTasks change = forget_left_over(id);
    if (change.forget.empty()) return std::nullopt;
    return Operation(std::move(change));
  }
  const std::vector<const Task*> tasks = store_.tasks_of(id);
  const SlotHomes homes(store_, *service, summarize_);
  remember_homes(*service, homes);
  auto warnings = service_warnings(store_, *service, homes, summarize_(service->spec.task).labels);
  if (!warnings.empty()) warnings_[id] = std::move(warnings);
  ServicePlan plan = plan_tasks(*service, tasks, surroundings(*service, homes), now);
  if (plan.look_again) look_later(id, *plan.look_again);
  if (plan.roll_back) {
    UpdateService back;
    back.id = id;
    back.spec_version = service->spec_version;
    back.rollback = true;
    return Operation(std::move(back));
  }
  ChangeTasks change;
  change.service = id;
  change.revision = service->revision;
  change.stop = std::move(plan.stop);
  change.remove = std::move(plan.remove);
  change.forget = std::move(plan.forget);
  const std::vector<TaskId>& released = homes.released_tasks();
  change.forget.insert(change.forget.end(), released.begin(), released.end());
  // A node that is removed takes its slot along.
  for (const Task* task : tasks) {
    if (service->is_global() && store_.node(task->node_id) == nullptr)
      change.forget.push_back(task->id);
  }
  change.update = std::move(plan.update);
  for (const TaskId& task : change.stop) set_stopping(task, true);
  for (const TaskId& task : change.remove) set_stopping(task, true);
  place(*service, homes, plan.create, now, change);
  const bool nothing = change.create.empty() && change.stop.empty() && change.remove.empty() &&
                       change.forget.empty() && !change.update;
  if (!nothing) return Operation(std::move(change));
  const Endpoint* unused = homes.unused_endpoint();
  if (unused == nullptr) return std::nullopt;
  look_later(id, now + kRefusedAgain);  // There may be more.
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
  std::vector<ServiceId> due;
  for (const ServiceId& id : dirty_) {
    if (!proposed_.contains(id)) due.push_back(id);
  }
  for (const ServiceId& id : due) {
    dirty_.erase(id);
    auto operation = plan(id, now);
    if (!operation) continue;
    std::vector<TaskId>& placed = proposed_[id];
    if (const auto* change = std::get_if<ChangeTasks>(&*operation)) {
      for (const PlacedTask& task : change->create) placed.push_back(task.id);
      placed.insert(placed.end(), change->stop.begin(), change->stop.end());
      placed.insert(placed.end(), change->remove.begin(), change->remove.end());
    }
    proposals.push_back({id, *std::move(operation)});
  }
  return proposals;
}

void Orchestrator::answered(const ServiceId& service, bool accepted, WallTime now) {
  const auto found = proposed_.find(service);
  if (found == proposed_.end()) return;  // of an earlier term
  // What it did is known by now; what it did not is not counted any more.
  for (const TaskId& id : found->second) {
    recount(id);
    const Task* task = store_.task(id);  // pending: there was no address for it
    const bool waits = task != nullptr && task->status.state == TaskState::kPending;
    if (waits) look_later(service, now + kPendingAgain);
  }
  proposed_.erase(found);
  if (!accepted) look_later(service, now + kRefusedAgain);
}

}  // namespace shoal::manager
