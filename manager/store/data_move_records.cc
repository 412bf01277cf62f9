// Stores the moves that the leader carries out, and bounds their number.
#include <algorithm>
#include <utility>

#include "base/types/format.h"
#include "manager/store/store.h"
#include "model/project_data.h"

namespace shoal::manager {
namespace {

// A copy that one move has installed looks outdated to the other, which would replace it.
bool use_same_storage(const DataMove& one, const DataMove& other, const NodeId& node) {
  if (node != other.from && node != other.to) return false;
  for (const MovedStorage& ours : one.storage) {
    const std::string& name = node == one.to ? ours.target : ours.source;
    for (const MovedStorage& theirs : other.storage) {
      if (ours.read_only && theirs.read_only) continue;
      const std::string& their_name = node == other.to ? theirs.target : theirs.source;
      if (is_below(name, their_name) || is_below(their_name, name)) return true;
    }
  }
  return false;
}

}  // namespace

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
  for (const auto& [id, other] : moves_) {
    if (!is_new || !other.is_under_way()) continue;
    for (const NodeId& node : {move.from, move.to}) {
      if (!use_same_storage(move, other, node)) continue;
      return conflict(
          format("the move of service {} uses the same storage on node {}: try again when that "
                 "move has ended",
                 other.services.front().name, node_name(node)));
    }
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
