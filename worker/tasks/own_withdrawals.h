// OwnWithdrawals decides which of this node's tasks the other nodes must no longer use. It needs
// no assignments, and has three kinds of evidence:
//
//   - containerd says that a container is unhealthy or has exited. Its word always wins.
//   - The kernel says that a task's network namespace is gone.
//   - The host has rebooted since the task was assigned.
//
// A restart of the daemon is no evidence. This is a pure core with one owner.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/types/deadlines.h"
#include "model/withdrawal.h"
#include "worker/tasks/task_core.h"

namespace shoal::worker {

class OwnWithdrawals {
 public:
  // A task without a value no longer needs an entry in gossip.
  using Changes = std::map<TaskId, std::optional<manager::Withdrawal>>;

  // A peer without a session still has the backends that the leader has dropped. Each withdrawal
  // therefore stays this long, and the newest ones stay for a peer that is away for longer.
  static constexpr Duration kMinAge = std::chrono::minutes(1);
  static constexpr size_t kKeptNewest = 32;

  // `earlier` are the tasks that a previous daemon may have started.
  void start(const std::set<TaskId>& earlier, bool rebooted, Instant now);
  void changed(const TaskId& task, const TaskContainer& container, Instant now);
  void namespace_gone(const TaskId& task, Instant now);
  // The leader lists the task as ended. An earlier daemon may have withdrawn it, and without
  // containerd this one has no other way to repeat that.
  void reported_ended(const TaskId& task, Instant now);
  // `listed` returns the tasks that the leader takes for running. Their withdrawals always stay.
  void tick(Instant now, const std::function<std::set<TaskId>()>& listed);

  Changes take_changes() { return std::exchange(changes_, {}); }
  Instant next_deadline() const;

 private:
  struct Known {
    uint64_t number = 0;  // See TaskContainer.
    uint32_t pid = 0;
    bool runs = false;  // containerd or the assignment cache says so.
    // It takes effect unless containerd reports an exit or another process in time.
    std::optional<manager::Withdrawal::Kind> presumed;
  };
  struct Entry {
    manager::Withdrawal withdrawal;
    Instant since;
  };

  void presume(const TaskId& task, manager::Withdrawal::Kind kind, Instant now);
  void set(const TaskId& task, const manager::Withdrawal& withdrawal, Instant now);
  void prune(const std::set<TaskId>& listed, Instant now);

  std::map<TaskId, Known> known_;
  std::map<TaskId, Entry> entries_;
  Deadlines<TaskId> doubts_;
  Deadlines<TaskId> ends_;
  Instant prune_at_ = Instant::max();
  Changes changes_;
};

}  // namespace shoal::worker
