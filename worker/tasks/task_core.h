// TaskCore: what this node does about the tasks that it is assigned, and what it tells of them.
// Pure: what there is goes in, steps and reports come out.
//
//     accepted -> preparing -> ready -> starting -> running -> complete | failed
//                 image, then  made     until it                by itself
//                 container             is healthy           -> shutdown    it was told to stop
//                                                            -> rejected    it never started
//
// A state never goes back, and a task that is over stays so: the managers put another one in its
// place. Its container stays for its log until the task is not assigned any more.
//
//   - A task's anonymous volumes are deleted only if the managers said that they removed the task.
//     A task that a complete assignment merely omits may be newer than their state, as after a
//     restore. Its volumes are kept, and so is its container if it was still running. Volumes that
//     belong to the task's slot (model/slot_volumes.h) are reported, and are always kept.
//   - Until the first assignments, and until it is known which containers there are, nothing is
//     started, stopped or removed. So tasks go on while the daemon is away, and while managers are.
//   - A task that is not wanted any more runs until it may stop (AssignedTask::stop): until then
//     others may send to it.
//   - What is told is told again until the managers' own word of the task says it, in the next
//     session too. A state that is soon left is not told at all.
//   - A task is reported as over only when its container has exited, because the managers then
//     start its replacement. An unhealthy one is reported as stopping first (task_conditions.h).
//   - A task that may recover is not stopped as unhealthy before it has been healthy once. One
//     that may be unhealthy is never stopped for that.
//   - A task does not start while an outgoing container of its slot runs on this node, or one with
//     mounts that the managers do not know, as after a restore.
//   - A start that would open storage twice (writer_rules.h) is repeated, and the task says why.
//     So is a start after a pause of the daemon (pause_watch.h), if the task is still wanted.
//   - A task whose desired state is ready gets its image and its container, and then waits.
//   - An image is looked for, or pulled, once for all tasks that wait for it.
//   - After a pull failed, the next task of that revision waits before it pulls (pull_backoff.h).
//   - What keeps a task from running is told while it does: an image that does not come, a health
//     check that does not pass.
//   - While the host shuts down, no task is started or stopped here: `shoald --stop-containers`
//     sends the signals. A task is reported as shut down only after its container has exited.
//   - While the disk or containerd hangs, running tasks stay. A task is given up only if no request
//     to run its program can have reached containerd, and none follows (hang_policy.h).
//   - A running task that containerd cannot confirm is reported as unseen. After a reboot, it has
//     failed instead.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/backoff.h"
#include "base/types/result.h"
#include "base/types/shortage.h"
#include "worker/session/messages.h"
#include "worker/tasks/hang_policy.h"
#include "worker/tasks/image_fetches.h"
#include "worker/tasks/pull_backoff.h"

namespace shoal::worker {

// What a task's container is at one moment.
struct TaskContainer {
  enum class State { kMade, kRuns, kEnded, kGone };
  enum class Health { kUnchecked, kStarting, kHealthy, kUnhealthy };

  std::string id;
  State state = State::kMade;
  Health health = Health::kUnchecked;
  int32_t exit_code = 0;
  uint64_t number = 0;  // the higher the newer
  std::string unready;  // why it is not healthy yet, a sentence
  // If the last health check failed, a clause such as " (exit code 1: connection refused)".
  std::string failed_check;
  bool oom_killed = false;
  bool stopped = false;  // A user, this daemon or a shutdown of the host stopped it.
  std::string slot;      // "SERVICE.SLOT", from its name
  bool has_mounts = false;
  uint32_t pid = 0;
  std::vector<manager::ServicePort> ports;  // on its host
  manager::Labels anonymous_volumes{};      // as in TaskStatus, even if its slot does not keep them
  std::vector<std::string> shared_paths{};  // as in TaskStatus, for any service
  bool serves_unhealthy = false;            // A failing health check does not withdraw it.
};

struct TaskStep {
  enum class Kind {
    kLook,           // which containers of tasks there are
    kFetch,          // an image, unless it is here
    kFind,           // whether a task can do without a fetch that is late; fails when it cannot
    kMake,           // the container; answers with its id
    kStart,          // done when it runs, healthy or not
    kStop,           // by its signal and in its time
    kRemove,         // what runs no more
    kKeepVolumes,    // as kRemove, but its anonymous volumes stay
    kKeepContainer,  // it stays, with its volumes, as a container that is no task's
  };
  Kind kind = Kind::kLook;
  TaskId task;          // none: of the first two
  std::string subject;  // the image to fetch or find; the container to start, stop or remove

  friend bool operator==(const TaskStep&, const TaskStep&) = default;
};

class TaskCore {
 public:
  struct Moment {
    Instant now;
    WallTime wall;
  };
  using Found = std::vector<std::pair<TaskId, TaskContainer>>;

  // Most containers start faster, and cost one report.
  static constexpr Duration kTellDelay = std::chrono::milliseconds(200);
  // A report may be lost with a leader. Longer than an election, so that few are told twice.
  static constexpr Duration kTellAgain = std::chrono::seconds(5);
  // Without an answer from containerd, a task is in doubt after this time. It must be shorter than
  // the time that the leader gives a returning node for its reports.
  static constexpr Duration kDoubtAfter = std::chrono::milliseconds(500);
  // containerd has this long to supply the exit code of a task that is known to have ended.
  static constexpr Duration kPresumeAfter = std::chrono::seconds(10);
  // After a reboot, containerd may start this much later than the daemon. A call that fails after
  // that ends the wait for the exit codes.
  static constexpr Duration kBootGrace = std::chrono::seconds(5);
  // After a step that failed and must not be given up: to look, to stop, to remove.
  static constexpr Duration kTryAgain = std::chrono::seconds(1);
  static constexpr Duration kMaxTryAgain = std::chrono::seconds(8);
  static constexpr size_t kMostMessage = 500;  // of a report, bytes; the managers take twice that

  // A connection that a distant node opened last needs time for its handshake and a retransmission.
  static Duration stop_delay(Duration round_trip) {
    if (round_trip < std::chrono::milliseconds(10)) return {};
    return std::min<Duration>(20 * round_trip, std::chrono::seconds(5));
  }

  // A running task that may stop from now on gets its signal after `delay`.
  void assign(const Assignments& news, Moment at, Duration delay = {});
  // The node was removed from the cluster. Stops all tasks and removes their containers, but keeps
  // their volumes. It needs no earlier assignments.
  void evict(Moment at);
  // No task has started since the host's boot. The call must precede the first assignments.
  void set_rebooted(Instant now) { boot_grace_end_ = now + kBootGrace; }
  // A task is lost while its network namespace is gone and containerd has not reported its exit.
  void set_lost(const TaskId& id, bool lost, Moment at);
  // Answers kLook. kNotFound means that containerd is unreachable on a host without containers.
  void looked(const Result<Found>& found, Moment at);
  // A container of a task is not what it was.
  void changed(const TaskId& task, TaskContainer container, Moment at);
  // Answers the other steps.
  void done(const TaskStep& step, const Result<std::string>& result, Moment at);
  void tick(Moment at);
  void set_host_stopping(bool stopping, Moment at);
  bool is_host_stopping() const { return host_stopping_; }
  // Whether the leader has confirmed that no node sends new connections to any task of this node.
  bool is_drained() const;
  // The node warns that it lacks these. A task that fails to start for that reason is given up.
  void set_shortages(const std::set<Shortage>& shortages) { shortages_ = shortages; }
  void set_hang(const Hang& hang, Moment at);
  // Returns the tasks that a hang has kept from starting for too long. The caller gives each one up
  // immediately, unless it is too late to keep a step kStart from running the program.
  std::vector<TaskId> take_stuck(Moment at);
  void give_up(const TaskId& id, Moment at);

  // Returns the services of the tasks that may run although they are not assigned, with "" for a
  // service whose name is unknown. It returns nothing while the node cannot tell.
  std::optional<std::set<std::string>> unknown_tasks() const;

  std::vector<TaskStep> take_steps();
  std::vector<manager::TaskReport> take_reports(Moment at);
  Instant next_deadline() const;

 private:
  struct Held {
    bool assigned = false;                                   // else its container is to go
    TaskStep::Kind disposal = TaskStep::Kind::kKeepVolumes;  // once it is not assigned
    bool wanted = false;
    bool held_back = false;  // Its desired state is ready, so it must not start yet.
    bool may_stop = false;
    bool may_recover = false;  // as in AssignedTask
    bool may_be_unhealthy = false;
    bool keeps_volumes = false;
    Instant stop_at{INT64_MIN};
    bool drained = false;      // No node sends it new connections.
    bool interrupted = false;  // Its container was stopped before this daemon started.
    bool inherited = false;    // An earlier daemon may have had it.
    bool may_run = false;      // A start has ended, or an earlier daemon may have begun one.
    bool started = false;      // This daemon has asked for its start.
    bool lost = false;
    bool has_image = false;
    bool finding = false;  // a step kFind is under way
    bool busy = false;     // a step about its container is under way
    std::string image;     // with its digest, if the service is pinned
    std::string note;      // the managers' explanation of why it is held back
    PullBackoff::Key pull_key;
    Backoff step_backoff{kTryAgain, kMaxTryAgain};
    manager::TaskStatus status;
    std::optional<TaskContainer> container;
    std::string slot;                          // as in TaskContainer
    std::optional<manager::TaskStatus> fault;  // what it reports once its container has exited

    bool has(TaskContainer::State state) const { return container && container->state == state; }
  };

  void take(const AssignedTask& task, bool complete, Moment at);
  void look();
  void advance_all(Moment at);
  void advance(const TaskId& id, Moment at);
  // Returns whether the task waits only for this host, and no earlier start may have run it.
  bool is_stuck(const Held& held) const;
  void reject(const TaskId& id, Held& held, const Error& error, Moment at);
  void begin(const TaskId& id, Held& held, Moment at);
  void go_on(const TaskId& id, Held& held, Moment at);
  void handle_unhealthy(const TaskId& id, Held& held, Moment at);
  void stop_unhealthy(const TaskId& id, Held& held, Moment at);
  // Returns true if the task's process can only have run before the host's boot.
  bool predates_boot(const Held& held) const {
    return boot_grace_end_ && held.inherited && !held.started;
  }
  // Returns a task whose container must exit before that of `held` starts, or null.
  const TaskId* blocker_of(const Held& held) const;
  // Reports the anonymous volumes that belong to the slot, and keeps them from being deleted.
  // It also reports the binds of a sole replica that lie on a network file system.
  void adopt_volumes(const TaskId& id, Held& held, Moment at);
  void step(const TaskId& id, Held& held, TaskStep::Kind kind);
  void become(const TaskId& id, Held& held, manager::TaskState state, std::string_view message,
              Moment at, manager::TaskReason reason = {});
  void tell(const TaskId& id, const Held& held, Moment at);
  void doubt(const TaskId& id, Held& held, Moment at);
  void presume_without_containerd(Moment at);
  void found_image(const TaskStep& step, bool usable, Moment at);
  void fetched(const std::string& image, const Status& result, Moment at);

  std::map<TaskId, Held> held_;
  ImageFetches fetches_;
  std::map<TaskId, Instant> untold_;   // when it is to be told
  std::map<TaskId, Instant> retries_;  // what failed, or has not shown yet
  std::set<TaskId> blocked_;           // tasks that wait for their blocker_of()
  PullBackoff backoff_;
  HangPolicy hang_;
  std::set<Shortage> shortages_;
  Backoff look_backoff_{kTryAgain, kMaxTryAgain};
  bool assigned_ = false;
  bool evicted_ = false;  // until the next assignments
  bool host_stopping_ = false;
  bool looking_ = false;
  bool looked_ = false;
  bool runs_nothing_ = false;  // kLook has failed, but the host has rebooted or has no containers.
  Instant look_at_ = Instant::max();
  std::optional<Instant> boot_grace_end_;  // It is set after a reboot.
  // These two run from the first assignments until containerd has listed its containers.
  Instant doubt_at_ = Instant::max();
  Instant presume_at_ = Instant::max();
  std::vector<TaskStep> steps_;
};

}  // namespace shoal::worker
