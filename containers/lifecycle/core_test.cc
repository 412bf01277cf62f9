// Each row of a table is one transition: the settings, what happens, and what the core does then.
// tests/sim/lifecycle has the random interleavings and the faults.
#include "containers/lifecycle/core.h"

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <string>

#include "base/types/error_reason.h"
#include "containers/lifecycle/adoption.h"

namespace shoal::worker::lifecycle {
namespace {

using namespace std::chrono_literals;
constexpr RestartCondition kAlways = RestartCondition::kAlways;

constexpr uint32_t kHup = 1;
constexpr uint32_t kQuit = 3;

// A shell whose steps take no time. It writes down steps, [events] and (replies).
class Bench {
 public:
  explicit Bench(const Settings& settings) : core_(settings) {}

  Bench& ask(const Request::Command& command) { return feed(Request{++client_, command}); }
  Bench& run() { return ask(Create{}).ask(Start{}).forget(); }
  Bench& exit(int32_t code) { return feed(Exited{state.run, code}); }
  Bench& probed(int32_t code) { return feed(Probed{probe_, {{probe_began_, at.wall, code}}}); }
  Bench& feed(Input input) {
    core_.receive(std::move(input), at);
    return drain();
  }
  Bench& after(Duration time) {
    at.now = at.now + time;
    at.wall = at.wall + time;
    core_.tick(at);
    return drain();
  }
  // The next step of that kind fails.
  Bench& fail(Step::Kind kind, const Error& error) {
    failures_[kind] = error;
    return *this;
  }
  Bench& forget() {
    log.clear();
    return *this;
  }
  Duration until_deadline() const { return core_.next_deadline() - at.now; }

  Moment at{{1'000'000'000}, {1'000'000'000}};
  State state;
  std::string log;
  bool leases = false;  // An attach gives the container leases.

 private:
  void write(const std::string& word) { log += (log.empty() ? "" : " ") + word; }
  Bench& drain() {
    for (auto effects = core_.take_effects(); !effects.empty(); effects = core_.take_effects()) {
      for (const Effect& effect : effects) std::visit([this](auto& each) { take(each); }, effect);
    }
    return *this;
  }
  void take(const Step& step) {
    static constexpr std::array kNames = {
        "create",  "prepare",  "task",   "attach", "run",     "signal", "freeze", "thaw",
        "inspect", "oom?",     "delete", "detach", "release", "abort",  "find",   "network",
        "save",    "snapshot", "record", "forget", "review",  "unlease"};
    write(kNames.at(static_cast<size_t>(step.kind)) +
          (step.signal != 0 ? std::to_string(step.signal) : ""));
    StepDone done{ok_status(), {Task::Status::kRunning, 7}};
    done.has_leases = leases && step.kind == Step::Kind::kAttach;
    if (auto failure = failures_.extract(step.kind)) done.status = failure.mapped();
    core_.receive(done, at);
  }
  void take(const Publish& change) {
    static constexpr std::array kNames = {"[start]", "[restart]", "[kill]",    "[die]",   "[stop]",
                                          "[oom]",   "[pause]",   "[unpause]", "[health]"};
    state = change.state;
    for (const Event event : change.events) write(kNames.at(static_cast<size_t>(event)));
  }
  void take(const Watch&) {}
  void take(const Probe& probe) {
    probe_ = probe.probe;
    probe_began_ = at.wall;
    write("probe");
  }
  void take(const Reply& reply) {
    write("(" + std::string(reply.status ? "ok" : to_string(reply.status.error().code)) + ")");
  }

  Core core_;
  ClientId client_ = 0;
  uint64_t probe_ = 0;
  WallTime probe_began_;
  std::map<Step::Kind, Error> failures_;
};

struct Transition {
  const char* name;
  Settings settings;
  void (*script)(Bench&);
  std::string log;
  Phase phase;
};

TEST(LifecycleCore, Transitions) {
  using enum Phase;
  using Kind = Step::Kind;
  const Settings always{.restart = {kAlways}};
  const Settings quits{.restart = {kAlways}, .stop_signal = kQuit};
  const Settings removes{.auto_remove = true};
  const std::string start = "prepare task attach run [start]";
  const std::string exit = "delete detach release [die]";
  const std::string removal = "signal9 delete detach snapshot record forget";
  const Transition table[] = {
      {"a start replies before it saves",
       {},
       [](Bench& b) { b.ask(Create{}).ask(Start{}); },
       "create (ok) " + start + " (ok) save",
       kRunning},
      {"a second start does nothing", {}, [](Bench& b) { b.run().ask(Start{}); }, "(ok)", kRunning},
      {"a failed create leaves nothing",
       {},
       [](Bench& b) { b.fail(Kind::kCreate, conflict("")).ask(Create{}); },
       "create snapshot record forget (conflict)",
       kCreated},
      {"a failed start is undone",
       {},
       [](Bench& b) { b.ask(Create{}).forget().fail(Kind::kAttach, conflict("")).ask(Start{}); },
       "prepare task attach signal9 delete detach abort save (conflict)",
       kCreated},
      {"a start replaces a leftover task",
       {},
       [](Bench& b) {
         b.ask(Create{}).forget().fail(Kind::kCreateTask, already_exists("")).ask(Start{});
       },
       "prepare task signal9 delete detach task attach run [start] (ok) save",
       kRunning},
      {"nothing starts while the host shuts down",
       {},
       [](Bench& b) {
         b.ask(Create{}).forget().at.host_stopping = true;
         b.ask(Start{});
       },
       "(conflict)",
       kCreated},
      {"a stop is saved before its signal", always, [](Bench& b) { b.run().ask(Stop{}).exit(0); },
       "save [kill] signal15 " + exit + " [stop] save (ok)", kExited},
      {"a stop kills, and then gives up",
       {},
       [](Bench& b) { b.run().ask(Stop{}).after(10s).after(10s); },
       "[kill] signal15 [kill] signal9 (deadline_exceeded)",
       kRunning},
      {"a kill overtakes a stop",
       {},
       [](Bench& b) { b.run().ask(Stop{}).ask(Kill{}).exit(0); },
       "[kill] signal15 [kill] signal9 " + exit + " [stop] save (ok) (ok)",
       kExited},
      {"a stop thaws",
       {},
       [](Bench& b) { b.run().ask(Pause{}).forget().ask(Stop{}); },
       "[kill] signal15 thaw [unpause] save",
       kRunning},
      {"another signal does not thaw", quits,
       [](Bench& b) { b.run().ask(Pause{}).forget().ask(Kill{kHup}); }, "[kill] signal1 (ok)",
       kRunning},
      {"the stop signal cancels the policy", quits,
       [](Bench& b) { b.run().ask(Kill{kQuit}).exit(0); },
       "save [kill] signal3 (ok) " + exit + " save", kExited},
      {"so does SIGTERM, if there is no stop signal", always,
       [](Bench& b) { b.run().ask(Kill{kSigTerm}).exit(0).forget(); }, "", kExited},
      {"another signal leaves the policy", quits,
       [](Bench& b) { b.run().ask(Kill{kSigTerm}).exit(0); },
       "[kill] signal15 (ok) " + exit + " save", kRestarting},
      {"a kill cancels a restart", always,
       [](Bench& b) { b.run().exit(0).forget().ask(Kill{}).after(1h); }, "save (ok)", kExited},
      {"another signal leaves a restart", always,
       [](Bench& b) { b.run().exit(0).forget().ask(Kill{kHup}); }, "(ok)", kRestarting},
      {"a stop cancels a restart", always,
       [](Bench& b) { b.run().exit(0).forget().ask(Stop{}).after(1h); }, "[stop] save (ok)",
       kExited},
      {"a restart that fails is tried again", always,
       [](Bench& b) {
         b.run().exit(0).forget().fail(Kind::kPrepare, conflict("")).after(100ms).after(200ms);
       },
       "prepare abort save " + start + " save", kRunning},
      {"unless a service has taken the container's place", always,
       [](Bench& b) {
         const Error refusal = conflict("").because(ErrorReason::kSecondWriter);
         b.run().exit(0).forget().fail(Kind::kPrepare, refusal).after(100ms).after(1h);
       },
       "prepare abort save", kExited},
      {"a restarting container refuses a pause and a removal", always,
       [](Bench& b) { b.run().exit(0).forget().ask(Pause{}).ask(Remove{}); },
       "(conflict) (conflict)", kRestarting},
      {"an exited container refuses a kill, but not a stop",
       {},
       [](Bench& b) { b.run().exit(0).forget().ask(Kill{}).ask(Stop{}); },
       "(conflict) (ok)",
       kExited},
      {"a forced removal has no event stop",
       {},
       [](Bench& b) { b.run().ask(Remove{true}).exit(0); },
       "[kill] signal9 " + exit + " " + removal + " (ok)",
       kExited},
      {"a wait returns after auto_remove", removes, [](Bench& b) { b.run().ask(Wait{}).exit(0); },
       exit + " " + removal + " (ok)", kExited},
      {"auto_remove is retried, and forbids a start", removes,
       [](Bench& b) {
         b.run().fail(Kind::kDeleteRecord, unavailable("")).exit(0).forget().ask(Start{}).after(1s);
       },
       "(conflict) " + removal, kExited},
      {"restart keeps a container with auto_remove", removes,
       [](Bench& b) { b.run().ask(Stop{.restarting = true}).exit(0).forget().ask(Start{}); },
       start + " [restart] (ok) save", kRunning},
      {"a failed restart does not", removes,
       [](Bench& b) {
         b.run()
             .fail(Kind::kSignal, unavailable(""))
             .ask(Stop{.restarting = true})
             .forget()
             .exit(0);
       },
       exit + " " + removal, kExited},
      {"only a wait for the exit ends with a restart", always,
       [](Bench& b) { b.run().ask(Wait{}).ask(Wait{Wait::Until::kNextExit}).exit(0); },
       exit + " save (ok)", kRestarting},
      {"a client that hangs up gets no reply",
       {},
       [](Bench& b) { b.run().ask(Wait{}).feed(HangUp{3}).exit(0); },
       exit + " save",
       kExited},
      {"a lost deletion and a lost save are repeated",
       {},
       [](Bench& b) {
         b.run()
             .fail(Kind::kDeleteTask, unavailable(""))
             .fail(Kind::kSave, unavailable(""))
             .exit(0)
             .forget()
             .after(1s);
       },
       "signal9 delete detach save",
       kExited},
      {"a lost pause is looked up",
       {},
       [](Bench& b) { b.run().fail(Kind::kPause, deadline_exceeded("")).ask(Pause{}).after(1s); },
       "freeze (deadline_exceeded) inspect",
       kRunning},
  };
  for (const Transition& row : table) {
    Bench bench(row.settings);
    row.script(bench);
    EXPECT_EQ(bench.log, row.log) << row.name;
    EXPECT_EQ(bench.state.phase, row.phase) << row.name;
  }
}

TEST(LifecycleCore, TheRestartDelayDoublesUntilARunLasts) {
  Bench bench({.restart = {kAlways}});
  bench.run();
  for (const Duration delay : {100ms, 200ms, 400ms}) {
    EXPECT_EQ(bench.exit(0).until_deadline(), delay);
    bench.after(delay);
  }
  EXPECT_EQ(bench.after(10s).exit(0).until_deadline(), 100ms);
  EXPECT_EQ(bench.state.restarts, 4);  // Docker counts the restart that is pending.
  EXPECT_EQ(bench.ask(Stop{}).ask(Start{}).state.restarts, 0);
}

TEST(LifecycleCore, OnFailureUsesEachRetryOnceAcrossDaemons) {
  const Settings settings{.restart = {RestartCondition::kOnFailure, 2}};
  Bench first(settings);
  first.run().exit(1).after(100ms).exit(1);
  Bench second(settings);
  second.ask(Adopt{first.state, Task()}).after(100ms);
  EXPECT_EQ(second.state.phase, Phase::kRunning);
  EXPECT_EQ(second.exit(1).state.phase, Phase::kExited);
  EXPECT_EQ(second.state.restarts, 2);
}

TEST(LifecycleCore, AStopAfterARebootOutlastsTheDaemon) {
  const Settings settings{.restart = {kAlways}};
  const State before_boot{.phase = Phase::kExited, .started_at = {10}, .finished_at = {20}};
  Bench first(settings);
  EXPECT_EQ(first.ask(Adopt{before_boot, Task(), {50}}).state.phase, Phase::kRestarting);
  first.ask(Stop{});
  EXPECT_EQ(Bench(settings).ask(Adopt{first.state, Task(), {50}}).state.phase, Phase::kExited);
}

TEST(LifecycleCore, HealthFollowsTheChecks) {
  Bench bench({.health = {{.interval = 30s, .start_period = 6s, .retries = 2}}});
  EXPECT_EQ(bench.run().until_deadline(), 5s);
  // The check begins in the start period, and ends after it.
  EXPECT_EQ(bench.after(5s).after(2s).probed(1).state.failing_streak, 0);
  EXPECT_EQ(bench.until_deadline(), 30s);
  EXPECT_EQ(bench.after(30s).probed(1).state.health, Health::kStarting);
  EXPECT_EQ(bench.after(30s).probed(1).state.health, Health::kUnhealthy);
  EXPECT_EQ(bench.forget().after(30s).probed(0).log, "probe [health]");
  EXPECT_EQ(bench.state.health, Health::kHealthy);
  // A check that a pause interrupts does not count.
  EXPECT_EQ(bench.after(30s).ask(Pause{}).ask(Unpause{}).probed(0).state.health,
            Health::kUnhealthy);
  EXPECT_EQ(bench.after(30s).probed(0).state.health, Health::kHealthy);
}

TEST(LifecycleAdoption, ContinuesFromTheRecordAndTheTask) {
  using Action = Adoption::Action;
  using enum Task::Status;
  const State running{.phase = Phase::kRunning, .pid = 7, .started_at = {10}};
  const State exited{.phase = Phase::kExited, .started_at = {10}, .finished_at = {20}};
  State stopped = exited;
  stopped.stopped = true;
  State restarting = exited;
  restarting.phase = Phase::kRestarting;
  const State ended_with_host{.phase = Phase::kRestarting, .exit_code = 143, .started_at = {10}};
  const Settings always{.restart = {kAlways}};
  const Settings unless{.restart = {RestartCondition::kUnlessStopped}};
  const struct {
    const char* name;
    Settings settings;
    State stored;
    Task task;
    int64_t booted_at;
    Action action;
    int32_t exit_code = 0;
  } table[] = {
      {"it runs", {}, running, {kRunning, 7}, 0, Action::kWatch},
      {"its start was not saved", {}, exited, {kRunning, 8}, 0, Action::kWatchUnsaved},
      {"it exited", {}, running, {kStopped, 7, 3, {}, {30}}, 0, Action::kFinishRun, 3},
      {"its task is lost", {}, running, {}, 0, Action::kFinishRun, 255},
      {"a whole run was not saved",
       {},
       exited,
       {kStopped, 8, 3, {}, {30}},
       0,
       Action::kFinishRun,
       3},
      {"its task was not deleted", {}, exited, {kStopped, 7, 3, {}, {15}}, 0, Action::kDeleteTask},
      {"its start was interrupted", {}, {}, {kCreated, 7}, 0, Action::kDeleteTask},
      {"it waited for a restart", always, restarting, {}, 0, Action::kRestart},
      {"the host stopped it", always, ended_with_host, {}, 50, Action::kFinishRun, 143},
      {"always, after a restart of the daemon", always, stopped, {}, 0, Action::kNone},
      {"always, after a reboot", always, stopped, {}, 50, Action::kRestart},
      {"unless-stopped, after a reboot", unless, stopped, {}, 50, Action::kNone},
      {"auto_remove, after its exit", {.auto_remove = true}, exited, {}, 0, Action::kRemove},
      {"auto_remove, before its start", {.auto_remove = true}, {}, {}, 0, Action::kNone},
  };
  for (const auto& row : table) {
    const Adoption plan = plan_adoption(row.settings, row.stored, row.task, {row.booted_at});
    EXPECT_EQ(plan.action, row.action) << row.name;
    EXPECT_EQ(plan.exit_code, row.exit_code) << row.name;
  }
}

Bench& run_with_leases(Bench& bench) {
  bench.leases = true;
  return bench.run();
}

TEST(LifecycleCore, OnlyTheLastExitReleasesTheLeases) {
  Bench bench({.restart = {RestartCondition::kOnFailure}});
  run_with_leases(bench).exit(1).after(100ms);
  EXPECT_EQ(bench.log,
            "oom? delete detach release [die] save prepare task attach run [start] save");
  EXPECT_EQ(bench.forget().exit(0).log, "delete detach release [die] unlease save");
}

TEST(LifecycleCore, ARestartKeepsTheLeasesAndIsFinishedIfItsClientVanishes) {
  Bench bench({});
  run_with_leases(bench).ask(Stop{.restarting = true}).exit(0).after(1s).ask(Start{});
  bench.ask(Stop{.restarting = true}).exit(0).after(Core::kClientStartTime - 1s);
  EXPECT_EQ(bench.log.find("unlease"), std::string::npos) << bench.log;
  EXPECT_EQ(bench.forget().after(1s).log, "prepare task attach run [start] [restart] save");
  EXPECT_EQ(bench.forget().after(1h).log, "");
}

TEST(LifecycleCore, ATaskIsNotStartedWithoutAClient) {
  Bench bench({.is_task = true});
  EXPECT_EQ(bench.run().ask(Stop{.restarting = true}).exit(0).forget().after(1h).log, "");
}

TEST(LifecycleCore, TheNextDaemonFinishesARestart) {
  Bench first({.auto_remove = true});
  const State signaled = first.run().ask(Stop{kQuit, 60s, true}).state;
  EXPECT_EQ(first.log, "save [kill] signal3 save");
  const Task live{Task::Status::kRunning, 7};

  Bench second({.auto_remove = true});
  EXPECT_EQ(second.ask(Adopt{signaled, live}).after(1s).after(59s).log, "(ok)");
  EXPECT_EQ(second.forget().after(1s).exit(0).log,
            "[kill] signal9 delete detach release [die] [stop] save "
            "prepare task attach run [start] [restart] save");

  State unsignaled = signaled;
  unsignaled.pending_restart = PendingRestart{kQuit, 60s};
  EXPECT_EQ(Bench({}).ask(Adopt{unsignaled, live}).after(1s).log, "(ok) [kill] signal3 save");
  EXPECT_EQ(Bench({}).ask(Adopt{signaled, Task()}).state.phase, Phase::kRunning);
  EXPECT_EQ(Bench({}).ask(Adopt{first.exit(0).state, Task()}).after(1s).state.phase,
            Phase::kRunning);
}

TEST(LifecycleCore, AfterARebootThePolicyDecidesAboutAnUnfinishedRestart) {
  Bench first({});
  const Adopt rebooted{first.run().ask(Stop{.restarting = true}).state, Task(), first.at.wall + 1h};
  EXPECT_EQ(Bench({}).ask(rebooted).after(1h).state.phase, Phase::kExited);
  Bench unless({.restart = {RestartCondition::kUnlessStopped}});
  EXPECT_EQ(unless.ask(rebooted).after(1s).state.phase, Phase::kRunning);
}

TEST(LifecycleCore, AContainerFollowsTheOwnerOfItsNamespace) {
  Bench bench({.auto_remove = true});
  EXPECT_EQ(run_with_leases(bench).feed(OwnersRun{}).log, "");
  const OwnersRun restarted{bench.state.run};
  EXPECT_EQ(bench.feed(restarted).exit(0).feed(restarted).log,
            "save [kill] signal15 save delete detach release [die] [stop] save "
            "prepare task attach run [start] [restart] save");
}

TEST(LifecycleCore, AClientsStopOrPauseComesBeforeTheOwner) {
  Bench bench({});
  EXPECT_EQ(bench.run().ask(Pause{}).forget().feed(OwnersRun{1}).log, "");
  EXPECT_EQ(bench.ask(Unpause{}).ask(Stop{}).forget().feed(OwnersRun{1}).log, "");
  bench.exit(0).ask(Start{}).feed(OwnersRun{2}).ask(Stop{}).exit(0);
  EXPECT_EQ(bench.after(1h).state.phase, Phase::kExited);
}

TEST(LifecycleCore, ARestartWaitsForTheOwnerWithoutUsingARetry) {
  const Error absent = conflict("stopped").because(ErrorReason::kContainerNotRunning);
  Bench bench({.restart = {RestartCondition::kOnFailure, 1}});
  bench.run().exit(1);
  for (int i = 0; i < 3; ++i) bench.fail(Step::Kind::kPrepare, absent).after(1min);
  EXPECT_EQ(bench.state.phase, Phase::kRestarting);
  EXPECT_EQ(bench.feed(OwnersRun{}).state.phase, Phase::kRunning);
  EXPECT_EQ(bench.state.restarts, 1U);
}

TEST(LifecycleCore, AStopBetweenTheHalvesOfARestartReleasesTheLeases) {
  Bench bench({});
  run_with_leases(bench).ask(Stop{.restarting = true}).exit(0).forget().ask(Stop{});
  EXPECT_EQ(bench.after(1h).log, "unlease save (ok)");
}

TEST(LifecycleCore, AFailedReleaseIsRepeated) {
  Bench bench({});
  run_with_leases(bench).fail(Step::Kind::kReleaseLeases, internal_error("")).exit(0).forget();
  EXPECT_EQ(bench.after(1s).log, "unlease");
}

TEST(LifecycleCore, AReviewIsRepeatedUntilItSucceeds) {
  Bench bench({});
  run_with_leases(bench).fail(Step::Kind::kReviewNetworks, unavailable(""));
  EXPECT_EQ(bench.feed(ReviewNetworks{}).after(1s).after(1h).log, "review review");
}

}  // namespace
}  // namespace shoal::worker::lifecycle
