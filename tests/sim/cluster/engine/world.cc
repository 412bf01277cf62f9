#include "tests/sim/cluster/engine/world.h"

#include <algorithm>
#include <iomanip>
#include <iostream>
#include <utility>

namespace shoal::cluster_sim {

void World::at(Instant when, Job event, std::shared_ptr<void> owner) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(events_.size()));
    events_.emplace_back();
  }
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  events_[slot].job.swap(event);
  events_[slot].owner.swap(owner);
  calendar_.push(std::max(when, now()).nanoseconds, gossip::sim::Kind::kAct, 0, slot);
}

void World::every(Duration interval, const Job& event) {
  after(interval, [this, interval, event] {
    event();
    every(interval, event);
  });
}

void World::run_for(Duration time) {
  const Instant end = time_ + time;
  for (gossip::sim::Event next; calendar_.pop(end.nanoseconds, next);) {
    time_ = {next.at};
    digest_ = gossip::sim::mix(digest_, static_cast<uint64_t>(next.at), next.number);
    const Event event = std::move(events_[next.slot]);
    free_slots_.push_back(next.slot);
    event.job();
    spent_ = {};
  }
  time_ = end;
}

bool World::run_until(Duration timeout, const std::function<bool()>& holds) {
  for (const Instant end = time_ + timeout; !holds(); run_for(100ms)) {
    if (time_ >= end) return false;
  }
  return true;
}

Duration World::between(Duration least, Duration most) {
  const uint64_t span = static_cast<uint64_t>((most - least).count()) + 1;
  return least + Duration(static_cast<int64_t>(rng_.below(span)));
}

void World::trace(std::string_view who, std::string_view text) const {
  if (!trace_) return;
  std::cout << std::fixed << std::setprecision(4) << std::setw(9)
            << seconds_of(Duration(now().nanoseconds)) << ' ' << who << ' ' << text << '\n';
}

}  // namespace shoal::cluster_sim
