#include "diagnose/verdict/host/container_verdict.h"

#include <gtest/gtest.h>

namespace shoal::diagnose::host_check {
namespace {

TEST(ContainerVerdict, NamesContainersThatRestartOrAreUnhealthy) {
  using Status = containers::ContainerStatus;
  using std::chrono::seconds;
  struct Case {
    const char* name;
    Status::State state;
    uint32_t restarts;
    int uptime;
    std::vector<Duration> runs;
    const char* finding;
    const char* health = "";
    bool stopped = false;
  };
  const std::vector<Duration> slow{seconds(40), seconds(40), seconds(40)};
  const std::vector<Case> cases = {
      {"healthy", Status::RUNNING, 0, 5, {}, "", "healthy"},
      {"first restart", Status::RESTARTING, 1, 1, {}, "WARNING container-restarting"},
      {"backing off", Status::RESTARTING, 7, 1, {}, "ERROR container-restarting"},
      {"slow loop", Status::RUNNING, 3, 39, slow, "WARNING container-restarting"},
      {"cured", Status::RUNNING, 3, 81, slow, ""},
      {"restarted by a user", Status::RUNNING, 0, 1, slow, ""},
      {"one crash after those", Status::RUNNING, 1, 1, slow, ""},
      {"shoald has restarted", Status::RUNNING, 2000, 20, {}, "WARNING container-restarting"},
      {"rare crashes", Status::RUNNING, 5, 20, {}, ""},
      {"given up", Status::EXITED, 3, 99, slow, "WARNING container-restarting"},
      {"stopped by a user", Status::EXITED, 3, 99, slow, "", "unhealthy", true},
      {"no restart policy", Status::EXITED, 0, 99, {}, ""},
      {"unhealthy", Status::RUNNING, 0, 99, {}, "WARNING container-unhealthy", "unhealthy"},
  };
  const WallTime now = WallTime{} + std::chrono::hours(24);
  for (const Case& each : cases) {
    ContainerFacts facts{.name = "web", .runs = each.runs};
    facts.status.set_state(each.state);
    facts.status.set_restarts(each.restarts);
    facts.status.set_started_at((now + seconds(-each.uptime)).nanoseconds);
    facts.status.set_exit_code(3);
    facts.status.set_health(each.health);
    facts.status.set_stopped(each.stopped);
    std::string found;
    for (const diagnose::Finding& finding : judge_containers("h1", {facts}, now).findings) {
      found += diagnose::Finding::Severity_Name(finding.severity()) + " " + finding.code();
    }
    EXPECT_EQ(found, each.finding) << each.name;
  }
}

}  // namespace
}  // namespace shoal::diagnose::host_check
