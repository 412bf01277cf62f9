#include "manager/control/data_moves.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/orchestrator/forgotten_moves.h"
#include "manager/orchestrator/recovery_wait.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/sole_slot.h"
#include "manager/scheduler/scheduler.h"
#include "manager/store/release_records.h"
#include "model/data_ties.h"
#include "model/placement/constraint.h"
#include "model/project_data.h"
#include "model/project_services.h"
#include "model/rules/rules.h"
#include "model/slot_volumes.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

// These bound one command, and one call to a node.
constexpr size_t kMaxMovedServices = 64;
constexpr size_t kMaxMovedStorage = 256;

bool has_overlapping_path(const std::set<std::string>& one, const std::set<std::string>& other) {
  return std::ranges::any_of(one, [&](const std::string& path) {
    return std::ranges::any_of(other,
                               [&](const std::string& each) { return is_below(path, each); });
  });
}

bool has_common_name(const std::set<std::string>& one, const std::set<std::string>& other) {
  return std::ranges::any_of(one, [&](const std::string& name) { return other.contains(name); });
}

// Returns the nodes that have the service's data, or to which it is pinned.
std::set<NodeId> nodes_of_data(const Store& store, const Service& service,
                               const SummarizeContainer& summarize) {
  std::set<NodeId> nodes;
  const SlotHomes homes(store, service, summarize);
  const std::set<uint32_t> present = present_slots(store, service);
  for (const auto& [slot, own] : homes.all()) {
    if (present.contains(slot)) nodes.insert(own.front().node);
  }
  const NodeId pin(pin_in(service.spec.task.placement.constraints));
  if (nodes.empty() && !pin.empty()) nodes.insert(pin);
  if (!nodes.empty()) return nodes;
  std::map<uint32_t, const Task*> last;
  for (const Task* task : store.tasks_of(service.id)) {
    if (!may_have_run(*task, false)) continue;
    const Task*& newest = last[task->slot];
    if (newest == nullptr || is_older(*newest, *task)) newest = task;
  }
  for (const auto& [slot, task] : last) nodes.insert(task->node_id);
  return nodes;
}

Error cannot_move(const Service& service, const std::string& why) {
  return conflict("cannot move service " + service.spec.name + ": " + why);
}

Status check_nodes_of_move(const Store& store, const MovePlan& plan) {
  for (const Node* node : {plan.from, plan.to}) {
    const std::string name = store.node_name(node->id);
    if (node->status.state != NodeState::kReady) {
      // A manager would repeat the call after kUnavailable, until the client's timeout.
      return conflict("node " + name + " is down, and a move needs both nodes: bring it back");
    }
  }
  if (plan.to->spec.availability == Availability::kActive) return ok_status();
  return conflict("node " + store.node_name(plan.to->id) + " takes no tasks: run `shoal node " +
                  "activate " + node_argument(store, *plan.to) + "`, or choose another node");
}

Status check_can_run(const Store& store, const Service& service, const Node& node,
                     const ContainerSummary& container) {
  const std::string there = "node " + store.node_name(node.id);
  if (container.has_device) return cannot_move(service, "it uses a device of its node");
  TaskSpec task = service.spec.task;
  task.placement.constraints = repinned(std::move(task.placement.constraints), node);
  for (const std::string& text : task.placement.constraints) {
    const Result<Constraint> constraint = Constraint::parse(text);
    if (constraint && constraint->allows(node)) continue;
    return cannot_move(service, there + " does not meet one of its constraints; first run `shoal " +
                                    "service update --detach --constraint-rm " +
                                    as_shell_word(text) + " " + service.spec.name +
                                    "`, or choose another node");
  }
  if (const auto obstacle = Scheduler::excludes(node, task)) {
    return cannot_move(service, there + " cannot run it (" + obstacle->reason + ")");
  }
  const Resources& reserved = task.reserved;
  const NodeDescription& host = node.description;
  if ((host.memory != 0 && reserved.memory > host.memory) ||
      (host.nano_cpus != 0 && reserved.nano_cpus > host.nano_cpus)) {
    return cannot_move(service, there + " is too small for its reservations");
  }
  for (const ServicePort& port :
       with_port_labels(service.spec.ports, parse_service_labels(service.spec))) {
    if (port.mode != PublishMode::kHost || !port.address || port.address->is_loopback() ||
        port.address->is_unspecified()) {
      continue;
    }
    return cannot_move(service, "it publishes a port on the address " + port.address->str() +
                                    "; first publish it on 127.0.0.1 or on all addresses");
  }
  const std::string taken = host_port_conflict(store, service, node);
  return taken.empty() ? ok_status() : cannot_move(service, taken + " on " + there);
}

Status check_can_leave(const Store& store, const Service& service,
                       const SummarizeContainer& summarize) {
  const std::vector<const Task*> tasks = store.tasks_of(service.id);
  const auto runs = [](const Task* task) { return !task->is_over() && !is_pending(*task); };
  if (service.is_job() && !service.stopped && std::ranges::any_of(tasks, runs)) {
    return cannot_move(service, "the job is running; wait for its end");
  }
  const SlotHomes homes(store, service, summarize);
  for (const auto& [slot, own] : homes.all()) {
    const std::vector<Home> left = homes.left_behind(slot);
    if (left.empty()) continue;
    // The move would carry the new, empty volume, and might set the real data aside.
    return cannot_move(service, "its " + homes.describe(left.front()) +
                                    "; first follow the warning in `shoal status`");
  }
  return ok_status();
}

// A move to the recorded node asks no node, but a restored record may precede another move.
Status check_record_holds(const Store& store, const Service& service) {
  if (const auto waits = recovery_warning(store, service)) {
    return cannot_move(service, "its data may have moved since the backup; " + waits->remedy);
  }
  const auto is_outdated = [&store](const SlotRecord* record) {
    return has_outdated_home(store, *record);
  };
  if (std::ranges::none_of(store.slot_records_of(service.spec.name), is_outdated)) {
    return ok_status();
  }
  return cannot_move(service, "its copy on that node is outdated; see `shoal status`");
}

std::vector<uint32_t> slots_to_move(const Store& store, const Service& service, const Node& from) {
  std::vector<uint32_t> slots;
  const std::set<uint32_t> present = present_slots(store, service);
  for (const uint32_t slot : present) {
    if (slots.size() <= kMaxMovedStorage) slots.push_back(slot);
  }
  // The data of a replica that was scaled away moves too, or that replica could never return.
  for (const SlotRecord* record : store.slot_records_of(service.spec.name)) {
    if (present.contains(record->slot) || record->homes.empty()) continue;
    if (record->homes.front().node == from.id) slots.push_back(record->slot);
  }
  return slots;
}

// Returns the names of the anonymous volumes that the slot has on the node, by their keys.
Labels anonymous_volumes_on(const Store& store, const Service& service, uint32_t slot,
                            const NodeId& node) {
  Labels names;
  const auto record = store.slot_records().find({service.spec.name, slot});
  if (record == store.slot_records().end()) return names;
  for (const RecordedHome& home : record->second.homes) {
    for (const auto& [key, name] : home.volumes) {
      if (home.node == node && is_anonymous_key(key)) names.emplace(key, name);
    }
  }
  return names;
}

Result<std::vector<MovedStorage>> storage_to_move(const Store& store, const MovePlan& plan,
                                                  const SummarizeContainer& summarize) {
  std::map<std::string, MovedStorage> found;
  for (const Service* service : plan.services) {
    const ContainerSummary container = summarize(service->spec.task);
    const bool of_project = is_of_project(service->spec.labels);
    for (const uint32_t slot : slots_to_move(store, *service, *plan.from)) {
      const auto targets = volumes_on_node(container, *service, slot, *plan.to);
      for (const auto& [key, name] : volumes_on_node(container, *service, slot, *plan.from)) {
        found[name] = {name, targets.at(key), false, of_project};
      }
      for (const auto& [key, name] : anonymous_volumes_on(store, *service, slot, plan.from->id)) {
        found[name] = {name, name, false, of_project};
      }
    }
    for (const auto* paths : {&container.read_only_paths, &container.data_paths}) {
      for (const std::string& path : *paths) {
        if (path.find("{{") != std::string::npos) {
          return cannot_move(*service, "the source of one of its binds is a template");
        }
        MovedStorage& storage =
            found.try_emplace(path, MovedStorage{path, path, true}).first->second;
        storage.read_only = storage.read_only && paths != &container.data_paths;
        storage.of_project = storage.of_project || of_project;
      }
    }
  }
  std::vector<MovedStorage> out;
  for (const auto& [name, storage] : found) {
    const auto contains_it = [&path = name](const MovedStorage& outer) {
      return !outer.read_only && is_below(path, outer.source);
    };
    if (std::ranges::none_of(out, contains_it)) out.push_back(storage);
  }
  if (out.size() <= kMaxMovedStorage) return out;
  return cannot_move(*plan.services.front(), "it has more than 256 volumes and binds");
}

// Returns the services that move with this one, and their present node in both `from` and `to`.
// `move` is their move that is under way, or null.
Result<MovePlan> find_companions(const Store& store, std::string_view service, const DataMove* move,
                                 const SummarizeContainer& summarize) {
  const auto nodes_of = [&](const Service& each) {
    std::set<NodeId> found = nodes_of_data(store, each, summarize);
    // Without a record, only the tasks name the node, and they may be forgotten once they stop.
    if (found.empty() && move != nullptr &&
        std::ranges::contains(move->services, each.id, &MovedService::id)) {
      found.insert(move->from);
    }
    return found;
  };
  const Service& named = *SHOAL_TRY(store.find_service(service));
  if (named.is_global()) return cannot_move(named, "it runs on every node");
  const ContainerSummary container = summarize(named.spec.task);
  const std::set<NodeId> nodes = nodes_of(named);
  const uint32_t first = *present_slots(store, named).begin();
  const bool has_anonymous =
      !nodes.empty() && !anonymous_volumes_on(store, named, first, *nodes.begin()).empty();
  const bool is_tied = !container.local_volumes.empty() || !container.data_paths.empty() ||
                       has_anonymous || !pin_in(named.spec.task.placement.constraints).empty();
  if (!is_tied || nodes.empty()) {
    return cannot_move(named, "it has no data on any node; choose its node with a constraint");
  }
  if (nodes.size() > 1) return cannot_move(named, "its replicas have data on several nodes");
  MovePlan plan{store.node(*nodes.begin()), store.node(*nodes.begin()), {&named}};
  if (plan.from == nullptr)
    return cannot_move(named, "the node with its data has left the cluster");

  std::map<const Service*, ContainerSummary> others;
  for (const Service* other : store.services()) {
    if (other != &named && !other->is_global()) others[other] = summarize(other->spec.task);
  }
  for (size_t i = 0; i < plan.services.size() && i <= kMaxMovedServices; ++i) {
    const ServiceSpec& member = plan.services[i]->spec;
    const ContainerSummary own = summarize(member.task);
    std::erase_if(others, [&](const auto& entry) {
      const Service& other = *entry.first;
      // A deployment keeps even the readers of one directory together.
      const bool pinned_together = is_of_project(member.labels) &&
                                   project_of_service(member) == project_of_service(other.spec) &&
                                   !pin_in(other.spec.task.placement.constraints).empty();
      if (!share_storage(own, entry.second, pinned_together)) return false;
      if (nodes_of(other) == nodes) plan.services.push_back(&other);
      return true;
    });
  }
  if (plan.services.size() > kMaxMovedServices) {
    return cannot_move(named, "more than 64 services share its data");
  }
  std::ranges::sort(plan.services.begin() + 1, plan.services.end(), {},
                    [](const Service* each) { return each->spec.name; });
  return plan;
}

// Leaves the service as it is.
ServiceRelocation relocation_of(const Service& service) {
  return {service.id, service.version, service.spec.labels, service.spec.task.placement.constraints,
          service.stopped};
}

}  // namespace

std::set<uint32_t> present_slots(const Store& store, const Service& service) {
  constexpr size_t kMaxSlotsWithoutTask = 1024;
  const size_t count = std::max(service.spec.replicas, 1U);
  std::set<uint32_t> slots;
  if (service.spec.mode == ServiceMode::kReplicated && service.spec.replicas != 0) {
    for (const Task* task : store.tasks_of(service.id)) {
      if (task->desired != TaskState::kRemove) slots.insert(task->slot);
    }
  }
  const uint32_t sole = find_sole_slot(store, service.spec);
  if (sole != 0 && slots.size() < count) slots.insert(sole);
  for (auto slot = slots.end(); slots.size() > count;) {
    if (*--slot != sole) slot = slots.erase(slot);
  }
  const size_t filled = std::min(count, slots.size() + kMaxSlotsWithoutTask);
  for (uint32_t slot = 1; slots.size() < filled; ++slot) slots.insert(slot);
  return slots;
}

bool share_storage(const ContainerSummary& one, const ContainerSummary& other, bool read_only_too) {
  return has_common_name(one.local_volumes, other.local_volumes) ||
         has_overlapping_path(one.data_paths, other.data_paths) ||
         has_overlapping_path(other.data_paths, one.data_paths) ||
         has_overlapping_path(one.read_only_paths, other.data_paths) ||
         has_overlapping_path(other.read_only_paths, one.data_paths) ||
         (read_only_too && has_common_name(one.read_only_paths, other.read_only_paths));
}

std::string host_port_conflict(const Store& store, const Service& service, const Node& node) {
  for (const Task* task : store.tasks_of_node(node.id)) {
    const Service* const other = task->is_over() ? nullptr : store.service(task->service_id);
    if (other == nullptr || other == &service) continue;
    for (const ServicePort& port : service.ports) {
      const auto collides = [&](const ServicePort& theirs) {
        return theirs.mode == PublishMode::kHost && theirs.published == port.published &&
               theirs.protocol == port.protocol;
      };
      if (port.published == 0 || std::ranges::none_of(other->ports, collides)) continue;
      return "service " + other->spec.name + " has port " + std::to_string(port.published);
    }
  }
  return "";
}

Result<MovePlan> plan_move(const Store& store, std::string_view service, std::string_view node,
                           const SummarizeContainer& summarize) {
  MovePlan plan = SHOAL_TRY(find_companions(store, service, nullptr, summarize));
  plan.to = SHOAL_TRY(store.find_node(node));
  if (plan.to == plan.from) {
    for (const Service* member : plan.services) SHOAL_TRY(check_record_holds(store, *member));
    return plan;
  }
  SHOAL_TRY(check_nodes_of_move(store, plan));
  for (const Service* member : plan.services) {
    SHOAL_TRY(check_can_run(store, *member, *plan.to, summarize(member->spec.task)));
    SHOAL_TRY(check_can_leave(store, *member, summarize));
    const std::vector<std::string>& constraints = member->spec.task.placement.constraints;
    const std::vector<std::string> kept = repinned(constraints, *plan.to);
    for (const std::string& text : constraints) {
      const bool is_own_pin = text.starts_with(kPinPrefix) && is_of_project(member->spec.labels);
      if (is_own_pin || std::ranges::count(kept, text) != 0) continue;
      plan.notes.push_back(member->spec.name + " loses the constraint " + printable(text) +
                           ": change it in your files too");
    }
  }
  plan.storage = SHOAL_TRY(storage_to_move(store, plan, summarize));
  return plan;
}

DataMove new_move(const MovePlan& plan) {
  DataMove move{.from = plan.from->id, .to = plan.to->id, .storage = plan.storage};
  for (const Service* service : plan.services) {
    move.services.push_back({service->id, service->spec.name});
  }
  return move;
}

std::string moved_names(const DataMove& move) {
  return join(move.services, ", ", &MovedService::name);
}

Status check_same_plan(const DataMove& move, const MovePlan& plan) {
  const auto is_same = [](const MovedStorage& one, const MovedStorage& other) {
    return one.source == other.source && one.target == other.target &&
           one.read_only == other.read_only;
  };
  if (plan.from->id == move.from &&
      std::ranges::is_permutation(move.storage, plan.storage, is_same) &&
      std::ranges::equal(move.services, plan.services, {}, &MovedService::id, &Service::id)) {
    return ok_status();
  }
  return conflict("another command has changed the services during the move");
}

bool has_left_holder(const Store& store, const DataMove& move,
                     const SummarizeContainer& summarize) {
  return std::ranges::any_of(move.services, [&](const MovedService& moved) {
    const Service* service = store.service_named(moved.name);
    if (service == nullptr) return false;
    const std::set<NodeId> nodes = nodes_of_data(store, *service, summarize);
    return !nodes.empty() && !nodes.contains(move.holder());
  });
}

RelocateServices stop_services(const Store& store, DataMove move) {
  RelocateServices op;
  for (MovedService& moved : move.services) {
    const Service& service = *store.service(moved.id);
    ServiceRelocation& wanted = op.services.emplace_back(relocation_of(service));
    const bool was_interrupted = wanted.labels.erase(kMovingLabel) != 0;
    // Starting a job would run it again.
    moved.starts = (!service.is_job() || service.schedule) && (!service.stopped || was_interrupted);
    if (!move.returning) moved.constraints = wanted.constraints;
    wanted.stopped = true;
  }
  move.stage = DataMove::Stage::kStop;
  move.log.push_back("Stopping " + moved_names(move));
  op.move = std::move(move);
  return op;
}

Result<RelocateServices> switch_services(const Store& store, DataMove move,
                                         const SummarizeContainer& summarize, Draw draw) {
  MovePlan plan = SHOAL_TRY(find_companions(store, move.services.front().name, &move, summarize));
  plan.to = store.node(move.to);
  plan.storage = SHOAL_TRY(storage_to_move(store, plan, summarize));
  SHOAL_TRY(check_same_plan(move, plan));
  RelocateServices op;
  for (const MovedService& moved : move.services) {
    const Service& service = *store.service(moved.id);
    if (!service.stopped || !std::ranges::all_of(store.tasks_of(service.id), &Task::is_over)) {
      return cannot_move(service, "it has started during the copy");
    }
    ServiceRelocation& wanted = op.services.emplace_back(relocation_of(service));
    if (move.returning) wanted.constraints = moved.constraints;
    wanted.constraints = repinned(std::move(wanted.constraints), *plan.to);
    const ContainerSummary container = summarize(service.spec.task);
    const bool has_homes = !container.local_volumes.empty() || !container.data_paths.empty() ||
                           has_slot_records(store, service);
    // Nothing else would keep the other services with the data.
    const bool is_free = service.is_job() || !has_homes;
    if (is_free && pin_in(wanted.constraints).empty()) {
      wanted.constraints.push_back(std::string(kPinPrefix) + move.to.str());
    }
    if (is_free) continue;
    SlotHistory history(store, service, summarize);
    for (const uint32_t slot : slots_to_move(store, service, *plan.from)) {
      std::array<uint8_t, 16> random{};
      draw.rng.fill(random);
      op.slots.push_back(history.declare(slot, move.to, TaskId::from_random(random), draw.now));
    }
  }
  if (records_that_fit(op.slots).size() != op.slots.size()) {
    return cannot_move(*plan.services.front(), "it has too many replicas with data");
  }
  move.stage = DataMove::Stage::kOpen;
  move.switched = true;
  op.move = std::move(move);
  return op;
}

RelocateServices start_services(const Store& store, DataMove move) {
  RelocateServices op;
  std::vector<std::string> names;
  for (const MovedService& moved : move.services) {
    const Service* service = store.service(moved.id);
    if (service == nullptr || !moved.starts) continue;
    op.services.emplace_back(relocation_of(*service)).stopped = false;
    names.push_back(moved.name);
  }
  if (!names.empty()) {
    move.log.push_back(
        format("Starting {} on {}", join(names, ", "), store.node_name(move.holder())));
  }
  op.move = std::move(move);
  return op;
}

RelocateServices resume_services(const MovePlan& plan) {
  RelocateServices op;
  for (const Service* service : plan.services) {
    ServiceRelocation wanted = relocation_of(*service);
    if (wanted.labels.erase(kMovingLabel) == 0) continue;
    wanted.stopped = false;
    op.services.push_back(std::move(wanted));
  }
  return op;
}

}  // namespace shoal::manager::control
