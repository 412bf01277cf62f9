#include "manager/orchestrator/slot_history.h"

#include <algorithm>

#include "manager/orchestrator/slots.h"
#include "manager/store/cluster_version.h"
#include "model/project_data.h"
#include "model/slot_volumes.h"

namespace shoal::manager {
namespace {

// With these limits, the records take less than 512 KiB of a raft entry.
constexpr size_t kMaxVolumeBytesOfHome = size_t{16} << 10;
constexpr size_t kRecordBytesOfCommand = size_t{128} << 10;
constexpr size_t kBytesOfEntry = 32;  // an ID, or the framing of a volume

size_t bytes_of_home(const RecordedHome& home) {
  size_t bytes = home.hostname.size() + 4 * kBytesOfEntry;
  for (const std::string& path : home.shared_paths) bytes += path.size() + kBytesOfEntry;
  for (const auto& [key, name] : home.volumes) bytes += key.size() + name.size() + kBytesOfEntry;
  return bytes;
}

// A task that ends before it runs may not have brought back the copies that an operator chose.
bool leaves_choice_open(const SlotRecord& record, const Task& task) {
  return task.is_over() && task.status.running_at == WallTime() && !record.homes.empty() &&
         !record.homes.front().chosen_copies.empty();
}

bool has_certainly_run(const Task* task) {
  return task->is_over() || task->status.running_at != WallTime();
}

bool is_counted(const SlotRecord& record, const Task& task) {
  // A task that still runs is no history, even if its leader's clock was behind.
  return std::ranges::count(record.counted, task.id) != 0 ||
         (task.is_over() && task.created_at < record.counted_before);
}

void set_counted(std::span<const Task* const> newest_first, SlotRecord& record) {
  record.counted.clear();
  record.counted_before = {};
  for (const Task* task : newest_first) {
    if (record.counted.size() == kMaxCountedTasks) {
      record.counted_before = {task->created_at.nanoseconds + 1};
      break;
    }
    record.counted.push_back(task->id);
  }
}

void add_newest_home(RecordedHome newest, std::vector<RecordedHome>& homes) {
  for (RecordedHome& home : homes) {
    if (home.node != newest.node) continue;
    for (const auto& volume : newest.volumes) home.volumes.erase(volume.first);
  }
  std::erase_if(homes, [](const RecordedHome& home) { return home.volumes.empty(); });
  homes.insert(homes.begin(), std::move(newest));
  if (homes.size() > kMaxHomesOfSlot) homes.pop_back();
}

// A node that was down can report a task after its successor has run.
void add_earlier_home(RecordedHome earlier, std::vector<RecordedHome>& homes) {
  const bool known = std::ranges::count(homes, earlier.node, &RecordedHome::node) != 0;
  if (known || earlier.volumes.empty() || homes.size() >= kMaxHomesOfSlot) return;
  homes.push_back(std::move(earlier));
}

// Binds and anonymous volumes tie a slot only to the last node on which it had them. It has left
// the others while it had several replicas, had opted out, or ran under an older release.
void forget_earlier_ties(std::vector<RecordedHome>& homes) {
  const auto is_tie = [](const auto& storage) {
    return is_anonymous_key(storage.first) || is_data_path(storage.first);
  };
  NodeId last;
  for (RecordedHome& home : homes) {
    if (last.empty() && std::ranges::any_of(home.volumes, is_tie)) last = home.node;
    if (home.node != last) std::erase_if(home.volumes, is_tie);
  }
}

// A container without a hostname is named after its ID.
std::string last_hostname(std::span<const Task* const> newest_first) {
  constexpr size_t kHostnameDigits = 12;
  std::string failed;
  for (const Task* task : newest_first) {
    std::string name = task->status.container.substr(0, kHostnameDigits);
    if (!name.empty() && task->status.running_at != WallTime()) return name;
    if (failed.empty() && task->status.state == TaskState::kFailed) failed = std::move(name);
  }
  return failed;
}

}  // namespace

bool may_have_run(const Task& task, bool stable) {
  const TaskStatus& status = task.status;
  if (task.node_id.empty() || status.state == TaskState::kPending) return false;
  if (!task.is_over()) return stable || status.state >= TaskState::kStarting;
  return status.running_at != WallTime() ||
         (status.state != TaskState::kRejected && !status.container.empty());
}

std::map<std::string, std::string> volumes_on_node(const ContainerSummary& container,
                                                   const Service& service, uint32_t slot,
                                                   const Node& node) {
  std::map<std::string, std::string> out;
  for (const std::string& volume : container.local_volumes) {
    const bool plain = container.expand_volume == nullptr;
    out[volume] = plain ? volume : container.expand_volume(volume, service, slot, node);
  }
  return out;
}

std::vector<std::string> shared_paths_of(const SlotRecord& record, const Service& service) {
  if (record.homes.empty() || record.homes.front().service != service.id) return {};
  return record.homes.front().shared_paths;
}

void note_left_home(const Store& store, const ServiceSpec& spec, RecordedHome home,
                    SlotRecord& record) {
  const RecordedHome& present = record.homes.front();
  // Storage that the service no longer mounts has no newer copy.
  std::erase_if(home.volumes,
                [&](const auto& storage) { return !present.volumes.contains(storage.first); });
  const bool has_one_copy = spec.replicas <= 1 || is_project_server(spec);
  if (home.node == present.node || home.volumes.empty() || !has_one_copy ||
      opts_out_of_data_rules(spec) || !require_version(store, ClusterVersion::k0_7, "").ok()) {
    return;
  }
  home.since = present.since;
  std::erase_if(record.left, [&](const RecordedHome& each) { return each.node == present.node; });
  record.left.insert(record.left.begin(), std::move(home));
  if (record.left.size() > kMaxLeftHomes) record.left.pop_back();
}

std::vector<SlotRecord> records_that_fit(std::span<const SlotRecord> records) {
  std::vector<SlotRecord> out;
  size_t bytes = 0;
  for (const SlotRecord& record : records) {
    if (bytes >= kRecordBytesOfCommand) break;
    out.push_back(record);
    bytes += record.service.size() + (1 + record.counted.size()) * kBytesOfEntry;
    bytes += record.task_hostname.size() + record.image.size() + record.image_name.size();
    for (const RecordedHome& home : record.homes) bytes += bytes_of_home(home);
    for (const RecordedHome& home : record.left) bytes += bytes_of_home(home);
  }
  return out;
}

SlotHistory::SlotHistory(const Store& store, const Service& service,
                         const SummarizeContainer& summarize)
    : store_(store),
      service_(service),
      summarize_(summarize),
      labels_(parse_slot_labels(service.spec)) {}

SlotRecord SlotHistory::stored(uint32_t slot) const {
  const auto found = store_.slot_records().find({service_.spec.name, slot});
  if (found != store_.slot_records().end()) return found->second;
  return {.service = service_.spec.name, .slot = slot};
}

const ContainerSummary& SlotHistory::container_of(uint64_t revision) {
  const auto [container, fresh] = containers_.try_emplace(revision);
  const TaskSpec* spec = service_.task_of(revision);
  if (fresh && spec != nullptr) container->second = summarize_(*spec);
  return container->second;
}

RecordedHome SlotHistory::home_of(const Task& task, const SlotRecord& record) {
  const ContainerSummary& container = container_of(task.revision);
  const Node unknown{.id = task.node_id};
  const Node* node = store_.node(task.node_id);
  if (node == nullptr) {
    const auto former = store_.former_nodes().find(task.node_id);
    node = former == store_.former_nodes().end() ? &unknown : &former->second;
  }
  RecordedHome out{task.node_id, node->description.hostname, service_.id, task.id, task.created_at};
  out.released = labels_.releases(task.id);
  auto storage = volumes_on_node(container, service_, task.slot, *node);
  // A node creates the source of a bind only when the container starts.
  const bool unused = task.is_over() && task.status.running_at == WallTime();
  // A node rejects the task unless it shares the paths that the slot's last task shared.
  std::vector<std::string> shared = task.status.shared_paths;
  if (keeps_anonymous_volumes(service_.spec)) {
    if (shared.empty()) shared = shared_paths_of(record, service_);
    for (const auto& [target, name] : task.status.anonymous_volumes) {
      storage.emplace(anonymous_key(target), name);
    }
  }
  for (const std::string& path : container.data_paths) {
    if (std::ranges::count(shared, path) != 0) {
      out.shared_paths.push_back(path);
    } else if (!unused && stays_with_binds(service_.spec)) {
      storage.emplace(path, path);
    }
  }
  size_t bytes = 0;
  for (const auto& [key, name] : storage) {
    bytes += key.size() + name.size() + kBytesOfEntry;
    if (bytes <= kMaxVolumeBytesOfHome) out.volumes.emplace(key, name);
  }
  return out;
}

void SlotHistory::complete_newest_home(SlotRecord& record) {
  RecordedHome& home = record.homes.front();
  const Task* task = home.service == service_.id ? store_.task(home.task) : nullptr;
  // The volumes of a task that has ended may have been removed since.
  const bool of_project = is_project_server(service_.spec);
  if (task == nullptr || (task->is_over() && !of_project)) return;
  const RecordedHome complete = home_of(*task, record);
  for (const auto& storage : complete.volumes) {
    const bool is_mounted = is_anonymous_key(storage.first) && !task->is_over();
    if (is_mounted || is_data_path(storage.first)) home.volumes.insert(storage);
  }
  if (!complete.shared_paths.empty()) home.shared_paths = complete.shared_paths;
  for (const std::string& path : complete.shared_paths) {
    for (RecordedHome& each : record.homes) each.volumes.erase(path);
  }
}

void SlotHistory::describe_server(std::span<const Task* const> newest_first, SlotRecord& record) {
  const RecordedHome& home = record.homes.front();
  const Task* task = home.service == service_.id ? store_.task(home.task) : nullptr;
  if (task == nullptr || !keeps_identity(service_.spec, container_of(task->revision))) return;
  const std::string labelled = labelled_hostname(service_.spec, record.slot);
  if (!labelled.empty()) record.task_hostname = labelled;
  if (record.task_hostname.empty()) record.task_hostname = last_hostname(newest_first);
  const auto name = service_.spec.labels.find(kImageLabel);
  const bool ran = task->revision == service_.revision && task->status.running_at != WallTime();
  if (!ran || name == service_.spec.labels.end()) return;
  record.image = service_.spec.task.image;
  record.image_name = name->second;
}

SlotHistory::Update SlotHistory::update(uint32_t slot, std::span<const Task* const> newest_first) {
  Update out{stored(slot), {}};
  SlotRecord& record = out.record;
  // A removed service can keep a task on a down node for longer than its successor exists.
  const auto is_of_successor = [this](const RecordedHome& home) {
    return home.service != service_.id && home.since > service_.created_at;
  };
  if (store_.service(service_.id) == nullptr &&
      std::ranges::any_of(record.homes, is_of_successor)) {
    return out;
  }
  for (RecordedHome& home : record.homes) {
    // Removing the label undoes a release that has had no effect yet. Removing the service does
    // not.
    home.released = labels_.releases(home.task) || (home.released && home.service != service_.id);
  }
  std::vector<const Task*> uncertain;
  std::vector<const Task*> counted;
  std::vector<std::pair<const Task*, bool>> fresh;  // with whether a successor was counted before
  bool succeeded = false;
  const bool waits =
      labels_.stable || stays_with_data(service_.spec, container_of(service_.revision));
  for (const Task* task : newest_first) {
    if (is_counted(record, *task)) {
      succeeded = true;
      counted.push_back(task);
    } else if (!may_have_run(*task, waits) || leaves_choice_open(record, *task)) {
      continue;
    } else if (counted.empty() && !has_certainly_run(task)) {
      uncertain.push_back(task);
    } else {
      fresh.emplace_back(task, succeeded && (task->is_over() || !is_wanted(*task)));
      counted.push_back(task);
    }
  }
  // Before the slot had a record, a newer task may have failed on another node than its data's.
  if (record.homes.empty()) {
    std::ranges::stable_partition(fresh, [](const std::pair<const Task*, bool>& entry) {
      return is_wanted(*entry.first) && is_serving(entry.first->status);
    });
  }
  for (auto it = fresh.rbegin(); it != fresh.rend(); ++it) {
    (it->second ? add_earlier_home : add_newest_home)(home_of(*it->first, record), record.homes);
  }
  // Forgetting a task is no reason to write a record that has homes.
  if (!fresh.empty() || record.homes.empty()) set_counted(counted, record);
  if (!record.homes.empty()) {
    complete_newest_home(record);
    if (is_project_server(service_.spec)) {
      describe_server(newest_first, record);
    } else {
      forget_earlier_ties(record.homes);
    }
  }
  out.presumed = record.homes;
  for (auto it = uncertain.rbegin(); it != uncertain.rend(); ++it) {
    add_newest_home(home_of(**it, record), out.presumed);
  }
  return out;
}

SlotRecord SlotHistory::declare(uint32_t slot, const NodeId& node, const TaskId& id, WallTime now) {
  Task nominal{.id = id, .revision = service_.revision, .slot = slot, .node_id = node};
  nominal.created_at = now;
  SlotRecord record = stored(slot);
  // The newest name of each anonymous volume holds on the declared node too.
  for (const RecordedHome& home : record.homes) {
    for (const auto& [key, name] : home.volumes) {
      if (!is_anonymous_key(key)) continue;
      nominal.status.anonymous_volumes.emplace(key.substr(kAnonymousKeyPrefix.size()), name);
    }
  }
  record.homes = {home_of(nominal, {})};
  record.homes.front().declared = true;
  std::vector<const Task*> tasks = store_.tasks_of(service_.id);
  std::erase_if(tasks,
                [slot](const Task* task) { return task->slot != slot || is_pending(*task); });
  std::ranges::sort(tasks, [](const Task* a, const Task* b) { return is_older(*b, *a); });
  set_counted(tasks, record);
  return record;
}

}  // namespace shoal::manager
