#include "manager/control/copy_choice.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "manager/control/data_moves.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/sole_slot.h"
#include "manager/scheduler/scheduler.h"
#include "manager/store/cluster_version.h"
#include "model/data_ties.h"
#include "model/project_data.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager::control {
namespace {

bool home_has_storage(const RecordedHome& home, const std::string& name) {
  return std::ranges::any_of(home.volumes, [&](const auto& each) {
    return is_below(name, each.second) || is_below(each.second, name);
  });
}

// Returns the records of the other slots that keep their data in one of `names` on the node.
std::vector<const SlotRecord*> slots_sharing(const Store& store, const SlotRecord& own,
                                             const NodeId& node,
                                             const std::vector<std::string>& names) {
  std::vector<const SlotRecord*> out;
  for (const auto& [key, record] : store.slot_records()) {
    if (record.homes.empty() || record.homes.front().node != node) continue;
    if (record.service == own.service && record.slot == own.slot) continue;
    const auto has_it = [&home = record.homes.front()](const std::string& name) {
      return home_has_storage(home, name);
    };
    if (std::ranges::any_of(names, has_it) && store.service_named(record.service) != nullptr) {
      out.push_back(&record);
    }
  }
  return out;
}

std::vector<std::string> storage_names_of(const RecordedHome& home) {
  std::vector<std::string> names;
  names.reserve(home.volumes.size());
  for (const auto& [key, name] : home.volumes) names.push_back(name);
  return names;
}

// The report also knows the original of a path that leads through a symbolic link.
std::string original_on_node(const Store& store, const NodeId& node, const std::string& copy) {
  const DataCopy* const reported = store.copy_on(node, copy);
  const bool is_known = reported != nullptr && !reported->original.empty();
  return is_known ? reported->original : original_of_copy(copy);
}

// A host that has joined again has its disks, and its operator was told to check them.
bool is_same_host(const Store& store, const RecordedHome& home, const Node& node) {
  const Node* const own = store.node(home.node);
  return (own == nullptr || own->status.state == NodeState::kDown) &&
         home.hostname == node.description.hostname;
}

Status check_chosen_copies(const Store& store, const Node& node, const CopyChoice& choice,
                           const std::vector<std::string>& names) {
  constexpr char kList[] = "see `shoal volume ls --all-nodes`";
  const std::string host = store.node_name(node.id);
  // A node reports neither the paths that have no mark, nor those that 0.6.0 has set aside.
  const auto may_have = [&](const std::string& name) {
    const DataCopy* const copy = store.copy_on(node.id, name);
    return name.starts_with('/') || (copy != nullptr && !copy->only_mark);
  };
  std::set<std::string> originals;
  for (const std::string& copy : choice.copies) {
    const std::string original = original_on_node(store, node.id, copy);
    if (std::ranges::count(names, original) == 0) {
      return invalid_argument(
          format("{} is not a copy that was set aside from this service's "
                 "storage: omit it to use the node's present files, or {}",
                 printable(copy), kList));
    }
    if (!may_have(copy)) {
      return not_found(format("node {} has no copy {}: {}", host, printable(copy), kList));
    }
    if (originals.insert(original).second) continue;
    return invalid_argument(
        format("two copies of {} are named: choose one", storage_title(printable(original))));
  }
  if (!choice.copies.empty() || std::ranges::any_of(names, may_have)) return ok_status();
  return not_found(
      format("node {} has reported no files in {}: {}, and try again in a few seconds "
             "if you have just copied them",
             host, storage_title(printable(names.front())), kList));
}

// A slot that shares the chosen storage follows if the choice names all of its data.
bool can_follow(const Store& store, const SlotRecord& other, const std::vector<std::string>& names,
                const Node& node) {
  const ServiceSpec& spec = store.service_named(other.service)->spec;
  const auto is_named = [&](const auto& storage) {
    return std::ranges::any_of(
        names, [&](const std::string& name) { return is_below(storage.second, name); });
  };
  TaskSpec task = spec.task;
  task.placement.constraints = repinned(task.placement.constraints, node);
  // Other replicas each use their node's own copy.
  return spec.mode == ServiceMode::kReplicated && (spec.replicas <= 1 || is_project_server(spec)) &&
         !opts_out_of_data_rules(spec) &&
         std::ranges::all_of(other.homes.front().volumes, is_named) &&
         !Scheduler::excludes(node, task);
}

// The other slots that share the data of the choice's slot, and that the choice concerns.
struct SharingSlots {
  std::vector<const SlotRecord*> following;
  std::vector<const SlotRecord*> staying;
};

SharingSlots slots_of_choice(const Store& store, const SlotRecord& record, const CopyChoice& choice,
                             const Node& node) {
  SharingSlots out;
  if (record.homes.empty()) return out;
  const RecordedHome& home = record.homes.front();
  if (home.node == node.id && choice.copies.empty()) return out;
  const std::vector<std::string> names = storage_names_of(home);
  for (const SlotRecord* other : slots_sharing(store, record, home.node, names)) {
    // The files cannot come back while any task uses their place.
    const bool follows = home.node == node.id || can_follow(store, *other, names, node);
    (follows ? out.following : out.staying).push_back(other);
  }
  return out;
}

// The old task would wait for the new one, which waits for the files.
Status check_stops_first(const Store& store, const ServiceId& id, const ServiceSpec& spec,
                         const Node& node) {
  const auto runs_there = [&](const Task* task) {
    return task->node_id == node.id && !task->is_over() &&
           task->status.state >= TaskState::kStarting;
  };
  if (spec.update.order != UpdateOrder::kStartFirst ||
      std::ranges::none_of(store.tasks_of(id), runs_there)) {
    return ok_status();
  }
  return conflict(
      format("service {} starts a new task beside the one that uses the files: first "
             "run `shoal service update --update-order stop-first {}`",
             spec.name, spec.name));
}

// Only its pin ties a job to the data. Returns the jobs that would stay with the copy on `from`.
std::vector<const Service*> jobs_pinned_to(const Store& store, const RecordedHome& from,
                                           const SummarizeContainer& summarize) {
  std::vector<const Service*> out;
  const auto is_named = [&](const std::string& name) {
    return std::ranges::any_of(from.volumes,
                               [&](const auto& each) { return is_below(name, each.second); });
  };
  for (const Service* job : store.services()) {
    if (!job->is_job() || pin_in(job->spec.task.placement.constraints) != from.node.str()) continue;
    ContainerSummary container = summarize(job->spec.task);
    container.local_volumes.merge(container.data_paths);
    container.local_volumes.merge(container.read_only_paths);
    const std::set<std::string>& names = container.local_volumes;
    if (!names.empty() && std::ranges::all_of(names, is_named)) out.push_back(job);
  }
  return out;
}

std::vector<CopyOrder> chosen_orders(const Store& store, const RecordedHome& home,
                                     const ContainerSummary& container) {
  std::set<std::string> names = container.data_paths;
  names.insert(container.read_only_paths.begin(), container.read_only_paths.end());
  for (const auto& [key, name] : home.volumes) names.insert(name);
  std::vector<CopyOrder> out;
  for (const std::string& name : names) {
    CopyOrder order{name, CopyOrder::Kind::kChosen, home.task.str(), home.chosen_at};
    for (const std::string& copy : home.chosen_copies) {
      if (original_on_node(store, home.node, copy) == name) order.source = copy;
    }
    out.push_back(std::move(order));
  }
  return out;
}

}  // namespace

Result<std::vector<std::string>> prepare_copy_choice(const Store& store, const Service& before,
                                                     const CopyChoice& choice,
                                                     const SummarizeContainer& summarize,
                                                     ServiceSpec& next) {
  SHOAL_TRY(require_version(store, ClusterVersion::k0_7, "`shoal service use-copy`"));
  const std::string& name = before.spec.name;
  if (before.spec.mode != ServiceMode::kReplicated) {
    return invalid_argument(format(
        "service {} is a job or a global service, which uses the live copy on each of its nodes: "
        "choose the nodes with a constraint, or remove the outdated copy",
        name));
  }
  if (!present_slots(store, before).contains(choice.slot)) {
    return invalid_argument(
        format("service {} has no slot {}: see `shoal service ps {}`", name, choice.slot, name));
  }
  const Node& node = *SHOAL_TRY(store.find_node(choice.node));
  std::vector<std::string> warnings;
  std::vector<std::string>& constraints = next.task.placement.constraints;
  const std::vector<std::string> earlier = std::exchange(constraints, repinned(constraints, node));
  for (const std::string& text : earlier) {
    if (text.starts_with(kPinPrefix) || std::ranges::count(constraints, text) != 0) continue;
    warnings.push_back(
        format("{} loses the constraint {}: change it in your files too", name, printable(text)));
  }
  if (const auto obstacle = Scheduler::excludes(node, next.task)) {
    return conflict(
        format("node {} cannot run service {} ({}): change the node or the service first",
               store.node_name(node.id), name, obstacle->reason));
  }
  SlotHistory history(store, before, summarize);
  const SlotRecord record = history.stored(choice.slot);
  const std::vector<std::string> names =
      storage_names_of(history.declare(choice.slot, node.id, {}, {}).homes.front());
  if (names.empty() && summarize(next.task).data_paths.empty()) {
    return invalid_argument(format(
        "service {} has no data on any node: choose its node with a constraint instead", name));
  }
  if (!names.empty() || !choice.copies.empty()) {
    SHOAL_TRY(check_chosen_copies(store, node, choice, names));
  }
  const SharingSlots sharing = slots_of_choice(store, record, choice, node);
  if (!choice.copies.empty()) SHOAL_TRY(check_stops_first(store, before.id, next, node));
  for (const SlotRecord* other : sharing.following) {
    const Service& service = *store.service_named(other->service);
    if (!choice.copies.empty()) SHOAL_TRY(check_stops_first(store, service.id, service.spec, node));
    if (service.id == before.id || warnings.size() >= kMaxSlotsInWarning) continue;
    warnings.push_back(format("task {}.{} shares this data, and also starts from that copy",
                              other->service, other->slot));
  }
  for (const SlotRecord* other : sharing.staying) {
    if (warnings.size() >= kMaxSlotsInWarning) break;
    warnings.push_back(format(
        "task {}.{} shares this data, and stays with the copy on node {}: to let it follow, run {}",
        other->service, other->slot, printable(other->homes.front().hostname),
        use_copy_command(other->service, other->slot, node_argument(store, node))));
  }
  return warnings;
}

Status record_copy_choice(const Store& store, const CopyChoice& choice,
                          const SummarizeContainer& summarize, Command& command) {
  auto& update = std::get<UpdateService>(command.operation);
  // An earlier try of this request has made the choice, and its copies may be back already.
  if (update.spec == store.service(update.id)->spec) return ok_status();
  const Service service{.id = update.id, .spec = update.spec};
  std::array<uint8_t, 16> random{};
  SeededRng(~command.seed).fill(random);  // The seed itself generates the IDs of the VIPs.
  const Node* const node = SHOAL_TRY(store.find_node(choice.node));
  const SlotRecord stored = SlotHistory(store, service, summarize).stored(choice.slot);
  std::set<ServiceId> changed{update.id};
  const auto add_follower = [&](const Service& other) {
    if (!changed.insert(other.id).second) return;
    update.followers.push_back({other.id, other.version, other.spec.labels,
                                repinned(other.spec.task.placement.constraints, *node),
                                other.stopped});
  };
  // All slots get the same order, so that the node carries it out once.
  const auto add_slot = [&](const Service& owner, uint32_t slot) {
    SlotRecord record =
        SlotHistory(store, owner, summarize)
            .declare(slot, node->id, TaskId::from_random(random), command.proposed_at);
    set_chosen(store, owner.spec, command.proposed_at, record);
    record.homes.front().chosen_copies = choice.copies;
    update.slots.push_back(std::move(record));
  };
  add_slot(service, choice.slot);
  const SharingSlots sharing = slots_of_choice(store, stored, choice, *node);
  for (const SlotRecord* other : sharing.following) {
    const Service& owner = *store.service_named(other->service);
    add_slot(owner, other->slot);
    add_follower(owner);
  }
  if (!stored.homes.empty() && stored.homes.front().node != node->id) {
    for (const Service* job : jobs_pinned_to(store, stored.homes.front(), summarize)) {
      add_follower(*job);
    }
  }
  if (records_that_fit(update.slots).size() == update.slots.size()) return ok_status();
  return conflict(
      format("too many replicas share the data of service {} for one command", update.spec.name));
}

void repin_declared(const Store& store, const Service& before, bool repeats_label,
                    ServiceSpec& next) {
  std::vector<std::string>& constraints = next.task.placement.constraints;
  const std::string pin = pin_in(constraints);
  if (next.mode != ServiceMode::kReplicated || next.replicas > 1) return;
  // A node that this update's constraints name is the operator's choice, except in a project's pin.
  const std::vector<std::string>& earlier = before.spec.task.placement.constraints;
  const auto is_new = [&earlier](const std::string& text) {
    return names_one_node(text) && !std::ranges::contains(earlier, text);
  };
  if ((pin.empty() || !is_project_server(next)) && std::ranges::any_of(constraints, is_new)) return;
  const std::map<uint32_t, NodeId> nodes = parse_service_labels(next).data_nodes;
  if (!repeats_label && nodes == parse_service_labels(before.spec).data_nodes) return;
  const uint32_t slot = std::max(find_sole_slot(store, next), 1U);
  const Node* const node = nodes.contains(slot) ? store.node(nodes.at(slot)) : nullptr;
  if (node != nullptr) constraints = repinned(constraints, *node);
}

void set_chosen(const Store& store, const ServiceSpec& spec, WallTime now, SlotRecord& record) {
  const auto stored = store.slot_records().find({record.service, record.slot});
  if (stored != store.slot_records().end() && !stored->second.homes.empty()) {
    note_left_home(store, spec, stored->second.homes.front(), record);
  }
  RecordedHome& home = record.homes.front();
  home.chosen_at = now;
  const auto report = store.node_copies().find(home.node);
  if (report == store.node_copies().end()) return;
  // Another clock has dated the marks.
  for (const DataCopy& copy : report->second.copies) {
    if (copy.state != CopyState::kOutdated || !home_has_storage(home, copy.name)) continue;
    home.chosen_at = std::max(home.chosen_at, copy.since + Duration(1));
  }
}

std::vector<CopyOrder> orders_for_task(const Store& store, const Service& service, const Task& task,
                                       const SummarizeContainer& summarize) {
  std::vector<CopyOrder> out;
  if (task.status.state >= TaskState::kRunning || service.spec.mode != ServiceMode::kReplicated) {
    return out;
  }
  const auto found = store.slot_records().find({service.spec.name, task.slot});
  const Node* const node = store.node(task.node_id);
  const TaskSpec* const spec = service.task_of(task.revision);
  if (found == store.slot_records().end() || node == nullptr || spec == nullptr) return out;
  const SlotRecord& record = found->second;
  const ContainerSummary container = summarize(*spec);
  const std::map<std::string, std::string> here =
      volumes_on_node(container, service, task.slot, *node);
  // The record may not show a release yet.
  const ServiceLabels labels = parse_slot_labels(service.spec);
  // The record has named another node since the task was placed, so nobody wants an empty start.
  const bool is_overtaken = !record.homes.empty() && record.homes.front().declared &&
                            std::ranges::count(record.counted, task.id) != 0;
  // Several replicas use the files that each node has in a bound path.
  const bool owns_paths = service.spec.replicas <= 1 || is_project_server(service.spec);
  std::set<std::string> seen;  // The newest home with a volume or a path has its data.
  for (const RecordedHome& home : record.homes) {
    if (&home == record.homes.data() && home.node == node->id && home.chosen_at != WallTime()) {
      return chosen_orders(store, home, container);
    }
    const bool starts_empty =
        (home.released || labels.releases(home.task) || !opts_out_of_data_rules(service.spec)) &&
        !is_same_host(store, home, *node);
    for (const auto& [key, recorded] : home.volumes) {
      const bool is_data = !key.starts_with('/') || container.data_paths.contains(key);
      if (!is_data || !seen.insert(key).second) continue;
      const std::string& name = here.contains(key) ? here.at(key) : recorded;
      if (home.node == node->id || is_overtaken) {
        out.push_back({name, CopyOrder::Kind::kRecorded});
      } else if (starts_empty && (owns_paths || !key.starts_with('/')) &&
                 slots_sharing(store, record, node->id, {name}).empty()) {
        out.push_back({name, CopyOrder::Kind::kEmpty, home.task.str()});
      }
    }
  }
  return out;
}

}  // namespace shoal::manager::control
