#include "manager/orchestrator/decision.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "manager/orchestrator/plan_update.h"
#include "manager/orchestrator/port_swaps.h"
#include "manager/orchestrator/surroundings.h"

namespace shoal::manager {
namespace {

// Parses the container of a revision only when a plan asks about it, and only once.
class Revisions {
 public:
  struct Facts {
    bool lasting_storage = true;
    Duration stop_grace_period{};
  };

  explicit Revisions(const Decision::Context& context)
      : service_(context.service), summarize_(context.summarize) {}

  const Facts& of(uint64_t revision) {
    const auto [found, fresh] = known_.try_emplace(revision);
    if (const TaskSpec* spec = fresh ? service_.task_of(revision) : nullptr) {
      const ContainerSummary container = summarize_(*spec);
      found->second = {has_lasting_storage(service_.spec, container), container.stop_grace_period};
    }
    return found->second;
  }

 private:
  const Service& service_;
  const SummarizeContainer& summarize_;
  std::map<uint64_t, Facts> known_;
};

// A node may have started the task without reporting that.
std::optional<WallTime> run_awaited_until(const Decision::Context& context, const Task& task) {
  if (task.desired != TaskState::kRunning || task.is_over() || is_pending(task))
    return std::nullopt;
  const Node* node = context.store.node(task.node_id);
  if (node == nullptr || node->spec.availability == Availability::kDrain) return std::nullopt;
  const Duration hold =
      context.store.cluster()->settings.eviction_hold.value_or(kDefaultEvictionHold);
  const std::optional<WallTime> end = context.absences.end_of_wait(node->id, hold, context.now);
  return end > context.now ? end : std::nullopt;
}

Surroundings leaders_surroundings(const Decision::Context& context, const SlotHomes& homes,
                                  Rooms& rooms) {
  Surroundings around = surroundings_of(context.store, context.service, homes, rooms);
  around.reports_by = std::bind_front(&Absences::reports_by, &context.absences);
  around.doubted_until = [&absences = context.absences, now = context.now](const NodeId& node) {
    return absences.doubted_until(node, now);
  };
  const auto revisions = std::make_shared<Revisions>(context);
  around.lasting_storage = [revisions, wanted = context.service.revision,
                            waits = homes.waits()](const Task& task) {
    return waits || revisions->of(wanted).lasting_storage ||
           revisions->of(task.revision).lasting_storage;
  };
  around.stop_deadline = [revisions, context](const Task& task) -> std::optional<WallTime> {
    if (!StopClocks::has_to_end(&task)) return std::nullopt;
    const Duration wait = revisions->of(task.revision).stop_grace_period + kMaxStopDelay;
    return context.stops.deadline(task, wait, context.now);
  };
  if (context.service.schedule) around.awaited_until = std::bind_front(run_awaited_until, context);
  return around;
}

// The slot stays open once `time` has come.
void park_until(SlotDigest& digest, WallTime time, WallTime now) {
  if (time <= now) return digest.kind.reset();
  digest.until = std::min(time, digest.until.value_or(time));
}

void watch_for_orphan(Absences& absences, const Task& task, WallTime now, SlotDigest& digest) {
  if (task.is_over() || is_pending(task)) return;
  if (const auto due = absences.orphaned_at(task.node_id, now)) park_until(digest, *due, now);
}

// Returns true if a task on a held node is the only one that its slot is to run.
bool lacks_extra_task(std::span<const Task* const> tasks, const std::set<NodeId>& held) {
  std::map<uint32_t, bool> only_held;
  for (const Task* task : tasks) {
    if (task->is_over() || !is_wanted(*task)) continue;
    const auto [slot, first] = only_held.try_emplace(task->slot);
    slot->second = first && held.contains(task->node_id);
  }
  return std::ranges::any_of(only_held, [](const auto& slot) { return slot.second; });
}

// Digests the slots of one service. It adds what the orchestrator does beside plan_tasks().
class Digester {
 public:
  explicit Digester(const Decision::Context& context)
      : context_(context),
        tracks_slots_(tracks_slots(context.store, context.service,
                                   context.summarize(context.service.spec.task))),
        homes_(homes_of({}, {})),
        rooms_(context.store, context.scheduler, context.loads, context.service, homes_,
               context.now),
        around_(leaders_surroundings(context, homes_, rooms_)) {
    // A digest must not depend on other slots. The plan asks these questions of the slots it sees.
    around_.room = [](const Task&, const Task*) { return Room{Room::Kind::kNone, {}}; };
    around_.lacks_node = [](const Task&) { return false; };
  }

  SlotDigest digest(const SlotKey& key, std::span<const Task* const> tasks) {
    const Store& store = context_.store;
    const Service& service = context_.service;
    find_eligible_nodes(store, service, tasks, {&key.second, service.is_global() ? 1U : 0U},
                        around_);
    const bool has_homes = tracks_slots_ || std::ranges::any_of(tasks, reports_storage);
    SlotDigest out = has_homes ? digest_with_homes(key.first, tasks)
                               : digest_slot(service, tasks, around_, context_.now);
    const bool begun = out.kind && out.kind->begun;
    for (const Task* task : tasks) {
      context_.loads.set_succeeded(task->id, begun && task->desired == TaskState::kRunning);
      watch_for_orphan(context_.absences, *task, context_.now, out);
      const bool keeps_address = task->is_over() && !store.endpoints_of_task(task->id).empty();
      if (keeps_address || (service.is_global() && store.node(task->node_id) == nullptr)) {
        out.kind.reset();
      }
      if (const std::optional<WallTime> doubt = around_.doubted_until(task->node_id)) {
        park_until(out, *doubt, context_.now);
        out.kind.reset();
      }
    }
    return out;
  }

 private:
  SlotHomes homes_of(const std::vector<uint32_t>& slots, std::span<const Task* const> tasks) const {
    return {
        context_.store, context_.service, {tasks.begin(), tasks.end()}, &slots, context_.summarize};
  }

  SlotDigest digest_with_homes(uint32_t slot, std::span<const Task* const> tasks) const {
    const SlotHomes homes = homes_of({slot}, tasks);
    Surroundings around = around_;
    consult_homes(homes, around);
    SlotDigest out = digest_slot(context_.service, tasks, around, context_.now);
    // Such a task waits for a node of its own, so no other pending task can stand for it.
    const bool waits_for_home =
        (!homes.all().empty() || homes.has_one_writer()) &&
        std::ranges::any_of(tasks, [](const Task* task) { return is_pending(*task); });
    // Every plan must know the sole slot. Slot 1 is the first of its kind, and so is never left
    // out.
    if (waits_for_home || !homes.is_settled() || homes.sole_slot() > 1) out.kind.reset();
    return out;
  }

  const Decision::Context& context_;
  const bool tracks_slots_;
  const SlotHomes homes_;  // of no slot
  Rooms rooms_;
  Surroundings around_;
};

bool outlasts_its_tasks(const Store& store, const Service& service, const SlotKey& key) {
  if (service.spec.mode != ServiceMode::kReplicated) return store.node(key.second) != nullptr;
  return store.slot_records().contains({service.spec.name, key.first});
}

// Returns the view for a second plan, after the narrow one was void.
SlotView second_view(const Decision::Context& context, const SlotIndex& index,
                     const ServicePlan& first) {
  const Service& service = context.service;
  if (!first.adopt.empty()) return index.wide_view(context.store);
  // A small service is scaled down by one plan of all slots, which takes its other steps too.
  if (!service.is_global() &&
      index.size() > std::max<size_t>(service.spec.replicas, kSlotsPerPlan)) {
    SlotView surplus = index.surplus_view(context.store, service.spec.replicas);
    if (!surplus.tasks.empty()) return surplus;
  }
  return index.extended_view(context.store, config_of(service).parallelism);
}

}  // namespace

void file_stale_slots(const Decision::Context& context, SlotIndex& index, size_t limit) {
  std::optional<Digester> digester;
  for (; limit > 0 && !index.stale().empty(); --limit) {
    const SlotKey key = *index.stale().begin();
    const std::vector<const Task*> tasks = index.tasks_of(context.store, key);
    if (std::optional<SlotKind> kind = backlog_kind(context.store, context.service, tasks)) {
      index.file(key, {std::move(kind), {}, backlog_standing(context.service, key.first)});
    } else if (tasks.empty() && !outlasts_its_tasks(context.store, context.service, key)) {
      index.file(key, {SlotKind(), {}});
    } else {
      if (!digester) digester.emplace(context);
      index.file(key, digester->digest(key, tasks));
    }
  }
}

Decision::Decision(const Context& context, SlotView view)
    : tasks(std::move(view.tasks)),
      // Any other plan may add a slot, which must find its record.
      homes(context.store, context.service, tasks, view.parked.narrow ? &view.numbers : nullptr,
            context.summarize),
      rooms(context.store, context.scheduler, context.loads, context.service, homes, context.now),
      around(leaders_surroundings(context, homes, rooms)) {
  const Service& service = context.service;
  find_eligible_nodes(context.store, service, tasks, view.nodes, around);
  around.parked = std::move(view.parked);
  around.blocks_swap = std::bind_front(find_swap_blocker, context);
  const std::set<NodeId>& held = context.absences.held();
  const bool may_have_extras =
      !held.empty() && service.spec.mode == ServiceMode::kReplicated && !homes.waits() &&
      !has_lasting_storage(service.spec, context.summarize(service.spec.task));
  // When one held node returns, the others are usually heard within two rounds. Until then, their
  // extra tasks would only burden it.
  const WallTime settled =
      context.absences.last_return() + context.store.cluster()->heartbeat_period * 2;
  around.allows_extras = may_have_extras && settled <= context.now;
  plan = plan_tasks(service, tasks, around, context.now);
  if (may_have_extras && !around.allows_extras && lacks_extra_task(tasks, held)) {
    look_at(plan, settled);
  }
}

std::unique_ptr<Decision> decide(const Decision::Context& context, SlotIndex& index) {
  index.expire(context.now);
  file_stale_slots(context, index, index.size());
  const size_t turns = config_of(context.service).parallelism;
  auto decision = std::make_unique<Decision>(context, index.narrow_view(context.store, turns));
  if (decision->plan.needs_all_slots) {
    decision = std::make_unique<Decision>(context, second_view(context, index, decision->plan));
  }
  if (decision->plan.needs_all_slots) {
    decision = std::make_unique<Decision>(context, index.wide_view(context.store));
  }
  if (const std::optional<WallTime> due = index.next_deadline()) look_at(decision->plan, *due);
  return decision;
}

std::unique_ptr<Decision> decide_completely(const Decision::Context& context) {
  SlotView view{context.store.tasks_of(context.service.id), {}};
  if (context.service.is_global()) {
    for (const Node* node : context.store.nodes()) view.nodes.push_back(node->id);
  }
  return std::make_unique<Decision>(context, std::move(view));
}

void file_left_over_slots(const Store& store, Absences& absences, SlotIndex& index, WallTime now,
                          size_t limit) {
  for (; limit > 0 && !index.stale().empty(); --limit) {
    const SlotKey key = *index.stale().begin();
    SlotDigest digest{SlotKind(), {}};
    for (const Task* task : index.tasks_of(store, key)) {
      watch_for_orphan(absences, *task, now, digest);
      const bool gone = task->is_over() || store.node(task->node_id) == nullptr;
      if (gone && digest.kind) digest.kind->acts = true;
    }
    index.file(key, std::move(digest));
  }
}

}  // namespace shoal::manager
