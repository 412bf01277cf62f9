#include "manager/orchestrator/slot_homes.h"

#include <algorithm>

#include "manager/store/stable_addresses.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

// A task's message and a warning's remedy have at most 1,024 bytes.
constexpr size_t kMaxReleasesInCommand = 40;

// A task that its node has not reported yet may be running. A stable slot does not take that risk.
bool may_have_run(const Task& task, bool stable) {
  const TaskStatus& status = task.status;
  if (task.node_id.empty() || status.state == TaskState::kPending) return false;
  if (!task.is_over()) return stable || status.state >= TaskState::kStarting;
  return status.running_at != WallTime() ||
         (status.state != TaskState::kRejected && !status.container.empty());
}

// Returns, for each revision that has one, a local volume that the current revision uses too.
std::map<uint64_t, std::string> volumes_by_revision(const Service& service,
                                                    const SummarizeContainer& summarize) {
  const std::set<std::string> wanted = summarize(service.spec.task).local_volumes;
  if (wanted.empty()) return {};
  std::map<uint64_t, std::string> out{{service.revision, *wanted.begin()}};
  for (const auto& [revision, spec] : service.former) {
    const std::set<std::string> had = summarize(spec).local_volumes;
    const auto shared = std::ranges::find_first_of(had, wanted);
    if (shared != had.end()) out.emplace(revision, *shared);
  }
  return out;
}

}  // namespace

SlotHomes::SlotHomes(const Store& store, const Service& service,
                     const SummarizeContainer& summarize)
    : store_(store), service_(service) {
  const ServiceLabels labels = parse_slot_labels(service.spec);
  const bool replicated = service.spec.mode == ServiceMode::kReplicated;
  std::map<uint64_t, std::string> volumes;
  if (replicated) volumes = volumes_by_revision(service, summarize);
  stable_ = labels.stable;
  has_volumes_ = !volumes.empty();
  if (!stable_ && !has_volumes_) return;
  std::vector<const Task*> tasks = store.tasks_of(service.id);
  std::ranges::sort(tasks, [](const Task* a, const Task* b) { return is_older(*b, *a); });
  if (has_stable_addresses(store, service.id)) find_address_holders(tasks);
  if (replicated) find_homes(tasks, labels, volumes);
}

void SlotHomes::find_address_holders(std::span<const Task* const> newest_first) {
  for (const Task* task : newest_first) {
    if (store_.endpoints_of_task(task->id).empty()) continue;
    if (address_holders_.try_emplace(key_of(service_, *task), task).second) retained_.insert(task);
  }
}

void SlotHomes::find_homes(std::span<const Task* const> newest_first, const ServiceLabels& labels,
                           const std::map<uint64_t, std::string>& volumes) {
  std::set<SlotKey> dropped;  // slots and their released nodes
  std::set<SlotKey> proven;   // slots and the nodes on which a newer task has certainly run
  for (const Task* task : newest_first) {
    const bool ran = may_have_run(*task, stable_);
    const bool placed = !task->is_over() && task->status.state != TaskState::kPending;
    if ((ran || placed) && task->desired != TaskState::kRemove) {
      current_nodes_.try_emplace(task->slot, task->node_id);
    }
    if (!ran) continue;
    const auto volume = volumes.find(task->revision);
    const bool is_newest = !homes_.contains(task->slot);
    // Without volumes, only the newest node of a stable slot is a home.
    const bool counts = stable_ && (is_newest || of(task->slot)[0].task->node_id == task->node_id);
    if (volume == volumes.end() && !counts) continue;
    std::vector<Home>& homes = homes_[task->slot];
    const auto is_there = [task](const Home& home) { return home.task->node_id == task->node_id; };
    const SlotKey place(task->slot, task->node_id);
    if (!dropped.contains(place) && std::ranges::none_of(homes, is_there)) {
      const bool released = labels.releases(task->id);
      if (released && !is_newest && task->is_over() && !retains(*task)) {
        dropped.insert(place);
      } else {
        homes.push_back({task, volume == volumes.end() ? "" : volume->second, released});
        retained_.insert(task);
      }
    }
    if (dropped.contains(place)) {
      if (task->is_over() && !retains(*task)) released_tasks_.push_back(task->id);
    } else if (task->is_over() || task->status.running_at != WallTime()) {
      // A newer task can still end without having run, and this one is then the record again.
      if (proven.insert(place).second) retained_.insert(task);
    }
  }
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
    if (home.task->node_id == current->second || home.released || home.volume.empty()) continue;
    const Node* same_host = rejoined(home);
    if (same_host == nullptr || same_host->id != current->second) out.push_back(home);
  }
  return out;
}

const Node* SlotHomes::node_of(const Home& home) const {
  const auto former = store_.former_nodes().find(home.task->node_id);
  return former == store_.former_nodes().end() ? store_.node(home.task->node_id) : &former->second;
}

std::string SlotHomes::node_name(const Home& home) const {
  const Node* node = node_of(home);
  const bool named = node != nullptr && !node->description.hostname.empty();
  return named ? printable(node->description.hostname) : store_.node_name(home.task->node_id);
}

const Node* SlotHomes::rejoined(const Home& home) const {
  const Node* own = node_of(home);
  if (own == nullptr) return nullptr;
  if (store_.node(own->id) != nullptr && own->status.state != NodeState::kDown) return nullptr;
  const Node* found = nullptr;
  for (const Node* node : store_.nodes()) {
    const WallTime since = found == nullptr ? home.task->created_at : found->created_at;
    const bool namesake = node != own && node->description.hostname == own->description.hostname;
    if (namesake && node->created_at > since) found = node;
  }
  return found;
}

std::string SlotHomes::describe(const Home& home) const {
  return "data stayed behind on node " + node_name(home) + " (volume " + printable(home.volume) +
         ")";
}

std::string SlotHomes::release_command(std::span<const Home> homes) const {
  std::string ids;
  size_t count = 0;
  const auto add = [&](const Home& home) {
    if (++count > kMaxReleasesInCommand) return;
    ids += (ids.empty() ? "" : ",") + home.task->id.str().substr(0, kShortTaskId);
  };
  for (const Home& home : homes) add(home);
  for (const auto& [slot, others] : homes_) {
    for (const Home& home : others) {
      if (home.released) add(home);
    }
  }
  return "`shoal service update --label-add " + std::string(kReleaseLabel) + "=" + ids + " " +
         service_.spec.name + "`";
}

TaskId SlotHomes::predecessor(const SlotKey& slot) const {
  const auto holder = address_holders_.find(slot);
  const bool ended = holder != address_holders_.end() && holder->second->is_over();
  return ended ? holder->second->id : TaskId();
}

const Endpoint* SlotHomes::unused_endpoint() const {
  const auto is_used = [this](const NetworkId& id) {
    const Network* ingress = service_.has_ingress() ? store_.ingress() : nullptr;
    return (ingress != nullptr && ingress->id == id) ||
           std::ranges::count(service_.spec.task.networks, id, &NetworkUse::network) != 0;
  };
  for (const Task* task : store_.tasks_of(service_.id)) {
    if (!task->is_over()) continue;
    for (const Endpoint* endpoint : store_.endpoints_of_task(task->id)) {
      const bool passed_on = predecessor(key_of(service_, *task)) == task->id;
      if (!passed_on || !is_used(endpoint->network_id)) return endpoint;
    }
  }
  return nullptr;
}

}  // namespace shoal::manager
