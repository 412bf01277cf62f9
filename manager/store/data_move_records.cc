// Stores the moves that the leader carries out, and bounds their number.
#include <algorithm>
#include <utility>

#include "base/types/format.h"
#include "manager/store/store.h"

namespace shoal::manager {

const DataMove* Store::move_of(const ServiceId& service) const {
  for (const auto& [id, move] : moves_) {
    if (move.is_under_way() && std::ranges::contains(move.services, service, &MovedService::id)) {
      return &move;
    }
  }
  return nullptr;
}

Status Store::check_not_moving(const Service& service) const {
  const DataMove* move = move_of(service.id);
  if (move == nullptr || !move->holds_services()) return ok_status();
  return conflict(format("service {} is moving to node {}: try again when the move has ended",
                         service.spec.name, node_name(move->to)));
}

Status Store::plan_data_move(DataMove move, const Context& context, Plan& plan) const {
  const auto stored = moves_.find(move.id);
  const bool is_new = stored == moves_.end();
  // check_sequence() takes 0 as any version, but here it means that the move must be new.
  SHOAL_TRY(check_sequence(move.version + 1, is_new ? 1 : stored->second.version + 1, "the move"));
  for (const MovedService& service : move.services) {
    if (!is_new || move_of(service.id) == nullptr) continue;
    return conflict(format("service {} is already moving", service.name));
  }
  if (is_new && moves_.size() >= kMaxDataMoves) {
    const auto age = [](const auto& entry) {
      const DataMove& each = entry.second;
      return std::pair(-static_cast<int>(each.stage), each.version);
    };
    const DataMove& oldest = std::ranges::min_element(moves_, {}, age)->second;
    if (oldest.stage < DataMove::Stage::kClean) {
      return resource_exhausted(format("{} moves are under way: try again later", moves_.size()));
    }
    plan.changes.push_back({oldest, true});
  }
  move.version = context.index;
  plan.changes.push_back({std::move(move), false});
  return ok_status();
}

}  // namespace shoal::manager
