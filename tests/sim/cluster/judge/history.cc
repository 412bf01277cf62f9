#include "tests/sim/cluster/judge/history.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "model/node_conditions.h"
#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

// A decision may be committed this long after a change that its leader had not seen yet.
constexpr Duration kDecisionInFlight = 5s;

}  // namespace

bool History::apply(uint64_t index, const std::vector<manager::Change>& changes) {
  if (index <= index_) return false;
  index_ = index;
  for (const manager::Change& change : changes) {
    std::visit([&](const auto& object) { this->note(object, change.removed); }, change.object);
  }
  return true;
}

void History::recover(const manager::Store& store) {
  generation_ = store.cluster()->generation;
  index_ = store.applied_index();
  last_recovery_ = world_.now();
  verdicts_.saw("a cluster is recovered");
  if (store.cluster()->gossip_keys != gossip_keys_) last_removal_ = world_.now();
  for (auto& [id, task] : tasks_) {
    const manager::Task* const kept = store.task(id);
    if (kept == nullptr && task.deleted) continue;
    task.rewound |= kept == nullptr || task.deleted || kept->desired != task.stored.desired ||
                    kept->node_id != task.stored.node_id;
    if (kept == nullptr) note(task.stored, true);
    if (kept != nullptr && !task.wanted() && kept->desired <= manager::TaskState::kRunning) {
      task.revived = world_.now();
    }
  }
  for (const auto& [id, service] : services_) {
    if (store.service(id) == nullptr && !service.removed) note(service.stored, true);
  }
  for (auto& [id, node] : nodes_) {
    if (store.node(id) != nullptr || node.member.began == kLongAgo) continue;
    if (node.member.holds()) {
      note(node.stored, true);
      verdicts_.excuse(Exception::kNewerNode);
    }
    node.rewound = !store.was_removed(id);
  }
  const auto before = std::exchange(endpoints_, {});
  for (const manager::Object& each : store.objects()) {
    std::visit([this](const auto& object) { this->note(object, false); }, each);
  }
  for (const auto& [id, endpoint] : before) {
    if (!endpoints_.contains(id)) rewound_endpoints_.insert(id);
  }
  for (const auto& [id, endpoint] : endpoints_) {
    if (!before.contains(id)) rewound_endpoints_.insert(id);
  }
}

void History::apply_astray(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const endpoint = std::get_if<manager::Endpoint>(&change.object);
    if (endpoint != nullptr && !endpoints_.contains(endpoint->id)) {
      rewound_endpoints_.insert(endpoint->id);
    }
    const auto* const task = std::get_if<manager::Task>(&change.object);
    if (task == nullptr || (tasks_.contains(task->id) && !tasks_.at(task->id).astray)) continue;
    note(*task, true);
    tasks_.at(task->id).rewound = tasks_.at(task->id).astray = true;
  }
}

const TaskFacts* History::successor_of(const TaskFacts& task) const {
  const auto slot = started_.find(task.slot);
  if (slot == started_.end() || slot->second.back() == &task) return nullptr;
  const auto is_later_extra = [&task](const TaskFacts* other) {
    return other->extra && other->told_to_start > task.told_to_start;
  };
  const auto extra = std::ranges::find_if(slot->second, is_later_extra);
  return extra != slot->second.end() ? *extra : slot->second.back();
}

bool History::moves_back(const TaskFacts& task) const {
  const auto successor = relieved_by_.find(task.stored.id);
  return successor != relieved_by_.end() && successor->second->told_to_stop >= task.told_to_stop;
}

void History::note_placement(TaskFacts& task) {
  const auto slot = started_.find(task.slot);
  if (slot == started_.end()) return;
  const Instant now = world_.now();
  std::map<NodeId, Instant>& left = left_during_hold_[task.slot];
  for (const TaskFacts* earlier : slot->second) {
    const Period& held = nodes_[earlier->stored.node_id].held;
    const bool current = earlier == slot->second.back() ||
                         (!earlier->stored.is_over() && earlier->told_to_stop >= held.began);
    if (current && held.ended >= now - kDecisionInFlight) left[earlier->stored.node_id] = now;
    const ServiceFacts& service = service_of(task);
    if (earlier->wanted() && earlier->stands_in_for.contains(task.stored.node_id) &&
        earlier->stored.revision == task.stored.revision && !service.stored.is_job() &&
        service.movable.ended >= task.created - kDecisionInFlight) {
      relieved_by_[earlier->stored.id] = &task;
    }
  }
  for (const auto& [node, when] : left) {
    const Period& down = nodes_[node].down;
    if (down.holds() && down.began <= when) task.stands_in_for.insert(node);
  }
}

void History::note(const manager::Task& task, bool removed) {
  using manager::TaskState;
  const Instant now = world_.now();
  const auto [entry, is_new] = tasks_.try_emplace(task.id);
  TaskFacts& facts = entry->second;
  if (is_new) facts.created = now;
  facts.stored = task;
  facts.deleted = removed;
  if (task.status.state == TaskState::kComplete) facts.completed = std::min(facts.completed, now);
  facts.slot = {task.service_id, task.slot, task.slot == 0 ? task.node_id : NodeId()};
  ServiceFacts& service = services_[task.service_id];
  if (world_.tracing() && !removed) {
    world_.trace("store", name_of(service.stored, task) + " on " +
                              nodes_[task.node_id].stored.description.hostname + " is " +
                              std::string(name_of(task.status.state)) + ", desired " +
                              std::string(name_of(task.desired)) + " " + task.status.message);
  }
  const bool placed = !task.node_id.empty() && task.status.state != TaskState::kPending;
  if (placed && !removed && !task.is_over()) {
    service.open[task.id] = &facts;
  } else {
    service.open.erase(task.id);
  }
  if (removed || task.desired > TaskState::kRunning) {
    facts.told_to_stop = std::min(facts.told_to_stop, now);
    return;
  }
  if (!facts.wanted() && !facts.rewound) verdicts_.saw("an eviction is undone");
  facts.told_to_stop = Instant::max();
  facts.reported = task.status.state == TaskState::kRunning;
  if (placed && facts.told_to_start == Instant::max()) note_placement(facts);
  const bool starts = placed && task.desired == TaskState::kRunning;
  if (!starts || facts.told_to_start != Instant::max()) return;
  facts.told_to_start = now;
  facts.extra = std::ranges::any_of(started_[facts.slot], [this](const TaskFacts* other) {
    return other->wanted() && nodes_[other->stored.node_id].down.holds();
  });
  if (facts.extra) verdicts_.saw("an extra task is created");
  started_[facts.slot].push_back(&facts);
}

void History::note(const manager::Service& service, bool removed) {
  constexpr auto kStartFirst = manager::UpdateOrder::kStartFirst;
  ServiceFacts& facts = services_[service.id];
  const manager::ServiceSpec& spec = service.spec;
  if (spec != facts.stored.spec) facts.changed = world_.now();
  if (service.revision != facts.stored.revision) facts.revised = world_.now();
  if (spec.replicas < facts.stored.spec.replicas) facts.shrunk = world_.now();
  facts.removed = removed;
  facts.lasting_storage = has_lasting_storage(spec) || waits_for_its_nodes(spec);
  facts.stopped.set(service.stopped, world_.now());
  facts.movable.set(spec.replicas > 1 && !facts.lasting_storage, world_.now());
  facts.ever_start_first |= spec.update.order == kStartFirst || spec.rollback.order == kStartFirst;
  facts.stored = service;
}

void History::note(const manager::Node& node, bool removed) {
  const Instant now = world_.now();
  NodeFacts& facts = nodes_[node.id];
  const bool down = node.status.state == manager::NodeState::kDown;
  if (node.status != facts.stored.status) {
    world_.trace("store", node.description.hostname + (down ? " is down " : " is ready ") +
                              node.status.message);
  }
  if (down != facts.down.holds())
    verdicts_.saw(down ? "a node is declared down" : "a node returns");
  if (removed || (facts.member.holds() && node.spec != facts.stored.spec)) facts.changed = now;
  if (removed) last_removal_ = now;
  facts.member.set(!removed, now);
  facts.rewound = false;
  facts.down.set(down, now);
  facts.held.set(manager::is_held(node), now);
  facts.drained.set(node.spec.availability == manager::Availability::kDrain, now);
  facts.stored = node;
}

void History::note(const manager::Endpoint& endpoint, bool removed) {
  if (removed) {
    endpoints_.erase(endpoint.id);
  } else {
    endpoints_[endpoint.id] = endpoint;
  }
}

void History::note(const manager::Network& network, bool removed) {
  constexpr std::array kStages = {" has no update", " checks the paths", " switches", " finishes"};
  NetworkFacts& facts = networks_[network.id];
  const manager::Network before = std::exchange(facts.stored, network);
  facts.removed = removed;
  if (before.spec.options != network.spec.options || before.subnets != network.subnets) {
    facts.edited = world_.now();
  }
  if (before.update.id == network.update.id && before.update.stage == network.update.stage) return;
  facts.stepped = world_.now();
  world_.trace("store", network.spec.name + kStages.at(static_cast<size_t>(network.update.stage)) +
                            " " + network.update.refusal);
}

void History::note(const manager::Cluster& cluster, bool /*removed*/) {
  gossip_keys_ = cluster.gossip_keys;
  eviction_hold_ = cluster.settings.eviction_hold.value_or(manager::kDefaultEvictionHold);
}

}  // namespace shoal::cluster_sim::judge
