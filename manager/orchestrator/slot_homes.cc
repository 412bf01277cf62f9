#include "manager/orchestrator/slot_homes.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "base/codec/shell_word.h"
#include "base/types/strings.h"
#include "manager/orchestrator/recovery_wait.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/sole_slot.h"
#include "manager/store/stable_addresses.h"
#include "model/data_ties.h"
#include "model/placement/constraint.h"
#include "model/project_data.h"
#include "model/rules/rules.h"
#include "model/slot_volumes.h"

namespace shoal::manager {
namespace {

// A task's message and a warning's remedy have at most 1,024 bytes.
constexpr size_t kMaxReleasesInCommand = 40;

// The trial of an update (replacer.h) never runs, and has other addresses than the older task.
bool is_trial_beside(const Store& store, const Task& task, const Task& older) {
  if (task.desired == TaskState::kRunning || task.status.running_at != WallTime()) return false;
  const auto own = store.endpoints_of_task(task.id);
  return std::ranges::any_of(store.endpoints_of_task(older.id), [&own](const Endpoint* other) {
    return std::ranges::count(own, other->network_id, &Endpoint::network_id) != 0;
  });
}

// Returns the released nodes that the slot has left.
std::set<NodeId> abandoned_nodes(const SlotRecord& record) {
  std::set<NodeId> out;
  for (const RecordedHome& home : record.homes) {
    if (home.released && home.node != record.homes.front().node) out.insert(home.node);
  }
  return out;
}

// The node may have started the task, and has not reported its end. Most tasks that are removed
// before they start were only prepared, and must not hold up their slot.
bool may_be_running(const Store& store, const Task& task) {
  const TaskState state = task.status.state;
  if (is_pending(task) || store.node(task.node_id) == nullptr) return false;
  if (task.desired == TaskState::kReady) return false;
  if (task.is_over()) return state == TaskState::kOrphaned;
  return task.desired != TaskState::kRemove || state >= TaskState::kStarting;
}

// Such a task does not say where its slot is, because the slot has been given its node since.
bool has_ended_before_a_move(const Store& store, const Service& service, const Task& task) {
  if (!task.is_over()) return false;
  const auto found = store.slot_records().find({service.spec.name, task.slot});
  if (found == store.slot_records().end() || found->second.homes.empty()) return false;
  const RecordedHome& home = found->second.homes.front();
  return home.declared && home.node != task.node_id;
}

}  // namespace

bool has_slot_records(const Store& store, const Service& service) {
  const auto record = store.slot_records().lower_bound({service.spec.name, 0});
  return record != store.slot_records().end() && record->first.first == service.spec.name;
}

bool tracks_slots(const Store& store, const Service& service, const ContainerSummary& container) {
  const bool has_volumes =
      service.spec.mode == ServiceMode::kReplicated && !container.local_volumes.empty();
  const bool shares = container.writes_shared_volume && is_guarded_sole_replica(service.spec);
  return has_volumes || shares || stays_with_data(service.spec, container) ||
         keeps_identity(service.spec, container) || has_slot_records(store, service) ||
         parse_slot_labels(service.spec).stable;
}

bool reports_storage(const Task* task) {
  return !task->status.anonymous_volumes.empty() || !task->status.shared_paths.empty();
}

SlotHomes::SlotHomes(const Store& store, const Service& service, std::vector<const Task*> tasks,
                     const std::vector<uint32_t>* numbers, const SummarizeContainer& summarize)
    : store_(store), service_(service) {
  const bool replicated = service.spec.mode == ServiceMode::kReplicated;
  if (replicated) container_ = summarize(service.spec.task);
  stable_ = parse_slot_labels(service.spec).stable;
  stays_ = stays_with_data(service.spec, container_);
  if (keeps_anonymous_volumes(service.spec)) note_reported_storage(tasks);
  records_ = waits() || has_volumes() || keeps_identity(service.spec, container_);
  if (!records_ && !has_slot_records(store, service)) return;
  std::ranges::sort(tasks, [](const Task* a, const Task* b) { return is_older(*b, *a); });
  if (has_stable_addresses(store, service.id)) find_address_holders(tasks);
  if (replicated) find_homes(tasks, numbers, summarize);
}

bool SlotHomes::is_anonymous_data(const std::string& key) const {
  return is_anonymous_key(key) && keeps_anonymous_volumes(service_.spec) &&
         !container_.sourced_targets.contains(key.substr(kAnonymousKeyPrefix.size()));
}

void SlotHomes::note_reported_storage(std::span<const Task* const> tasks) {
  // A service that was scaled down may have thousands of records, and most have only volumes.
  if (stays_ && container_.data_paths.empty() && !container_.writes_shared_volume) return;
  // An earlier slot or task may have had on a disk what the present one has on a server, and the
  // other way around. Both rules apply then.
  std::set<std::string> shared;
  bool is_local = has_volumes();
  const auto note = [&](const std::string& key) {
    is_local = is_local || is_anonymous_data(key) || container_.data_paths.contains(key);
  };
  for (const SlotRecord* record : store_.slot_records_of(service_.spec.name)) {
    for (const RecordedHome& home : record->homes) {
      shared.insert(home.shared_paths.begin(), home.shared_paths.end());
      for (const auto& storage : home.volumes) note(storage.first);
    }
  }
  for (const Task* task : tasks) {
    shared.insert(task->status.shared_paths.begin(), task->status.shared_paths.end());
    for (const auto& volume : task->status.anonymous_volumes) note(anonymous_key(volume.first));
  }
  const auto is_shared = [&shared](const std::string& path) { return shared.contains(path); };
  one_writer_ =
      !stable_ && is_guarded_sole_replica(service_.spec) &&
      (container_.writes_shared_volume || std::ranges::any_of(container_.data_paths, is_shared));
  stays_ = is_local || (stays_ && !std::ranges::all_of(container_.data_paths, is_shared));
}

void SlotHomes::find_address_holders(std::span<const Task* const> newest_first) {
  for (const Task* task : newest_first) {
    if (store_.endpoints_of_task(task->id).empty()) continue;
    const Task*& holder = address_holders_[key_of(service_, *task)];
    if (holder == nullptr || is_trial_beside(store_, *holder, *task)) holder = task;
  }
  for (const auto& [key, holder] : address_holders_) retained_.insert(holder);
}

void SlotHomes::find_homes(std::span<const Task* const> newest_first,
                           const std::vector<uint32_t>* numbers,
                           const SummarizeContainer& summarize) {
  std::map<uint32_t, std::vector<const Task*>> slots;
  const std::string& name = service_.spec.name;
  if (numbers == nullptr) {
    for (const SlotRecord* record : store_.slot_records_of(name)) slots[record->slot];
  } else {
    for (const uint32_t slot : *numbers) {
      if (store_.slot_records().contains({name, slot})) slots[slot];
    }
  }
  for (const Task* task : newest_first) {
    const bool placed = !task->is_over() && !is_pending(*task);
    if ((placed || may_have_run(*task, waits())) && task->desired != TaskState::kRemove &&
        !has_ended_before_a_move(store_, service_, *task)) {
      current_nodes_.try_emplace(task->slot, task->node_id);
    }
    if (records_ || slots.contains(task->slot)) slots[task->slot].push_back(task);
  }
  SlotHistory history(store_, service_, summarize);
  for (const auto& [slot, tasks] : slots) {
    SlotHistory::Update update = history.update(slot, tasks);
    if (update.record.sole && keeps_sole_slot(service_.spec)) sole_slot_ = slot;
    const std::set<NodeId> abandoned = abandoned_nodes(update.record);
    const auto has_ended = [&abandoned](const RecordedHome& home) {
      return home.released && abandoned.contains(home.node);
    };
    for (const RecordedHome& home : update.record.homes) {
      if (has_ended(home)) note_left_home(store_, service_.spec, home, update.record);
    }
    std::erase_if(update.record.homes, has_ended);
    std::erase_if(update.presumed, has_ended);
    // An uncertain task can still end without having run, and these tasks then count again.
    select_homes(update.record.homes);
    std::vector<Home> homes = select_homes(update.presumed);
    if (one_writer_) find_writers(slot, tasks, update.record, homes);
    if (!homes.empty()) homes_[slot] = std::move(homes);
    if (update.record != history.stored(slot)) changed_records_.push_back(std::move(update.record));
  }
}

void SlotHomes::find_writers(uint32_t slot, std::vector<const Task*> newest_first,
                             const SlotRecord& record, std::vector<Home>& homes) {
  // The task of a removed service of this name may still be running.
  if (!record.homes.empty() && record.homes.front().service != service_.id) {
    if (const Task* task = store_.task(record.homes.front().task)) newest_first.push_back(task);
  }
  const ServiceLabels labels = parse_slot_labels(service_.spec);
  std::set<NodeId> succeeded_on;
  for (const Task* task : newest_first) {
    // The operator has given up such a task, or the slot had moved before this rule applied.
    const size_t beside = task->is_over() ? 0 : succeeded_on.count(task->node_id);
    const bool superseded = succeeded_on.size() > beside && (!is_wanted(*task) || task->is_over());
    if (task->status.running_at != WallTime()) succeeded_on.insert(task->node_id);
    if (superseded || !may_be_running(store_, *task)) continue;
    const Node& node = *store_.node(task->node_id);
    if (is_in_doubt(*task)) {
      if (std::ranges::count(homes, node.id, &Home::node) == 0) {
        // The first home decides, and another node's release must not end the wait.
        const bool first = !homes.empty() && homes.front().released;
        homes.insert(first ? homes.begin() : homes.end(),
                     Home{node.id, task->id, node.description.hostname, task->created_at, "",
                          labels.releases(task->id), true});
      }
      retained_.insert(task);
      if (std::ranges::find(homes, node.id, &Home::node)->released) continue;
    }
    writers_[slot].push_back(task);
  }
}

std::span<const Task* const> SlotHomes::writers(uint32_t slot) const {
  const auto found = writers_.find(slot);
  if (found == writers_.end()) return {};
  return found->second;
}

std::vector<Home> SlotHomes::select_homes(const std::vector<RecordedHome>& recorded) {
  std::vector<Home> out;
  // Without volumes, only the newest node is a home, and only of a stable or declared slot.
  for (const RecordedHome& home : recorded) {
    const auto volume = std::ranges::find_if(home.volumes, [this](const auto& names) {
      return container_.local_volumes.contains(names.first) || is_anonymous_data(names.first) ||
             (container_.data_paths.contains(names.first) && stays_with_binds(service_.spec));
    });
    const bool has_volume = volume != home.volumes.end();
    const bool ties = &home == recorded.data() && (stable_ || home.declared) &&
                      (home.service == service_.id || container_.has_bind_mounts);
    if ((!has_volume && !ties) || std::ranges::count(out, home.node, &Home::node) != 0) continue;
    const Node* node = store_.node(home.node);
    out.push_back({home.node, home.task,
                   node == nullptr ? home.hostname : node->description.hostname, home.since,
                   has_volume ? volume->second : "", home.released});
    if (const Task* task = store_.task(home.task)) retained_.insert(task);
  }
  return out;
}

std::span<const Home> SlotHomes::of(uint32_t slot) const {
  const auto found = homes_.find(slot);
  return found == homes_.end() ? std::span<const Home>() : std::span<const Home>(found->second);
}

std::vector<Home> SlotHomes::left_behind(uint32_t slot) const {
  std::vector<Home> out;
  const auto current = current_nodes_.find(slot);
  if (current == current_nodes_.end()) return out;
  for (const Home& home : of(slot)) {
    if (home.node == current->second || home.released || home.volume.empty()) continue;
    const Node* same_host = rejoined(home);
    if (same_host == nullptr || same_host->id != current->second) out.push_back(home);
  }
  return out;
}

bool SlotHomes::is_movable() const {
  const bool is_pinned = !pin_in(service_.spec.task.placement.constraints).empty();
  const bool has_data = has_volumes() || stays_ || !container_.data_paths.empty();
  return !container_.has_device && (is_pinned || (has_data && service_.spec.replicas == 1));
}

bool SlotHomes::has_remote_home() const {
  return std::ranges::any_of(homes_, [this](const auto& item) {
    const auto& [slot, homes] = item;
    const auto current = current_nodes_.find(slot);
    return current == current_nodes_.end() || homes.size() > 1 ||
           homes.front().node != current->second;
  });
}

bool SlotHomes::is_settled() const {
  for (const auto& [slot, homes] : homes_) {
    const auto current = current_nodes_.find(slot);
    for (const Home& home : homes) {
      const bool left = current != current_nodes_.end() && home.node != current->second;
      if (left || home.released) return false;
    }
  }
  return changed_records_.empty();
}

std::string SlotHomes::node_name(const Home& home) const {
  return home.hostname.empty() ? store_.node_name(home.node) : printable(home.hostname);
}

const Node* SlotHomes::rejoined(const Home& home) const {
  const Node* own = store_.node(home.node);
  if (own != nullptr && own->status.state != NodeState::kDown) return nullptr;
  if (home.hostname.empty()) return nullptr;
  const Node* found = nullptr;
  for (const Node* node : store_.nodes()) {
    const WallTime since = found == nullptr ? home.since : found->created_at;
    const bool namesake = node != own && node->description.hostname == home.hostname;
    if (namesake && node->created_at > since) found = node;
  }
  return found;
}

std::string SlotHomes::describe(const Home& home) const {
  return "data stayed behind on node " + node_name(home) +
         (is_data_path(home.volume) ? " (path " : " (volume ") + printable(home.volume) + ")";
}

std::string SlotHomes::release_command(std::span<const Home> homes) const {
  std::vector<Home> released(homes.begin(), homes.end());
  for (const auto& [slot, others] : homes_) {
    std::ranges::copy_if(others, std::back_inserter(released), &Home::released);
  }
  std::string ids = join(released | std::views::take(kMaxReleasesInCommand), ",",
                         [](const Home& home) { return home.task.view().substr(0, kShortTaskId); });
  if (has_recovery_token(store_, service_)) ids += "," + recovery_token(store_);
  std::string command = "`shoal service update ";
  for (const std::string& text : service_.spec.task.placement.constraints) {
    // The managers themselves replace the pin of a deployment (control/kept_data.h).
    const bool is_own_pin = text.starts_with(kPinPrefix) && is_project_server(service_.spec);
    if (homes.size() != 1 || is_own_pin || !names_one_node(text)) continue;
    Node old{.id = homes.front().node};
    old.description.hostname = homes.front().hostname;
    const Node* const namesake = rejoined(homes.front());
    const Constraint constraint = *Constraint::parse(text);
    if (!constraint.allows(old) || (namesake != nullptr && constraint.allows(*namesake))) continue;
    command += "--constraint-rm " + as_shell_word(text) + " ";
  }
  return command + "--label-add " + std::string(kReleaseLabel) + "=" + ids + " " +
         service_.spec.name + "`";
}

TaskId SlotHomes::predecessor(const SlotKey& slot) const {
  const auto holder = address_holders_.find(slot);
  const bool ended = holder != address_holders_.end() && holder->second->is_over();
  return ended ? holder->second->id : TaskId();
}

const Endpoint* SlotHomes::unused_endpoint(std::span<const Task* const> tasks) const {
  const auto is_used = [this](const NetworkId& id) {
    const Network* ingress = service_.has_ingress() ? store_.ingress() : nullptr;
    return (ingress != nullptr && ingress->id == id) ||
           std::ranges::count(service_.spec.task.networks, id, &NetworkUse::network) != 0;
  };
  for (const Task* task : tasks) {
    if (!task->is_over()) continue;
    for (const Endpoint* endpoint : store_.endpoints_of_task(task->id)) {
      const bool passed_on = predecessor(key_of(service_, *task)) == task->id;
      if (!passed_on || !is_used(endpoint->network_id)) return endpoint;
    }
  }
  return nullptr;
}

}  // namespace shoal::manager
