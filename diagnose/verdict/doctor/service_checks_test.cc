#include "diagnose/verdict/doctor/service_checks.h"

#include <gmock/gmock.h>

#include <functional>

#include "model/services.h"

namespace shoal::diagnose::doctor {
namespace {

using enum manager::TaskState;
using services::Restart;

constexpr int64_t kTick = 1'000'000'000;
constexpr int64_t kToday = 100'000;

// A task of slot 1 on h1. Times are seconds before now, and a task without an end is wanted.
struct PastTask {
  manager::TaskState state;
  int64_t began;
  int64_t ended = -1;
  const char* message = "";
  std::optional<manager::TaskState> desired{};
  uint32_t attempt = 0;
};

using ServiceChange = std::function<void(services::Service&)>;

struct ServiceCase {
  const char* name;
  std::vector<PastTask> tasks;
  const char* findings;
  const char* words = "";
  ServiceChange change = [](services::Service&) {};
};

ServiceChange restarts(Restart::Condition condition, int64_t delay = 0, bool publishes = false) {
  return [=](services::Service& service) {
    Restart& policy = *service.mutable_spec()->mutable_task()->mutable_restart();
    policy.set_condition(condition);
    policy.set_delay(delay * kTick);
    if (publishes) service.mutable_spec()->add_ports();
  };
}

// Judges a service with one replica, which was created 600 seconds ago.
ServiceVerdict verdict_on(const std::vector<PastTask>& history, const ServiceChange& change) {
  control::ListServicesResponse services;
  control::ServiceState& state = *services.add_services();
  state.set_wanted(1);
  state.mutable_service()->set_updated_at((kToday - 600) * kTick);
  change(*state.mutable_service());
  control::ListTasksResponse tasks;
  for (const PastTask& past : history) {
    control::ListedTask& listed = *tasks.add_tasks();
    listed.set_node("h1");
    services::Task& task = *listed.mutable_task();
    const bool wanted = past.ended < 0;
    task.set_id(std::to_string(tasks.tasks_size()));
    task.set_slot(1);
    task.set_attempt(past.attempt);
    task.set_created_at((kToday - past.began) * kTick);
    task.set_desired(static_cast<uint32_t>(past.desired.value_or(wanted ? kRunning : kShutdown)));
    services::TaskStatus& status = *task.mutable_status();
    status.set_state(static_cast<uint32_t>(past.state));
    if (past.state >= kRunning && past.state != kRejected) status.set_running_at(task.created_at());
    status.set_at(wanted ? task.created_at() : (kToday - past.ended) * kTick);
    status.set_message(past.message);
    if (wanted && past.state == kRunning) state.set_running(1);
    if (past.state == kComplete) state.set_completed(1);
  }
  return judge_each_service(services, tasks, WallTime{kToday * kTick}).at("");
}

void expect_findings(const std::vector<ServiceCase>& cases) {
  for (const ServiceCase& each : cases) {
    std::string codes;
    std::string text;
    for (const diagnose::Finding& finding : verdict_on(each.tasks, each.change).findings) {
      codes += (codes.empty() ? "" : ", ") + diagnose::Finding::Severity_Name(finding.severity()) +
               " " + finding.code();
      for (const std::string& line : finding.evidence()) text += line;
    }
    EXPECT_EQ(codes, each.findings) << each.name;
    EXPECT_THAT(text, testing::HasSubstr(each.words)) << each.name;
  }
}

TEST(ServiceChecks, CrashLoopsOfAnySpeedCountWhileATaskRuns) {
  expect_findings({
      {"healthy", {{kRunning, 500}}, ""},
      {"failed", {{kFailed, 900, 10, "code 7"}}, "ERROR task-failing", "on h1 failed: code 7"},
      {"one crash", {{kFailed, 900, 10}, {kRunning, 1}}, ""},
      {"first crash", {{kFailed, 300, 280}, {kRunning, 275}}, "NOTE task-failing", "after 20 s"},
      {"first crash, long ago", {{kFailed, 400, 380}, {kRunning, 375}}, ""},
      {"fast", {{kFailed, 15, 13}, {kFailed, 8, 6}, {kRunning, 1}}, "WARNING task-failing"},
      {"fast, cured", {{kFailed, 25, 23}, {kFailed, 18, 16}, {kRunning, 11}}, ""},
      {"slow",
       {{kFailed, 34, 23}, {kFailed, 22, 11}, {kRunning, 10}},
       "WARNING task-failing",
       "after 11 s"},
      {"slow, cured", {{kFailed, 47, 36}, {kFailed, 35, 24}, {kRunning, 23}}, ""},
      {"every 20 minutes",
       {{kFailed, 3500, 2300}, {kFailed, 2295, 1095}, {kRunning, 1090}},
       "WARNING task-failing"},
      {"irregular",
       {{kFailed, 400, 100}, {kFailed, 95, 90}, {kFailed, 85, 80}, {kRunning, 75}},
       "WARNING task-failing"},
      {"twice a day", {{kFailed, 90'000, 45'000}, {kFailed, 44'995, 10}, {kRunning, 5}}, ""},
      {"stopped between", {{kFailed, 34, 23}, {kShutdown, 22, 11}, {kRunning, 1}}, ""},
      {"rejected elsewhere", {{kRejected, 9, 9}, {kRejected, 5, 5}, {kRunning, 1}}, ""},
      {"no history", {{kRunning, 5, -1, "", {}, 50}}, "WARNING task-failing", "50 times"},
      {"no history, cured", {{kRunning, 500, -1, "", {}, 5}}, ""},
  });
}

TEST(ServiceChecks, AServerMustNotExitWithZero) {
  const std::vector<PastTask> twice{{kComplete, 90, 70}, {kComplete, 30, 10}, {kRunning, 1}};
  const auto as_job = [](services::Service& service) {
    service.mutable_spec()->set_mode(services::REPLICATED_JOB);
  };
  expect_findings({
      {"forks", {{kComplete, 3, 3}, {kReady, 2, -1, "", kReady}}, "ERROR task-exiting", "code 0"},
      {"runs between exits", twice, "WARNING task-exiting"},
      {"on-failure",
       {{kComplete, 90, 90}},
       "ERROR task-exiting",
       "does not replace",
       restarts(Restart::ON_FAILURE)},
      {"one-shot", {{kComplete, 90, 90}}, "NOTE task-exiting", "", restarts(Restart::NONE)},
      {"one-shot with a port",
       {{kComplete, 90, 90}},
       "ERROR task-exiting",
       "",
       restarts(Restart::NONE, 0, true)},
      {"periodic",
       {{kComplete, 900, 890}, {kReady, 889, -1, "", kReady}},
       "NOTE task-exiting",
       "delay of 60 minutes",
       restarts(Restart::ANY, 3600)},
      {"periodic, at work", twice, "", "", restarts(Restart::ANY, 60)},
      {"job", {{kComplete, 90, 80}}, "", "", as_job},
      {"job at work", {{kRunning, 90}}, "", "", as_job},
  });
}

TEST(ServiceChecks, AServiceBelowItsCountSaysWhatItWaitsFor) {
  const auto updated = [](services::Service& service) {
    service.set_revision(1);
    service.mutable_update()->set_state(services::UpdateStatus::UPDATING);
  };
  expect_findings({
      {"new", {}, "NOTE task-waiting", "not created"},
      {"pulling", {{kPreparing, 5}}, "NOTE task-waiting", "its image"},
      {"still pulling", {{kPreparing, 30}}, "WARNING task-waiting", "its image"},
      {"pulling for an update", {{kPreparing, 100}}, "NOTE task-waiting", "its image", updated},
      {"not accepted", {{kAssigned, 60}}, "WARNING task-waiting", "to accept it"},
      {"never healthy", {{kStarting, 60}}, "WARNING task-waiting", "health check"},
      {"not due", {{kPending, 5, -1, "why", kReady}}, "NOTE task-waiting", "previous task"},
      {"fixed by an update", {{kFailed, 900, 10}}, "NOTE task-waiting", "", updated},
      {"no node", {{kPending, 5, -1, "no room"}}, "ERROR task-unschedulable", "no room"},
      {"room is being freed",
       {{kRunning, 900, 5}, {kPending, 5, -1, "no room"}},
       "NOTE task-waiting",
       "a node (no room)"},
      {"drained for good",
       {{kShutdown, 900, 100}},
       "WARNING task-waiting",
       "does not replace",
       restarts(Restart::NONE)},
      {"stuck after a crash",
       {{kFailed, 900, 100}, {kStarting, 95}},
       "ERROR task-failing, WARNING task-waiting"},
  });
}

TEST(ServiceChecks, ATaskThatNeedsOneNodeIsNotToldToAddAnother) {
  const auto remedy = [](const char* message, const char* constraint = "node.role==worker") {
    const auto constrain = [constraint](services::Service& service) {
      service.mutable_spec()->mutable_task()->mutable_placement()->add_constraints(constraint);
    };
    return verdict_on({{kPending, 60, -1, message}}, constrain).findings.at(0).remedy();
  };
  EXPECT_THAT(remedy("no room"), testing::StartsWith("Add a node"));
  for (const std::string& text :
       {remedy("slot waits for node h2 (availability is drain): run `shoal node activate h2`"),
        remedy("no suitable node", "node.hostname == h2")}) {
    EXPECT_THAT(text, testing::HasSubstr("`shoal node activate h2`"));
    EXPECT_THAT(text, testing::Not(testing::HasSubstr("Add a node")));
  }
  EXPECT_THAT(remedy("waiting for node h2 (hung: disk), which has the slot's data: repair it"),
              testing::HasSubstr("has its data: repair it"));
  EXPECT_THAT(remedy("no suitable node", "node.id==$(x)"), testing::HasSubstr("activate NODE`"));
}

TEST(ServiceChecks, ATaskThatItsNodeGaveUpIsReplacedUnderAnyPolicy) {
  const ServiceVerdict verdict =
      verdict_on({{kRejected, 5, -1, "the node gave up the task: full"}}, restarts(Restart::NONE));
  for (const std::string& line : verdict.findings.at(0).evidence()) {
    EXPECT_THAT(line, testing::Not(testing::HasSubstr("does not replace")));
  }
}

TEST(ServiceChecks, NoStateOfATaskLeavesAShortServiceWithoutAFinding) {
  for (const auto state : {kNew, kPending, kAssigned, kAccepted, kPreparing, kReady, kStarting,
                           kComplete, kShutdown, kFailed, kRejected, kOrphaned}) {
    for (const auto desired : {kReady, kRunning, kShutdown, kRemove}) {
      for (const auto condition : {Restart::ANY, Restart::NONE, Restart::ON_FAILURE}) {
        EXPECT_FALSE(
            verdict_on({{state, 99, -1, "", desired}}, restarts(condition)).findings.empty())
            << name_of(state) << " " << name_of(desired) << " " << condition;
      }
    }
  }
}

TEST(ServiceChecks, TheVerdictNamesTheTaskThatIsBetweenExits) {
  const ServiceVerdict verdict =
      verdict_on({{kFailed, 34, 23}, {kFailed, 22, 11}, {kRunning, 10}}, restarts(Restart::ANY));
  EXPECT_THAT(verdict.looping_tasks, testing::ElementsAre("3"));
}

}  // namespace
}  // namespace shoal::diagnose::doctor
