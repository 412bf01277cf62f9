#include "manager/scheduler/ranking.h"

#include <algorithm>
#include <tuple>

namespace shoal::manager {

void Ranking::Branch::count(const Entry& entry, std::span<const std::string> groups, bool add) {
  nodes = add ? nodes + 1 : nodes - 1;
  tasks = add ? tasks + entry.place.own_tasks : tasks - entry.place.own_tasks;
  if (!groups.empty()) {
    const auto inner = values.try_emplace(groups.front()).first;
    inner->second.count(entry, groups.subspan(1), add);
    if (inner->second.nodes == 0) values.erase(inner);
  } else if (!add) {
    places.erase(entry.place);
  } else if (!entry.obstacle) {
    places.insert(entry.place);
  }
}

// Returns the place with the least penalty. Among equal ones, the spread decides.
Ranking::Choice Ranking::Branch::choose(std::span<const NodeId> avoided) const {
  Choice best;
  for (const Place& place : places) {
    const auto newer = std::ranges::find(avoided.rbegin(), avoided.rend(), place.node);
    const std::pair penalty(place.unsound, static_cast<size_t>(avoided.rend() - newer));
    if (best.place == nullptr || penalty < best.penalty) best = {penalty, &place};
    if (penalty.second == 0) break;
  }
  size_t fewest = 0;
  for (const auto& [value, branch] : values) {
    const Choice choice = branch.choose(avoided);
    if (choice.place == nullptr) continue;
    if (best.place == nullptr ||
        std::tie(choice.penalty, branch.tasks) < std::tie(best.penalty, fewest)) {
      best = choice;
      fewest = branch.tasks;
    }
  }
  return best;
}

void Ranking::count(const Entry& entry, bool add) {
  root_.count(entry, entry.groups, add);
  size_t& nodes = entry.obstacle ? obstacles_[*entry.obstacle].second : suitable_;
  nodes = add ? nodes + 1 : nodes - 1;
}

void Ranking::set(const Place& place, std::vector<std::string> groups,
                  const std::optional<Obstacle>& obstacle) {
  const auto [found, fresh] = entries_.try_emplace(place.node);
  Entry& entry = found->second;
  if (!fresh) count(entry, false);
  entry = {place, std::move(groups), std::nullopt};
  if (obstacle) {
    size_t index = 0;
    while (index < obstacles_.size() && obstacles_[index].first != *obstacle) ++index;
    if (index == obstacles_.size()) obstacles_.emplace_back(*obstacle, 0);
    entry.obstacle = index;
  }
  count(entry, true);
}

NodeId Ranking::best(std::span<const NodeId> avoided) const {
  const Place* place = root_.choose(avoided).place;
  return place == nullptr ? NodeId() : place->node;
}

std::map<Obstacle, size_t> Ranking::obstacles() const {
  std::map<Obstacle, size_t> out;
  for (const auto& [obstacle, nodes] : obstacles_) {
    if (nodes != 0) out.emplace(obstacle, nodes);
  }
  return out;
}

}  // namespace shoal::manager
