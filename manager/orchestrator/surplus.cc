#include "manager/orchestrator/surplus.h"

#include <algorithm>
#include <map>
#include <queue>
#include <tuple>
#include <utility>

namespace shoal::manager {

std::vector<uint32_t> choose_surplus(std::span<const Standing> slots, size_t count) {
  // Each node has a heap of its slots, by negated worth and number. The greatest goes first.
  using Heap = std::vector<std::pair<int, uint32_t>>;
  std::map<NodeId, Heap> nodes;
  for (const Standing& each : slots) nodes[each.node].emplace_back(-each.worth, each.slot);
  std::priority_queue<std::tuple<int, size_t, uint32_t, Heap*>> candidates;
  const auto offer = [&candidates](Heap& own) {
    if (!own.empty()) candidates.emplace(own.front().first, own.size(), own.front().second, &own);
  };
  for (auto& [node, own] : nodes) {
    std::ranges::make_heap(own);
    offer(own);
  }
  std::vector<uint32_t> out;
  while (out.size() < count && !candidates.empty()) {
    Heap& own = *std::get<Heap*>(candidates.top());
    candidates.pop();
    out.push_back(own.front().second);
    std::ranges::pop_heap(own);
    own.pop_back();
    offer(own);
  }
  return out;
}

}  // namespace shoal::manager
