// Ranking orders the nodes for the next task of one service, by the rules in scheduler.h. Changing
// a node takes O(log nodes). Choosing one visits each value of the spread labels. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/types/id.h"

namespace shoal::manager {

// Why a node is unsuitable. The texts name no node, so that many nodes can share them.
struct Obstacle {
  std::string reason;
  std::string remedy;  // may be empty
  bool is_hang = false;

  friend auto operator<=>(const Obstacle&, const Obstacle&) = default;
};

class Ranking {
 public:
  // The least is taken first.
  struct Place {
    bool unsound = false;
    size_t own_tasks = 0;  // of the service
    size_t all_tasks = 0;
    NodeId node;

    friend auto operator<=>(const Place&, const Place&) = default;
  };

  // Adds or changes a node. `groups` are its values of the spread labels, outermost first.
  void set(const Place& place, std::vector<std::string> groups,
           const std::optional<Obstacle>& obstacle);
  // Returns an empty ID if no node is suitable. The last of `avoided` is avoided most.
  NodeId best(std::span<const NodeId> avoided) const;
  bool has_suitable_node() const { return suitable_ != 0; }
  // Returns the number of nodes with each obstacle.
  std::map<Obstacle, size_t> obstacles() const;

 private:
  struct Entry {
    Place place;
    std::vector<std::string> groups;
    std::optional<size_t> obstacle;  // an index of obstacles_
  };
  struct Choice {
    std::pair<bool, size_t> penalty;  // Place::unsound, and how recently the slot failed there
    const Place* place = nullptr;     // null: no node is suitable
  };
  // The nodes with one value of a label. Only the innermost branches have places.
  struct Branch {
    size_t nodes = 0;
    size_t tasks = 0;  // of the service
    std::map<std::string, Branch> values;
    std::set<Place> places;

    void count(const Entry& entry, std::span<const std::string> groups, bool add);
    Choice choose(std::span<const NodeId> avoided) const;
  };

  void count(const Entry& entry, bool add);

  std::map<NodeId, Entry> entries_;
  Branch root_;
  size_t suitable_ = 0;
  std::vector<std::pair<Obstacle, size_t>> obstacles_;  // The service's spec bounds their number.
};

}  // namespace shoal::manager
