// Compares two SharedLists as multisets, at the cost of the chunks that they do not share. Pure.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "base/types/shared_list.h"

namespace shoal {

// The pointers are valid until the lists change. A changed item is in both vectors.
template <typename T>
struct ListChanges {
  std::vector<const T*> removed;
  std::vector<const T*> added;
};

// Items with the same key are expected to be equal within one list.
template <typename T, typename KeyOf = std::identity>
ListChanges<T> list_changes(const SharedList<T>& before, const SharedList<T>& after,
                            KeyOf key_of = {}) {
  const auto less = [&](const T* a, const T* b) {
    return std::invoke(key_of, *a) < std::invoke(key_of, *b);
  };
  std::vector<const T*> old_items = before.unshared(after);
  std::vector<const T*> new_items = after.unshared(before);
  std::ranges::sort(old_items, less);
  std::ranges::sort(new_items, less);
  ListChanges<T> changes;
  auto next = new_items.begin();
  for (const T* const item : old_items) {
    while (next != new_items.end() && less(*next, item)) changes.added.push_back(*next++);
    if (next != new_items.end() && **next == *item) {
      ++next;
    } else {
      changes.removed.push_back(item);
    }
  }
  changes.added.insert(changes.added.end(), next, new_items.end());
  return changes;
}

}  // namespace shoal
