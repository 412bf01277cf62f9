// What ties a service to the node and to the storage that have its data, and what of that a
// rollback must keep. The managers and `shoal project rollback` share these rules. Pure.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "model/services.h"

namespace shoal::manager {

// The constraint with which `shoal deploy` ties a service to a node.
inline constexpr std::string_view kPinPrefix = "node.id==";
// A service with writable storage keeps "IDENTITY:PATH" of its project's directory in this label.
inline constexpr char kDirectoryLabel[] = "deployed-from";
// A move of 0.6.0 has stopped the service, and the next move starts it again.
inline constexpr char kMovingLabel[] = "stopped-for-move";

// Returns the ID in the first pin, or "".
std::string pin_in(const std::vector<std::string>& constraints);
// Returns true for a constraint that only one node can meet.
bool names_one_node(const std::string& constraint);
// Returns the constraints with a pin for `node` in place of those that name another node.
std::vector<std::string> repinned(std::vector<std::string> constraints, const Node& node);

// Returns true if a rollback must keep the `current` constraints, because the `earlier` ones would
// take the service away from one of the nodes with its data.
bool keeps_constraints(const std::vector<std::string>& earlier,
                       const std::vector<std::string>& current,
                       std::span<const Node* const> data_nodes);

// The mounts of an update that has not taken effect hold no data yet.
inline bool has_taken_effect(UpdateState state, bool new_task_runs) {
  return new_task_runs || (state != UpdateState::kUpdating && state != UpdateState::kPaused);
}

struct MountPlace {
  std::string source;
  std::string target;
  bool holds_data = false;
};

// Returns the `earlier` mounts with the data of the `current` ones. `describe` returns a mount's
// MountPlace. Storage that the earlier spec mounts elsewhere keeps that place in the container.
template <typename Mount, typename Describe>
std::vector<Mount> with_data_mounts(std::vector<Mount> earlier, const std::vector<Mount>& current,
                                    const Describe& describe) {
  const std::vector<Mount> original = earlier;
  for (const Mount& mount : current) {
    const MountPlace place = describe(mount);
    const auto has_source = [&](const Mount& each) {
      return describe(each).source == place.source;
    };
    if (!place.holds_data || std::ranges::any_of(original, has_source)) continue;
    const auto replaced = std::ranges::find_if(
        earlier, [&](const Mount& each) { return describe(each).target == place.target; });
    if (replaced == earlier.end()) {
      earlier.push_back(mount);
    } else {
      *replaced = mount;
    }
  }
  return earlier;
}

}  // namespace shoal::manager
