// SlotIndex knows which slots of one service a plan has to see.
//
// A slot is stale after a change of one of its tasks or nodes, or when its timer is due. The owner
// then files it by its digest (plan_tasks.h). An open slot is part of every plan. A parked slot
// depends on no other slot, and is kept with the others of its kind. A plan sees only the first
// slots of each kind, and the last of those stands for the rest.
//
// This is a pure core with one owner. A change of one slot takes O(log slots).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "manager/orchestrator/backlog.h"
#include "manager/orchestrator/plan_tasks.h"
#include "manager/store/store.h"

namespace shoal::manager {

// Of the pending slots of one kind, a plan tries at least this many, and at most kSlotsPerPlan.
// The window grows by the factor below for as long as plans place tasks or change their messages.
inline constexpr size_t kMinPendingWindow = 4;
inline constexpr size_t kPendingWindowGrowth = 16;

// The slots that one plan sees.
struct SlotView {
  std::vector<const Task*> tasks;  // by ID
  std::vector<NodeId> nodes;       // the slots of a global service, by ID
  Parked parked = {};
  std::vector<uint32_t> numbers = {};  // the slots of any other service
};

class SlotIndex {
 public:
  SlotIndex() = default;
  SlotIndex(const SlotIndex&) = delete;
  SlotIndex& operator=(const SlotIndex&) = delete;

  static SlotKey key_of(const Task& task) {
    return {task.slot, task.slot == 0 ? task.node_id : NodeId()};
  }

  // These four make slots stale.
  void note(const Task& task, bool removed);
  // A slot without tasks can still have a record, or be the node of a global service.
  void touch(const SlotKey& key);
  // A slot of the backlog depends on nothing but its task, its record and the wanted revision.
  void touch_all(bool with_backlog);
  void expire(WallTime now);

  const std::set<SlotKey>& stale() const { return stale_; }
  std::vector<const Task*> tasks_of(const Store& store, const SlotKey& key) const;
  // The slot must be stale. It is forgotten if it has neither tasks nor any need of them.
  void file(SlotKey key, SlotDigest digest);

  // Sizes the window of pending slots. Call it once before each plan.
  void adapt_window();
  // `turns` is the number of slots that an update may replace at once, or 0 for all of them.
  SlotView narrow_view(const Store& store, size_t turns) const;
  // Adds what it takes to scale up, or to choose among the slots whose update has begun. This and
  // the next function visit every slot, but read the tasks only of those that they show.
  SlotView extended_view(const Store& store, size_t turns) const;
  // Shows only the next slots to remove, and none unless there are more than `replicas`.
  SlotView surplus_view(const Store& store, size_t replicas) const;
  // Leaves out only the backlog beyond kBacklogWindow.
  SlotView wide_view(const Store& store) const;

  std::optional<WallTime> next_deadline() const;
  size_t size() const { return entries_.size(); }
  // Returns true if a large backlog may have tasks that are outdated or too many (backlog.h).
  bool may_have_surplus(size_t replicas) const;

 private:
  using Kinds = std::map<SlotKind, std::set<SlotKey>>;
  struct Entry {
    std::vector<TaskId> tasks;
    std::optional<Kinds::iterator> kind;  // while it is parked
    std::optional<WallTime> until;
    std::optional<Standing> standing;  // as of its last digest
  };

  void make_stale(const SlotKey& key, Entry& entry);
  void show(const Store& store, const SlotKey& key, SlotView& out) const;
  std::vector<bool> numbers_left_out(const SlotView& view) const;
  // `shown` returns how many slots of a kind the plan sees.
  template <typename Shown>
  SlotView view(const Store& store, const Shown& shown) const;

  // Each entry is in exactly one of the next three.
  std::map<SlotKey, Entry> entries_;
  std::set<SlotKey> stale_;
  std::set<SlotKey> open_;
  Kinds parked_;
  std::set<std::pair<WallTime, SlotKey>> timers_;
  size_t window_ = kMinPendingWindow;
  size_t changed_pending_ = 0;  // parked pending slots whose tasks changed since the last plan
};

}  // namespace shoal::manager
