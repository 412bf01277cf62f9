#include "manager/orchestrator/forgotten_moves.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>

#include "manager/orchestrator/slot_history.h"
#include "model/data_ties.h"
#include "model/slot_volumes.h"

namespace shoal::manager {
namespace {

// No move takes more slots, so a larger service need not be searched in each plan.
constexpr uint32_t kMaxFollowedSlots = 256;

using StorageNames = std::map<std::string, std::string>;  // as RecordedHome::volumes

// A mark on a directory covers the paths below it.
const DataCopy* outdated_copy_on(const Store& store, const NodeId& node, std::string_view name) {
  for (; !name.empty(); name = name.substr(0, name.rfind('/'))) {
    const DataCopy* copy = store.copy_on(node, name);
    if (copy != nullptr && copy->state == CopyState::kOutdated) return copy;
    if (!name.starts_with('/')) break;
  }
  return nullptr;
}

const DataCopy* newest_mark_on(const Store& store, const NodeId& node, const StorageNames& names) {
  const DataCopy* newest = nullptr;
  for (const auto& [key, name] : names) {
    const DataCopy* copy = outdated_copy_on(store, node, name);
    if (copy != nullptr && (newest == nullptr || copy->since > newest->since)) newest = copy;
  }
  return newest;
}

// Follows the marks of one slot's data, which had `names` on the node `from`. Returns null if they
// end at an unknown node, run in a circle, or lead to a node that has lost a volume.
const Node* follow_marks(const Store& store, const Service& service, uint32_t slot,
                         const ContainerSummary& container, const NodeId& from,
                         const StorageNames& names, std::set<NodeId>& witnesses) {
  std::set<NodeId> visited{from};
  const Node* node = nullptr;
  StorageNames there = names;
  for (const DataCopy* mark = newest_mark_on(store, from, names); mark != nullptr;
       mark = newest_mark_on(store, node->id, there)) {
    node = store.node(mark->moved_to);
    if (node == nullptr || !visited.insert(node->id).second) return nullptr;
    for (const auto& [key, name] : volumes_on_node(container, service, slot, *node)) {
      if (there.contains(key)) there[key] = name;
    }
  }
  if (node == nullptr) return nullptr;
  for (const auto& [key, name] : names) {
    const DataCopy* old = store.copy_on(from, name);
    const bool is_listed = !name.starts_with('/') && !is_anonymous_key(key);
    const bool had_files = old != nullptr && !old->only_mark;
    if (is_listed && had_files && store.copy_on(node->id, there.at(key)) == nullptr) return nullptr;
  }
  witnesses.merge(visited);
  return node;
}

}  // namespace

bool has_outdated_home(const Store& store, const SlotRecord& record) {
  if (record.homes.empty() || record.homes.front().released) return false;
  const RecordedHome& home = record.homes.front();
  const DataCopy* mark = newest_mark_on(store, home.node, home.volumes);
  if (mark == nullptr || home.chosen_at > mark->since) return false;
  return !home.declared || home.since < mark->since;
}

std::optional<ForgottenMove> find_forgotten_move(const Store& store, const Service& service,
                                                 const SummarizeContainer& summarize, Rng& rng,
                                                 WallTime now) {
  if (store.node_copies().empty() || service.is_global() ||
      service.spec.replicas > kMaxFollowedSlots || store.move_of(service.id) != nullptr) {
    return std::nullopt;
  }
  ForgottenMove out;
  std::vector<std::string> constraints = service.spec.task.placement.constraints;
  std::optional<ContainerSummary> container;
  const auto follow = [&](uint32_t slot, const NodeId& from, const StorageNames& names) {
    if (!container) container = summarize(service.spec.task);
    const Node* to = follow_marks(store, service, slot, *container, from, names, out.witnesses);
    // A constraint that was written after the move is the operator's choice.
    if (to != nullptr && service.updated_at < newest_mark_on(store, from, names)->since) {
      constraints = repinned(std::move(constraints), *to);
    }
    return to;
  };
  std::vector<const SlotRecord*> records;
  if (!service.is_job()) records = store.slot_records_of(service.spec.name);
  for (const SlotRecord* record : records) {
    if (!has_outdated_home(store, *record)) continue;
    const RecordedHome& home = record->homes.front();
    const Node* to = follow(record->slot, home.node, home.volumes);
    if (to == nullptr) continue;
    std::array<uint8_t, 16> random{};
    rng.fill(random);
    out.correction.slots.push_back(
        SlotHistory(store, service, summarize)
            .declare(record->slot, to->id, TaskId::from_random(random), now));
  }
  // Only its pin ties a job to the data.
  const std::string pin = records.empty() ? pin_in(constraints) : "";
  const Node* pinned = is_id(pin) ? store.node(NodeId(pin)) : nullptr;
  if (pinned != nullptr && store.node_copies().contains(pinned->id)) {
    container = summarize(service.spec.task);
    StorageNames names = volumes_on_node(*container, service, 1, *pinned);
    for (const auto* paths : {&container->data_paths, &container->read_only_paths}) {
      for (const std::string& path : *paths) names.emplace(path, path);
    }
    follow(1, pinned->id, names);
  }
  out.correction.slots = records_that_fit(out.correction.slots);
  if (out.correction.slots.empty() && constraints == service.spec.task.placement.constraints) {
    return std::nullopt;
  }
  out.correction.services.push_back(
      {service.id, service.version, service.spec.labels, std::move(constraints), service.stopped});
  return out;
}

}  // namespace shoal::manager
