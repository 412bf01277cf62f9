// PageCache remembers the writes that were not synced, so that a power failure can lose them.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "tests/sim/cluster/engine/world.h"

namespace shoal::cluster_sim {

class PageCache {
 public:
  // It restores the file's previous content, or leaves the file `emptied`.
  using Undo = std::function<void(bool emptied)>;

  void add(Instant now, Undo undo) {
    write_back(now);
    dirty_.emplace_back(now, std::move(undo));
  }
  void sync() { dirty_.clear(); }
  // The file system commits in order, so the lost writes are the newest.
  void lose(World& world) {
    write_back(world.now());
    for (uint64_t lost = world.rng().below(dirty_.size() + 1); lost > 0; --lost) {
      dirty_.back().second(world.rng().below(4) == 0);
      dirty_.pop_back();
    }
  }

 private:
  static constexpr Duration kWriteBackTime = 30s;  // vm.dirty_expire_centisecs

  void write_back(Instant now) {
    while (!dirty_.empty() && dirty_.front().first + kWriteBackTime <= now) dirty_.pop_front();
  }

  std::deque<std::pair<Instant, Undo>> dirty_;
};

}  // namespace shoal::cluster_sim
