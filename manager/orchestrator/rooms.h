// Rooms tells a plan whether the successor of a task can be placed, and whether the old task is all
// that is in its way. An object serves one plan of one service.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/task_loads.h"

namespace shoal::manager {

class Rooms {
 public:
  Rooms(const Store& store, Scheduler& scheduler, TaskLoads& loads, const Service& service,
        const SlotHomes& homes, WallTime now)
      : store_(store),
        scheduler_(scheduler),
        loads_(loads),
        service_(service),
        homes_(homes),
        now_(now) {}

  // These three are Surroundings::room, room_at_target and lacks_node.
  Room for_successor(const Task& old, const Task* ready);
  Room::Kind at_target(const Task& task);
  bool lacks_node(const Task& pending);
  // Returns true if the plan depends on the room for a successor.
  bool was_asked() const { return was_asked_; }

 private:
  std::string obstacle_on(const NodeId& node) const;
  // The room for a successor on another node that can take it.
  Room elsewhere() const;
  Room in_place_of(const Task& old);
  bool shares_resources(const Task& ready) const;
  bool has_room();

  const Store& store_;
  Scheduler& scheduler_;
  TaskLoads& loads_;
  const Service& service_;
  const SlotHomes& homes_;
  const WallTime now_;
  bool was_asked_ = false;
  std::optional<bool> has_room_;
  // The ready task that may start beside its old task. It does not count on the node yet.
  std::map<NodeId, const Task*> promised_;
};

}  // namespace shoal::manager
