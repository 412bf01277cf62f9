#include "manager/orchestrator/slot_index.h"

#include <algorithm>

namespace shoal::manager {

void SlotIndex::make_stale(const SlotKey& key, Entry& entry) {
  if (entry.kind) {
    std::set<SlotKey>& slots = (*entry.kind)->second;
    slots.erase(key);
    if (slots.empty()) parked_.erase(*entry.kind);
  } else {
    open_.erase(key);
  }
  if (entry.until) timers_.erase({*entry.until, key});
  entry.kind.reset();
  entry.until.reset();
  stale_.insert(stale_.end(), key);
}

void SlotIndex::note(const Task& task, bool removed) {
  const SlotKey key = key_of(task);
  const auto found = entries_.try_emplace(entries_.end(), key);
  Entry& entry = found->second;
  if (entry.kind && (*entry.kind)->first.pending) ++changed_pending_;
  make_stale(key, entry);
  std::erase(entry.tasks, task.id);
  if (!removed) entry.tasks.push_back(task.id);
  if (entry.tasks.empty() && key.second.empty()) {
    stale_.erase(key);
    entries_.erase(found);
  }
}

void SlotIndex::touch(const SlotKey& key) { make_stale(key, entries_[key]); }

void SlotIndex::touch_all(bool with_backlog) {
  for (auto& [key, entry] : entries_) {
    if (with_backlog || !entry.kind || !(*entry.kind)->first.backlog) make_stale(key, entry);
  }
}

void SlotIndex::expire(WallTime now) {
  while (!timers_.empty() && timers_.begin()->first <= now) touch(SlotKey(timers_.begin()->second));
}

std::vector<const Task*> SlotIndex::tasks_of(const Store& store, const SlotKey& key) const {
  std::vector<const Task*> out;
  for (const TaskId& id : entries_.at(key).tasks) {
    if (const Task* task = store.task(id)) out.push_back(task);
  }
  return out;
}

void SlotIndex::file(SlotKey key, SlotDigest digest) {
  const auto found = entries_.find(key);
  Entry& entry = found->second;
  stale_.erase(key);
  if (entry.tasks.empty() && digest.kind && !digest.kind->acts) {
    entries_.erase(found);
    return;
  }
  if (digest.kind) entry.kind = parked_.try_emplace(*std::move(digest.kind)).first;
  std::set<SlotKey>& slots = entry.kind ? (*entry.kind)->second : open_;
  slots.insert(slots.end(), key);
  entry.standing = digest.standing;
  entry.until = digest.until;
  if (entry.until) timers_.emplace(*entry.until, key);
}

// A window that shrank while tasks still change could move them between two messages for ever.
void SlotIndex::adapt_window() {
  const size_t wanted = std::exchange(changed_pending_, 0) * kPendingWindowGrowth;
  window_ = wanted == 0 ? kMinPendingWindow : std::clamp(wanted, window_, kSlotsPerPlan);
}

void SlotIndex::show(const Store& store, const SlotKey& key, SlotView& out) const {
  const std::vector<const Task*> tasks = tasks_of(store, key);
  out.tasks.insert(out.tasks.end(), tasks.begin(), tasks.end());
  key.second.empty() ? out.numbers.push_back(key.first) : out.nodes.push_back(key.second);
}

std::vector<bool> SlotIndex::numbers_left_out(const SlotView& view) const {
  std::vector<bool> numbers(entries_.empty() ? 0 : entries_.rbegin()->first.first + size_t{1});
  for (const auto& [key, entry] : entries_) numbers[key.first] = true;
  for (const uint32_t number : view.numbers) numbers[number] = false;
  return numbers;
}

template <typename Shown>
SlotView SlotIndex::view(const Store& store, const Shown& shown) const {
  SlotView out;
  const auto add = [&](const SlotKey& key) { show(store, key, out); };
  std::ranges::for_each(stale_, add);
  std::ranges::for_each(open_, add);
  for (const auto& [kind, slots] : parked_) {
    const size_t count = std::min(slots.size(), shown(kind));
    auto slot = slots.begin();
    for (size_t i = 0; i < count; ++i) add(*slot++);
    if (slot == slots.end()) continue;
    out.parked.weights[*std::prev(slot)] = 1 + slots.size() - count;
    if (!kind.replica) continue;
    out.parked.replicas += slots.size() - count;
    out.parked.last_replica = std::max(out.parked.last_replica, slots.rbegin()->first);
    if (kind.at_work) out.parked.at_work += slots.size() - count;
  }
  std::ranges::sort(out.tasks, {}, &Task::id);
  std::ranges::sort(out.nodes);
  return out;
}

SlotView SlotIndex::narrow_view(const Store& store, size_t turns) const {
  size_t free_turns = turns == 0 ? size() : turns;
  for (const auto& [kind, slots] : parked_) {
    const bool has_turn = kind.begun || (kind.busy && !kind.pending);
    if (has_turn) free_turns -= std::min(free_turns, slots.size());
  }
  SlotView out = view(store, [&](const SlotKind& kind) -> size_t {
    if (kind.acts) return kSlotsPerPlan;
    if (kind.due && !kind.begun) return std::clamp<size_t>(free_turns, 1, kSlotsPerPlan);
    return kind.pending ? window_ : 1;
  });
  out.parked.narrow = !out.parked.weights.empty();
  return out;
}

SlotView SlotIndex::extended_view(const Store& store, size_t turns) const {
  SlotView out = view(store, [&](const SlotKind& kind) -> size_t {
    if (kind.begun) return std::max(turns, kSlotsPerPlan);
    // A new replica may take the number of a slot that was removed.
    return kind.acts || kind.due || kind.pending || !kind.replica ? kSlotsPerPlan : 1;
  });
  if (out.parked.weights.empty()) return out;
  out.parked.narrow = true;
  const std::vector<bool>& left_out = out.parked.numbers = numbers_left_out(out);
  // A new slot must find its record.
  for (uint32_t number = 1, unused = 0; unused < kSlotsPerPlan; ++number) {
    if ((number < left_out.size() && left_out[number]) || entries_.contains({number, NodeId()})) {
      continue;
    }
    out.numbers.push_back(number);
    ++unused;
  }
  return out;
}

SlotView SlotIndex::surplus_view(const Store& store, size_t replicas) const {
  std::vector<Standing> all;
  for (const auto& [key, entry] : entries_) {
    if (entry.standing) all.push_back(*entry.standing);
  }
  SlotView out;
  if (all.size() <= replicas) return out;
  const size_t count = std::min(all.size() - replicas, kSlotsPerPlan);
  for (const uint32_t number : choose_surplus(all, count)) show(store, {number, NodeId()}, out);
  std::ranges::sort(out.tasks, {}, &Task::id);
  out.parked.narrow = out.parked.all_that_stay = true;
  return out;
}

SlotView SlotIndex::wide_view(const Store& store) const {
  SlotView out =
      view(store, [this](const SlotKind& kind) { return kind.backlog ? kBacklogWindow : size(); });
  out.parked.numbers = numbers_left_out(out);
  return out;
}

std::optional<WallTime> SlotIndex::next_deadline() const {
  if (timers_.empty()) return std::nullopt;
  return timers_.begin()->first;
}

bool SlotIndex::may_have_surplus(size_t replicas) const {
  if (stale_.size() + open_.size() > kBacklogWindow) return true;
  if (size() <= std::max(replicas, kBacklogWindow)) return false;
  size_t backlog = stale_.size();
  for (const auto& [kind, slots] : parked_) backlog += kind.backlog ? slots.size() : 0;
  return backlog > kBacklogWindow;
}

}  // namespace shoal::manager
