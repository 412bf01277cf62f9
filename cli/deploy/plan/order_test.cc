#include "cli/deploy/plan/order.h"

#include "cli/deploy/fakes/test_project.h"
#include "cli/deploy/plan/differences.h"
#include "model/project_services.h"

namespace shoal::cli::deploy {
namespace {

class DeployOrder : public testing::Test {
 protected:
  void see_database(manager::TaskState state, uint64_t revision = 0) {
    services::Task& task = *seen_.tasks.emplace_back().mutable_task();
    task.set_revision(revision);
    task.mutable_status()->set_state(static_cast<uint32_t>(state));
    task.mutable_status()->set_message("health check has not passed yet");
    order_.observe(service_in(plan_.stack, "db"), seen_, Instant());
  }
  bool passes(const char* key, int after_s) const {
    const Service& service = service_in(plan_.stack, key);
    return order_.may_pass(service, service.dependencies.at(0),
                           Instant() + std::chrono::seconds(after_s));
  }
  int64_t grace_s(const char* key) const {
    return order_.grace_of(service_in(plan_.stack, key)) / std::chrono::seconds(1);
  }

  Project project_ = project_with(R"({
      "base": {}, "loose": {},
      "db": {"healthcheck": {"test": ["CMD", "true"], "interval": "10s", "retries": 12},
             "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
             "depends_on": {"base": {"condition": "service_started"}}},
      "plain": {"depends_on": {"db": {"condition": "service_started"}}},
      "front": {"depends_on": {"plain": {"condition": "service_started"}}},
      "strict": {"depends_on": {"db": {"condition": "service_healthy"}}}})");
  Facts facts_ = empty_cluster(project_);
  Plan plan_ = make_plan(translate(project_, facts_), facts_, {}, false);
  StartOrder order_{plan_};
  Observation seen_;
};

TEST_F(DeployOrder, APlainDependencyNeedsNoHealth) {
  see_database(manager::TaskState::kPreparing);
  EXPECT_FALSE(passes("plain", 999));
  see_database(manager::TaskState::kStarting);
  EXPECT_TRUE(passes("plain", 0));
  EXPECT_FALSE(passes("strict", 999));
  plan_.services["plain"].action = Action::kUpdate;
  EXPECT_FALSE(passes("plain", 19));
  EXPECT_TRUE(passes("plain", 20));
  see_database(manager::TaskState::kRunning, 7);
  EXPECT_FALSE(passes("plain", 999)) << "the dependent would still reach the old release";
}

TEST_F(DeployOrder, OnlyAServiceThatMayNeedAStartingOneGetsAGracePeriod) {
  for (auto& step : plan_.services) step.second.action = Action::kKeep;
  EXPECT_EQ(grace_s("plain"), 0);
  plan_.services["db"].action = Action::kUpdate;
  for (const char* key : {"plain", "front", "loose"}) EXPECT_EQ(grace_s(key), 60) << key;
  for (const char* key : {"db", "strict", "base"}) EXPECT_EQ(grace_s(key), 0) << key;
  see_database(manager::TaskState::kStarting);
  EXPECT_EQ(grace_s("plain"), 120);
}

TEST_F(DeployOrder, TheGracePeriodIsNoChangeForTheNextDeployment) {
  add_deployed(plan_.stack, facts_);
  put(facts_.services["app_plain"].document, "Version.Index", 7);
  const Service& plain = service_in(plan_.stack, "plain");
  const Value sent = order_.with_grace(plain, facts_).spec;
  EXPECT_EQ(entry_at(sent, "Labels", manager::kUpdateGraceLabel), "60@7");
  EXPECT_THAT(differences(sent, plain.spec), testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::cli::deploy
