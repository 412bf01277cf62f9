#include "manager/orchestrator/rooms.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace shoal::manager {

std::string Rooms::obstacle_on(const NodeId& node) const {
  return scheduler_.obstacle_on(node, service_, service_.spec.task);
}

bool Rooms::has_room() {
  if (!has_room_) has_room_ = scheduler_.has_room(service_, service_.spec.task, now_);
  return *has_room_;
}

Room Rooms::in_place_of(const Task& old) {
  std::string reason = obstacle_on(old.node_id);
  if (reason.empty()) return {};
  if (!loads_.without({&old.id, 1}, [&] { return obstacle_on(old.node_id).empty(); })) {
    return {Room::Kind::kNone, {}};
  }
  return {Room::Kind::kAfterStop, std::move(reason)};
}

bool Rooms::shares_resources(const Task& ready) const {
  return !ready.generic_resources.empty() &&
         std::ranges::any_of(store_.tasks_of_node(ready.node_id), [&ready](const Task* other) {
           return other->id != ready.id && !other->is_over() &&
                  share_a_unit(other->generic_resources, ready.generic_resources);
         });
}

Room Rooms::elsewhere() const {
  if (!homes_.has_one_writer()) return {};
  return {Room::Kind::kAfterStop, "two nodes must not write to its shared storage"};
}

Room Rooms::for_successor(const Task& old, const Task* ready) {
  was_asked_ = true;
  if (ready != nullptr && !is_pending(*ready)) {
    if (ready->node_id != old.node_id) return elsewhere();
    std::string reason = loads_.without({&ready->id, 1}, [&] { return obstacle_on(old.node_id); });
    if (reason.empty() && shares_resources(*ready)) reason = "its generic resource is still in use";
    if (reason.empty() && promised_.try_emplace(old.node_id, ready).first->second != ready) {
      reason = "another replica takes the free room on the node";
    }
    return {reason.empty() ? Room::Kind::kFree : Room::Kind::kAfterStop, std::move(reason)};
  }
  if (!old.move_to.empty() && obstacle_on(old.move_to).empty()) return elsewhere();
  Room here = in_place_of(old);
  if (service_.is_global() || here.kind == Room::Kind::kFree) return here;
  // A short interruption is better than a task that leaves its volumes behind.
  const bool at_home = std::ranges::any_of(homes_.of(old.slot), [&](const Home& home) {
    return !home.released && home.node == old.node_id;
  });
  const bool stays = at_home && (here.kind == Room::Kind::kAfterStop || homes_.waits());
  return stays || !has_room() ? here : elsewhere();
}

Room::Kind Rooms::at_target(const Task& task) {
  const auto is_free = [&] { return obstacle_on(task.move_to).empty(); };
  if (is_free()) return Room::Kind::kFree;
  std::vector<TaskId> leaving;
  for (const Task* there : store_.tasks_of_node(task.move_to)) {
    if (!is_wanted(*there) || !there->move_to.empty()) leaving.push_back(there->id);
  }
  return loads_.without(leaving, is_free) ? Room::Kind::kAfterStop : Room::Kind::kNone;
}

bool Rooms::lacks_node(const Task& pending) {
  if (service_.is_global()) return !obstacle_on(pending.node_id).empty();
  const std::span<const Home> own = homes_.of(pending.slot);
  if (homes_.waits() && !own.empty() && !own.front().released) {
    return !obstacle_on(own.front().node).empty();
  }
  return !has_room();
}

}  // namespace shoal::manager
