#include "tests/sim/lifecycle/simulation.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "containers/lifecycle/core.h"
#include "tests/sim/lifecycle/observer.h"

namespace shoal::worker::lifecycle {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::array kStepNames = {
    "create",          "prepare",       "create task",     "attach",        "start task",
    "signal",          "pause",         "resume",          "inspect task",  "check oom",
    "delete task",     "detach",        "release",         "abort start",   "find endpoints",
    "change networks", "save",          "remove snapshot", "delete record", "forget",
    "review networks", "release leases"};
constexpr std::array kCommandNames = {"create", "adopt",          "start",   "stop",
                                      "kill",   "pause",          "unpause", "change networks",
                                      "remove", "finish removal", "settle",  "wait"};
constexpr std::array kPhaseNames = {"created", "running", "restarting", "exited"};
constexpr uint32_t kSigHup = 1;
constexpr uint32_t kSigQuit = 3;
constexpr int kMaxTurns = 100'000;  // A run needs a few hundred.

class Simulation {
 public:
  Simulation(uint64_t seed, bool with_trace) : rng_(seed), with_trace_(with_trace) {}

  SimulationResult run() {
    try {
      choose_settings();
      core_ = std::make_unique<Core>(settings_);
      request(Create{});
      later(milliseconds(50), [this] { act(); });
      run_for(seconds(60));
      note("the faults end");
      faulty_ = host_.programs_exit = false;
      run_for(seconds(200));
      if (core_ != nullptr) {
        observer_.check_at_rest();
        request(Remove{true, true});
        run_for(seconds(30));
        observer_.check_removed();
      }
    } catch (const Violation& violation) {
      result_.violation = violation.what();
    }
    result_.programs_started = host_.programs_started;
    return result_;
  }

 private:
  bool percent(uint64_t share) { return rng_.below(100) < share; }
  bool fault() { return faulty_ && percent(fault_rate_); }
  Duration up_to(Duration limit) {
    return Duration(1 + rng_.below(static_cast<uint64_t>(limit.count())));
  }
  template <typename T>
  T one_of(std::initializer_list<T> all) {
    return all.begin()[rng_.below(all.size())];
  }
  Moment at() const { return {now_, {now_.nanoseconds}, host_stopping_}; }
  void note(const char* what, const std::string& detail = {}) {
    if (!with_trace_) return;
    result_.trace += std::to_string(now_.nanoseconds / 1'000'000) + " ms " + what + detail + "\n";
  }
  static std::string outcome(const Status& status) {
    return status ? ": ok" : ": " + status.error().message;
  }

  RestartPolicy any_policy() {
    return {static_cast<RestartCondition>(rng_.below(4)), static_cast<uint32_t>(rng_.below(4))};
  }
  void choose_settings() {
    fault_rate_ = one_of<uint64_t>({0, 3, 15});
    crash_rate_ = one_of<uint64_t>({0, 0, 2});
    pace_ = one_of<Duration>({milliseconds(300), seconds(3), seconds(20)});
    settings_.auto_remove = percent(20);
    settings_.is_task = !settings_.auto_remove && percent(10);
    if (!settings_.auto_remove && !settings_.is_task) settings_.restart = any_policy();
    if (percent(40)) settings_.stop_signal = kSigQuit;
    if (percent(40)) settings_.health = {seconds(2), seconds(rng_.below(2) * 5), {}, 2};
    settings_.has_memory_limit = percent(20);
    settings_.stop_timeout = seconds(3);
    note("policy ", std::to_string(static_cast<int>(settings_.restart.condition)) +
                        (settings_.auto_remove ? " auto_remove" : ""));
  }

  void later(Duration delay, std::function<void()> job) {
    jobs_.emplace(now_ + delay, std::move(job));
  }
  // The job is lost if the daemon dies first.
  void in_daemon(Duration delay, const std::function<void()>& job) {
    later(delay, [this, job, life = result_.crashes] {
      if (life == result_.crashes) job();
    });
  }

  void run_for(Duration time) {
    const Instant end = now_ + time;
    while (true) {
      if (++turns_ > kMaxTurns) throw Violation("the core never comes to rest");
      const Instant job = jobs_.empty() ? Instant::max() : jobs_.begin()->first;
      const Instant deadline = core_ ? core_->next_deadline() : Instant::max();
      const Instant next = std::min({job, deadline, host_.next_exit()});
      if (next > end) break;
      now_ = std::max(now_, next);
      host_.advance(at());
      if (next == job) {
        jobs_.extract(jobs_.begin()).mapped()();
      } else if (next == deadline) {
        core_->tick(at());
        carry_out();
      }
      report_exit();
    }
    now_ = end;
  }

  void report_exit() {
    if (!watched_run_ || host_.task.is_live()) return;
    const Exited exited{*watched_run_, host_.task.exit_code};
    watched_run_.reset();
    note("the process exits");
    in_daemon(up_to(fault() ? seconds(5) : milliseconds(5)), [=, this] { feed(exited); });
    if (fault()) in_daemon(up_to(seconds(5)), [=, this] { feed(OutOfMemory{exited.run}); });
  }

  // The clients, the administrator and the kernel.
  void act() {
    if (!faulty_) return;
    later(up_to(pace_), [this] { act(); });
    if (core_ == nullptr || adopter_ != kNoClient) return;
    const uint64_t choice = rng_.below(100);
    if (choice < 30) return request(Start{});
    if (choice < 42) return stop();
    if (choice < 56) return request(Kill{one_of({kSigKill, kSigTerm, kSigQuit, kSigHup})});
    if (choice < 63) return request(Pause{});
    if (choice < 69) return request(Unpause{});
    if (choice < 74) return request(ChangeNetworks{});
    if (choice < 76) return request(Remove{percent(50), percent(50)});
    if (choice < 88) return request(Wait{static_cast<Wait::Until>(rng_.below(4))});
    if (choice < 89) return request(Settle{});
    if (choice < 90) return restart_owner();
    if (choice < 91) return feed(ReviewNetworks{});
    if (choice < 92) return feed(OutOfMemory{observer_.state().run});
    if (choice < 94) return change_policy();
    if (choice < 96) return begin_host_shutdown();
    if (crash_rate_ != 0) crash();
  }

  void stop() {
    Stop stop{settings_.stop_signal.value_or(kSigTerm), {}, percent(25)};
    if (percent(50)) stop.timeout = seconds(rng_.below(8));
    request(stop);
    if (stop.restarting) restarters_.push_back(last_client_);
  }

  void restart_owner() {
    note("the owner of its namespace restarts");
    observer_.owner_restarted(last_client_);
    feed(OwnersRun{observer_.state().run});
  }

  // `update` waits for the operation in progress, and saves the record by itself.
  void change_policy() {
    if (step_ || settings_.auto_remove || settings_.is_task || !host_.record) return;
    settings_.restart = any_policy();
    note("policy ", std::to_string(static_cast<int>(settings_.restart.condition)));
    host_.store(observer_.state());
    observer_.policy_changed();
    feed(Reconfigure{settings_});
  }

  void begin_host_shutdown() {
    if (std::exchange(host_stopping_, true)) return;
    note("the host begins to shut down");
    later(up_to(seconds(5)), [this] {
      host_stopping_ = false;
      observer_.host_resumed(at());
    });
  }

  void request(const Request::Command& command) {
    const Request request{++last_client_, command};
    note("request ", std::to_string(request.client) + " " + kCommandNames.at(command.index()));
    observer_.requested(request, at());
    if (faulty_ && percent(15)) {
      in_daemon(up_to(seconds(2)), [this, client = request.client] {
        std::erase(restarters_, client);
        observer_.hung_up(client);
        feed(HangUp{client});
      });
    }
    feed(request);
  }

  void feed(Input input) {
    core_->receive(std::move(input), at());
    carry_out();
  }

  // The shell.
  void carry_out() {
    for (const Effect& effect : core_->take_effects()) {
      if (faulty_ && percent(crash_rate_)) return crash();
      std::visit([this](const auto& each) { carry_out(each); }, effect);
    }
  }

  void carry_out(const Publish& change) {
    note("  publish ", std::string(kPhaseNames.at(static_cast<size_t>(change.state.phase))) +
                           (change.state.paused ? " paused" : "") +
                           (change.state.stopped ? " stopped" : ""));
    observer_.published(change, at());
  }

  void carry_out(const Watch& watch) { watched_run_ = watch.run; }

  void carry_out(const Probe& probe) {
    observer_.probe_begins();
    const Duration time = up_to(percent(20) ? seconds(5) : milliseconds(50));
    Probed probed{probe.probe};
    if (!fault()) probed.result = {at().wall, at().wall + time, percent(50) ? 1 : 0};
    in_daemon(time, [=, this, run = observer_.state().run] {
      observer_.probe_ends(run);
      feed(probed);
    });
  }

  void carry_out(const Reply& reply) {
    note("  reply ", std::to_string(reply.client) + outcome(reply.status));
    observer_.replied(reply);
    if (std::erase(restarters_, reply.client) != 0 && reply.status) {
      in_daemon(milliseconds(1), [this] { request(Start{}); });
    }
    if (reply.client != adopter_) return;
    // The rest of the daemon's adoption recovers the volumes and looks for leftovers.
    adopter_ = kNoClient;
    if (observer_.state().settled && !observer_.state().is_active()) host_.holds_volume = false;
    if (!host_.has_snapshot) in_daemon(milliseconds(1), [this] { request(FinishRemoval{}); });
  }

  void carry_out(const Step& step) {
    if (step_) throw Violation("two steps run at once");
    observer_.step_begins(step, at());
    step_ = step;
    applied_ = false;
    in_daemon(up_to(fault() ? seconds(12) : milliseconds(20)), [this, step] {
      const StepDone done = attempt(step);
      applied_ = true;
      in_daemon(up_to(fault() ? seconds(3) : milliseconds(2)), [this, step, done] {
        note("  step ", kStepNames.at(static_cast<size_t>(step.kind)) + outcome(done.status));
        step_.reset();
        observer_.step_ends(step, done, at());
        feed(done);
      });
    });
  }

  StepDone attempt(const Step& step) {
    using enum Step::Kind;
    const auto is = [&](auto... kinds) { return ((step.kind == kinds) || ...); };
    if (is(kDetach, kRelease, kAbortStart, kForget) || !fault()) {
      return host_.apply(step, observer_.state(), at());
    }
    if (is(kInspectTask) && percent(50)) return {ok_status(), {Task::Status::kUnknown}};
    if (is(kCreate, kPrepare, kCreateTask, kAttach, kStartTask, kChangeNetworks, kRemoveSnapshot) &&
        percent(40)) {
      return {internal_error("refused")};
    }
    if (percent(50)) return {unavailable("no answer")};
    (void)host_.apply(step, observer_.state(), at());
    return {.status = deadline_exceeded("the answer was lost"), .has_leases = host_.holds_leases};
  }

  void crash() {
    const bool reboots = percent(20);
    note(reboots ? "the host reboots" : "the daemon dies");
    if (step_ && !applied_ && percent(50)) (void)host_.apply(*step_, observer_.state(), at());
    ++result_.crashes;
    core_.reset();
    step_.reset();
    watched_run_.reset();
    restarters_.clear();
    host_.lose_daemon();
    if (reboots) host_.reboot(at().wall + Duration(1));
    observer_.daemon_died(reboots);
    // Without a record, the next daemon has no container. It only removes the leftovers.
    if (host_.record) later(up_to(seconds(5)), [this] { adopt(); });
  }

  void adopt() {
    core_ = std::make_unique<Core>(settings_);
    Adopt adopt{*host_.record, host_.task, host_.booted_at, host_.holds_leases};
    if (host_.task.status == Task::Status::kAbsent || fault()) adopt.listed.reset();
    if (fault()) adopt.listed = Task{Task::Status::kUnknown};
    adopter_ = last_client_ + 1;
    request(adopt);
  }

  SeededRng rng_;
  const bool with_trace_;
  Settings settings_;
  uint64_t fault_rate_ = 0;  // in percent of the steps
  uint64_t crash_rate_ = 0;  // in percent of the effects
  Duration pace_{};          // the longest time between two actions
  bool faulty_ = true;

  Instant now_{1'000'000'000};
  std::multimap<Instant, std::function<void()>> jobs_;
  int turns_ = 0;
  bool host_stopping_ = false;
  FakeHost host_{rng_};
  Observer observer_{settings_, host_};
  SimulationResult result_;
  ClientId last_client_ = kNoClient;

  // The daemon.
  std::unique_ptr<Core> core_;
  std::optional<Step> step_;
  bool applied_ = false;
  std::optional<uint64_t> watched_run_;
  ClientId adopter_ = kNoClient;
  std::vector<ClientId> restarters_;  // They start the container when their stop returns.
};

}  // namespace

SimulationResult simulate(uint64_t seed, bool with_trace) {
  return Simulation(seed, with_trace).run();
}

}  // namespace shoal::worker::lifecycle
