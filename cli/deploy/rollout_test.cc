#include "cli/deploy/rollout.h"

#include "base/codec/text.h"
#include "cli/deploy/fakes/fake_cluster.h"
#include "cli/deploy/plan/addresses.h"
#include "cli/deploy/survey.h"

namespace shoal::cli::deploy {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Key;

struct Planned {
  Facts facts;
  Plan plan;
};

Planned plan_for(FakeCluster& cluster, const Project& project, const std::string& token = "one") {
  Facts facts = empty_cluster(project);
  facts.variables["TOKEN"] = token;
  read_objects(cluster, project, facts).value();
  const Stack stack = translate(project, facts);
  for (const auto& [name, file] : stack.files) {
    const auto stored = cluster.secrets.find(name.second);
    if (stored == cluster.secrets.end()) continue;
    const std::string data = text_at(stored->second, "Data");
    facts.comparisons[name].same_data = data == to_base64(as_bytes(file.data));
    const auto user = cluster.services.find("shop_web");
    if (user != cluster.services.end() && user->second.task.find(data) == std::string::npos) {
      facts.comparisons[name].outdated_services = {user->first};
    }
  }
  Plan plan = make_plan(stack, facts, {}, true);
  EXPECT_THAT(plan.stack.refusals, IsEmpty());
  return {std::move(facts), std::move(plan)};
}

Outcome carry_out(FakeCluster& cluster, const Planned& planned) {
  return roll_out(planned.plan, planned.facts, cluster, {}, [](const auto&) {}).value();
}

// Runs the deployment again until one run is not killed.
Outcome deploy_with_kills(FakeCluster& cluster, const Project& project, const std::string& token,
                          std::mt19937_64& random) {
  for (int run = 0;; ++run) {
    cluster.steps_to_live = run < 4 ? static_cast<int>(random() % 45) : -1;
    try {
      Outcome outcome = carry_out(cluster, plan_for(cluster, project, token));
      cluster.steps_to_live = -1;
      return outcome;
    } catch (const FakeCluster::Killed&) {
      if (random() % 2 == 0) cluster.pause();
    }
  }
}

TEST(DeployRollout, AKilledDeploymentIsCompletedInOrderAndReplacesEachTaskOnce) {
  const Project first = recorded_project("shop");
  Project second = first;
  put(second.model, "services.db.environment.PASSWORD", "another");
  migrate::drop_entry(second.model, "services", "once");
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    FakeCluster cluster(seed);
    uint64_t release = 1;
    uint64_t migrated = 0;
    cluster.before_new_task = [&](const std::string& name) {
      if (name == "shop_migrate") {
        EXPECT_TRUE(cluster.is_done("shop_db") &&
                    cluster.services.at("shop_db").revision == release);
        EXPECT_TRUE(!cluster.services.contains(name) || cluster.is_done(name));
        migrated = release;
      }
      EXPECT_TRUE(name != "shop_web" || (migrated == release && cluster.is_done("shop_migrate")));
    };
    EXPECT_THAT(deploy_with_kills(cluster, first, "one", random).failures, IsEmpty());
    release = 2;
    for (int repeat = 0; repeat < 2; ++repeat) {
      EXPECT_THAT(deploy_with_kills(cluster, second, "two", random).failures, IsEmpty());
      ASSERT_THAT(cluster.services,
                  ElementsAre(Key("shop_db"), Key("shop_migrate"), Key("shop_web")));
      EXPECT_TRUE(cluster.is_done("shop_web"));
      EXPECT_EQ(cluster.services.at("shop_db").revision, 2);
      EXPECT_EQ(cluster.services.at("shop_web").revision, 2);
    }
  }
}

TEST(DeployRollout, AFailedJobHoldsBackItsDependentsTheirSecretsAndThePrune) {
  FakeCluster cluster(1);
  Project project = recorded_project("shop");
  carry_out(cluster, plan_for(cluster, project));
  const std::string token = cluster.secrets.at("shop_token").json();
  put(project.model, "services.migrate.command", Value::array({"false"}));
  migrate::drop_entry(project.model, "services", "once");
  const Outcome outcome = carry_out(cluster, plan_for(cluster, project, "two"));
  EXPECT_THAT(outcome.failures, ElementsAre(Key("migrate")));
  EXPECT_THAT(outcome.held_back, ElementsAre("web"));
  EXPECT_EQ(cluster.services.at("shop_web").version, 1);
  EXPECT_EQ(cluster.secrets.at("shop_token").json(), token);
  EXPECT_TRUE(cluster.services.contains("shop_once"));

  EXPECT_THAT(carry_out(cluster, plan_for(cluster, project)).held_back, IsEmpty())
      << "the first release of web has no change to hold back";

  put(project.model, "services.web.depends_on.migrate.required", false);
  EXPECT_THAT(carry_out(cluster, plan_for(cluster, project, "two")).held_back, IsEmpty());
  EXPECT_EQ(cluster.services.at("shop_web").revision, 2);
}

TEST(DeployRollout, AFailedTaskThatNothingRestartsGetsAnotherAttempt) {
  FakeCluster cluster(1);
  const Project project = project_with(R"({"a": {"command": ["false"], "restart": "no"}})");
  for (const uint64_t attempt : {1U, 2U}) {
    EXPECT_THAT(carry_out(cluster, plan_for(cluster, project)).failures, ElementsAre(Key("a")));
    EXPECT_EQ(cluster.services.at("app_a").revision, 1U);
    EXPECT_EQ(cluster.starts, attempt - 1);
  }
}

TEST(DeployRollout, AFailureKeepsItsLogAndALateCrashCountsWhileAnotherServiceIsSlow) {
  for (const bool late : {false, true}) {
    FakeCluster cluster(1);
    const Instant end = Instant() + std::chrono::minutes(1);
    if (!late) cluster.logs_end = end;
    cluster.after_pause = [&] {
      cluster.services.at("app_slow").done_at = end;
      if (late && cluster.now() < end) return;
      put(cluster.services.at("app_a").spec, "TaskTemplate.ContainerSpec.Args",
          Value::array({"false"}));
    };
    Outcome outcome =
        carry_out(cluster, plan_for(cluster, project_with(R"({"a": {}, "slow": {}})")));
    EXPECT_THAT(outcome.failures, ElementsAre(Key("a")));
    EXPECT_THAT(outcome.logs["a"].lines, ElementsAre("log of app_a1"));
  }
}

TEST(DeployRollout, AClosedPortIsAWarningOnSomeNodesAndAFailureOnAll) {
  using testing::HasSubstr;
  FakeCluster cluster(1);
  const Project project =
      project_with(R"({"a": {"ports": [{"target": 80, "published": "80", "protocol": "tcp"}]}})");
  const auto deploy = [&] { return carry_out(cluster, plan_for(cluster, project)); };
  const MeshPort port{"a", "", 80, false};
  const NodeAnswer taken{false, {{port, Forwarding::kClosed}}, {"nginx has it"}};
  cluster.answers[node_id(1)] = taken;
  cluster.answers[node_id(2)].ports[port] = Forwarding::kOpen;
  cluster.answers[node_id(3)].silent = true;
  const Outcome partly = deploy();
  EXPECT_THAT(partly.failures, IsEmpty());
  EXPECT_THAT(partly.warnings,
              ElementsAre(HasSubstr("node h3 does not answer"),
                          "a could not open port 80/tcp on h1; h1 reports: nginx has it"));
  EXPECT_THAT(addresses_of(project, {.key = "a"}, partly.deployed.at("a"), empty_cluster(project),
                           partly.nodes),
              ElementsAre("192.0.2.2:80 (not on h1, h3)"));

  cluster.answers[node_id(2)] = NodeAnswer();
  EXPECT_THAT(deploy().failures, IsEmpty()) << "h2 has not examined the port";
  cluster.answers[node_id(2)] = taken;
  EXPECT_THAT(deploy().failures["a"].text, HasSubstr("port 80/tcp on any node"));
}

TEST(DeployRollout, AServerGetsAMomentToListen) {
  FakeCluster cluster(1);
  const Project project = project_with(R"({"a": {}})");
  diagnose::Finding& finding = cluster.findings.emplace_back();
  finding.add_services("app_a");
  finding.set_summary("Nothing listens.");
  finding.set_remedy("Listen.");
  EXPECT_THAT(carry_out(cluster, plan_for(cluster, project)).warnings,
              ElementsAre("a: Nothing listens. Listen."));
  const Instant listens = cluster.now() + std::chrono::seconds(4);
  cluster.after_pause = [&] {
    if (cluster.now() >= listens) cluster.findings.clear();
  };
  EXPECT_THAT(carry_out(cluster, plan_for(cluster, project)).warnings, IsEmpty());
}

TEST(DeployRollout, AChangeSinceThePlanIsNotOverwritten) {
  FakeCluster cluster(1);
  carry_out(cluster, plan_for(cluster, project_with(R"({"a": {}})")));
  const Planned planned = plan_for(cluster, project_with(R"({"a": {"user": "5"}})"));
  ++cluster.services.at("app_a").version;
  EXPECT_THAT(carry_out(cluster, planned).failures.at("a").text,
              testing::HasSubstr("out of sequence"));
}

}  // namespace
}  // namespace shoal::cli::deploy
