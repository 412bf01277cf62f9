// TaskRunner: runs the tasks of this node on its containers, as TaskCore decides, and tells what
// became of them.
//
// Thread rule: the strand owns it. The runtime does what blocks, so many steps at a time;
// `catalogue` and the strand outlive it. Its end leaves all containers as they are.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "containers/engine/containers.h"
#include "worker/session/catalogue.h"
#include "worker/tasks/host_watch.h"
#include "worker/tasks/own_withdrawals.h"
#include "worker/tasks/pause_watch.h"
#include "worker/tasks/start_permit.h"
#include "worker/tasks/task_container.h"
#include "worker/tasks/task_core.h"
#include "worker/tasks/task_runtime.h"

namespace shoal::worker {

class TaskRunner {
 public:
  // A batch that one message carries.
  static constexpr size_t kMostReports = 1000;
  using Tell = std::function<void(const std::vector<manager::TaskReport>&)>;

  // PauseWatch describes `reconnect`.
  TaskRunner(TaskPlace place, std::unique_ptr<TaskRuntime> runtime,
             std::unique_ptr<HostProbes> probes, const Catalogue& catalogue, Strand& strand,
             Clock& clock, std::function<void()> reconnect, Tell tell);
  ~TaskRunner();

  // Begins to watch the tasks' containers, without waiting for a session. The catalogue must hold
  // the assignment cache. `rebooted` means that no task has started since the host's boot.
  void watch(bool rebooted, std::function<void(const OwnWithdrawals::Changes&)> withdraw);
  void on_namespace_gone(const TaskId& task);
  // An earlier daemon saw the leader drop this backend. Call it after watch().
  void on_ended_earlier(const TaskId& task);
  // After the catalogue has them. `distance` is the round-trip time of the farthest peer.
  void on_assignments(const Assignments& news, Duration distance = {});
  // Follows the complete assignments of a session whose stream was opened at `opened`.
  void on_session_assigned(Instant opened, Duration heartbeat_period) {
    pauses_.assigned(opened, heartbeat_period);
  }
  // `tell` receives TaskCore::unknown_tasks() as soon as that is known, and then on each change. It
  // may be null.
  void watch_unknown_tasks(std::function<void(const std::set<std::string>&)> tell);
  // Takes this node's status in the store, which must precede a session's assignments.
  void on_node_status(const manager::NodeStatus& status) { set_hang(host_.set_status(status)); }
  // For a node that was removed from the cluster; see TaskCore.
  void evict();
  // Applies to the templates of tasks that are created from now on.
  void set_hostname(const std::string& hostname) { place_.hostname = hostname; }
  // For a shutdown of the host; see TaskCore.
  void set_host_stopping(bool stopping);
  bool is_drained() const { return core_.is_drained() && clock_.now() >= drained_at_; }

 private:
  using Done = TaskRuntime::Done;
  // Steps of one kind side by side; the rest waits its turn.
  struct Lane {
    size_t most;
    size_t under_way = 0;
    std::deque<std::function<void()>> waiting;
  };

  TaskCore::Moment now() const { return {clock_.now(), clock_.wall()}; }
  void turn();
  void turn_soon();
  void set_hang(const Hang& hang);
  void give_up_stuck_tasks();
  void carry_out(const TaskStep& step);
  void look();
  void publish_withdrawals();
  void make(const TaskStep& step);
  void start(const TaskStep& step);
  // Calls `begin` with a callback once the lane has room. `then` gets the result, on the strand.
  template <typename Begin, typename Then>
  void run(Lane& lane, Begin begin, Then then);
  void end_run(Lane& lane);
  // A step whose result is told to the core.
  void run_step(Lane& lane, const TaskStep& step, std::function<void(Done)> begin);

  TaskPlace place_;
  const std::unique_ptr<TaskRuntime> runtime_;
  const Catalogue& catalogue_;
  Strand& strand_;
  Clock& clock_;
  const Tell tell_;
  TaskCore core_;
  OwnWithdrawals withdrawals_;
  std::function<void(const OwnWithdrawals::Changes&)> withdraw_;
  std::function<void(const std::set<std::string>&)> tell_unknown_;
  std::optional<std::set<std::string>> told_unknown_;
  bool core_looks_ = false;  // Until then, only withdrawals_ learns of the containers.
  Instant watch_again_at_ = Instant::max();
  HostWatch host_;
  PauseWatch pauses_;
  std::map<TaskId, std::shared_ptr<StartPermit>> permits_;  // of the starts in progress
  // Fetching may take minutes. Starts take processors: more at once make each slower, until
  // containerd's calls take too long. Who is told to stop may take its time. Together they leave
  // the crew threads for users' calls.
  Lane fetches_{16, 0, {}};
  Lane starts_;
  Lane ends_{128, 0, {}};
  bool turn_pending_ = false;
  Instant drained_at_{INT64_MIN};
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

// Takes the containers of all tasks from this host, without asking them: for a node that leaves its
// cluster. Their anonymous volumes stay, because leaving is a step of several remedies. Blocks.
void remove_tasks(Containers& containers);

}  // namespace shoal::worker
