// Core decides everything that happens to one container, from its creation or adoption to its
// removal. It is pure: inputs and time go in, and effects come out (messages.h).
//
//     created --start--> running --exit--> exited --remove--> gone
//                         |   ^               |
//                    exit v   | delay         +--start--> running
//                       restarting --stop--> exited
//
// An operation is a sequence of steps, and one operation runs at a time. Other inputs wait in the
// order of their arrival, and deadlines wait behind them. Waiting for an exit is not part of an
// operation, so a `kill` can overtake a `stop`.
//
//     start    prepare, create task, attach, start task, reply, save
//     exit     delete task, detach, release, end the leases, then remove or save, reply
//     stop     save, signal, and SIGKILL after the timeout; the exit brings the reply
//     restart  stop, then start; the core finishes it if the client or the daemon has left
//     remove   delete task, detach, remove snapshot, delete record, forget, reply
//
// The daemon may die between any two effects, and adoption.h continues from what is left. Cleanup
// that fails because containerd does not answer is retried until it succeeds.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/types/backoff.h"
#include "containers/lifecycle/health.h"
#include "containers/lifecycle/lease_duties.h"
#include "containers/lifecycle/messages.h"
#include "containers/lifecycle/outbox.h"
#include "containers/lifecycle/waiters.h"

namespace shoal::worker::lifecycle {

class Core {
 public:
  static constexpr Backoff kRepairBackoff{std::chrono::seconds(1), std::chrono::seconds(4)};
  // A restart that a shutdown of the host holds back is considered again this often.
  static constexpr Duration kShutdownPoll = std::chrono::seconds(1);
  // The client of a `restart` has this long to ask for the start, whose result it wants to know.
  static constexpr Duration kClientStartTime = std::chrono::seconds(5);

  explicit Core(Settings settings = {}) : settings_(std::move(settings)) {}
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  void receive(Input input, Moment at);
  void tick(Moment at);
  std::vector<Effect> take_effects() { return std::exchange(outbox_.effects, {}); }
  // There is no deadline while a step is in progress.
  Instant next_deadline() const;

 private:
  // The rest of an operation. It receives the result of the part before it.
  using Then = std::function<void(const StepDone&)>;
  static void finished(const StepDone&) {}

  void handle(const Input& input);
  void admit(const Request& request);
  void on(ClientId client, const Create& create);
  void on(ClientId client, const Adopt& adopt);
  void on(ClientId client, const Start& start);
  void on(ClientId client, const Stop& stop);
  void on(ClientId client, const Kill& kill);
  void on(ClientId client, const Pause& pause);
  void on(ClientId client, const Unpause& unpause);
  void on(ClientId client, const ChangeNetworks& change);
  void on(ClientId client, const Remove& remove);
  void on(ClientId client, const FinishRemoval& finish);
  void on(ClientId client, const Settle&) { reply(client, ok_status()); }
  void on(ClientId client, const Wait& wait);
  void on_deadline();

  void launch(ClientId client);
  void create_task(ClientId client, bool replaces_leftover);
  void start_task(ClientId client, uint32_t pid);

  // These are in core_restart.cc.
  void schedule_restart(Duration delay);
  void fail_start(ClientId client, const StepDone& failure);
  void restart_now();
  void follow_owners(const OwnersRun& owners);
  void set_pending_restart(std::optional<PendingRestart> restart);
  void stop_for_restart();
  void await_exit(Stopper stopper, Duration timeout);
  bool must_stop_for_restart() const {
    return state_.pending_restart && state_.is_running() && !waiters_.has_stoppers();
  }

  void halt(Stopper stopper, uint32_t signal, std::optional<Duration> timeout);
  void send_signal(uint32_t signal, bool all, const Then& then);
  void freeze(bool paused, const Then& then);
  void set_paused(bool paused);
  void note_oom();

  void finish_run(int32_t exit_code, const Then& then);
  void note_exit(int32_t exit_code);
  void conclude(bool exited, const Then& then);
  void delete_task(bool kill, const Then& then);
  void erase(const Then& then);

  void inspect(ClientId adopter, const Then& then);
  void resume(const Task& task, ClientId adopter, const Then& then);
  bool needs_repair() const {
    return !state_.settled || unsaved_ || task_remains_ || doomed_ || lacks_endpoints_ ||
           leases_.pending(state_) || must_stop_for_restart();
  }
  void repair(const Then& then);
  void tend_leases(const Then& then);
  void save(const Then& then);

  void run(const Step& step, Then then) {
    emit(step);
    then_ = std::move(then);
  }
  // Skips the step, as if it had succeeded, unless it is `needed`.
  void run_if(bool needed, const Step& step, const Then& then) {
    needed ? run(step, then) : then({});
  }
  void reply(ClientId client, Status status) {
    if (client != kNoClient) emit(Reply{client, std::move(status), state_.exit_code});
  }
  void emit(Effect effect) { outbox_.emit(state_, std::move(effect)); }

  Settings settings_;
  State state_;
  Moment at_;
  WallTime booted_at_;
  bool created_ = false;
  bool gone_ = false;
  bool watching_ = false;           // A Watch for the current run has not been answered.
  bool restart_event_due_ = false;  // The next start is followed by the event "restart".

  // Work that repair() still has to do.
  bool unsaved_ = false;
  bool task_remains_ = false;  // The container does not run, but containerd may have a task.
  bool doomed_ = false;        // The container must be removed although no client asks for it.
  bool lacks_endpoints_ = false;
  Backoff repair_backoff_ = kRepairBackoff;
  Instant repair_at_ = Instant::max();

  Duration last_delay_{};  // before the last restart; zero if a client started the container
  Instant restart_at_ = Instant::max();
  HealthMonitor health_{settings_.health};
  Waiters waiters_;
  LeaseDuties leases_;

  std::deque<Input> queue_;
  Then then_;  // It is set while a step is in progress.
  Outbox outbox_;
};

}  // namespace shoal::worker::lifecycle
