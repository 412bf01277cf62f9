// TrackedSet is a set whose values are reference-counted, and which remembers how it has changed.
// A value that is removed and added again is no change. Pure.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

namespace shoal::worker {

template <typename T>
class TrackedSet {
 public:
  struct Changes {
    std::vector<T> removed;
    std::vector<T> added;

    bool empty() const { return removed.empty() && added.empty(); }
  };

  // `references` is 1 to add a reference, and -1 to drop one that was added.
  void count(const T& value, int references) {
    const auto [entry, added] = counts_.try_emplace(value, 0);
    entry->second += references;
    if (!added && entry->second != 0) return;
    if (flipped_.erase(value) == 0) flipped_.insert(value);
    if (!added) counts_.erase(entry);
  }
  bool contains(const T& value) const { return counts_.contains(value); }
  // Each value with its number of references.
  const std::map<T, int>& all() const { return counts_; }

  // Returns the changes since the last call, sorted.
  Changes take_changes() {
    Changes changes;
    for (const T& value : std::exchange(flipped_, {})) {
      (contains(value) ? changes.added : changes.removed).push_back(value);
    }
    return changes;
  }

 private:
  std::map<T, int> counts_;
  std::set<T> flipped_;
};

}  // namespace shoal::worker
