#include "cli/deploy/plan/plan.h"

#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class DeployPlan : public testing::Test {
 protected:
  Plan plan(bool prune = false, const std::set<std::string>& disabled = {}) const {
    return make_plan(translate(project_, facts_), facts_, disabled, prune);
  }
  std::string text() const { return plan_text(plan(), false); }
  void deploy() { add_deployed(translate(project_, facts_), facts_); }

  void rename(const std::string& from, const std::string& to) {
    put_entry(project_.model, "services", to, Value(project_.entry("services", from)));
    migrate::drop_entry(project_.model, "services", from);
    facts_.images[to] = facts_.images[from];
  }

  Project project_ = recorded_project("shop");
  Facts facts_ = empty_cluster(project_);
};

TEST_F(DeployPlan, TheFirstPlanShowsEachDecision) {
  EXPECT_EQ(text(), R"(Plan for shop:
  create   network shop_default, encrypted
  create   secret shop_token
  create   secret shop_web_start.sh-b84d5397
  create   service db
             updates are stop-first, and pause on failure
             stays on h1, with volume shop_data, port 8081 on 127.0.0.1
  run      job migrate
             runs to completion in each deployment
  create   service once
             not restarted after an exit
             updates are stop-first, and roll back on failure
  create   service web
             gets a copy of /project/start.sh, as a secret
             opens port 8080 on every node
             updates are start-first, and roll back on failure
These settings work differently on a cluster:
  healthcheck: an unhealthy task is stopped, so a slow start needs start_period (db, web)
  secrets: they are read-only (web)
These keys have no meaning on a cluster: expose
)");
}

TEST_F(DeployPlan, AClearIngressNetworkIsNamedWithItsRemedy) {
  facts_.encrypts_by_default = false;
  EXPECT_THAT(text(), HasSubstr("network shop_default, encrypted except for published ports\n"));
  EXPECT_THAT(text(), HasSubstr("`shoal network update --opt encrypted ingress` after this"));

  facts_.networks = {json_of(R"({"Name": "mesh", "Ingress": true, "Options": {"encrypted": ""}})")};
  EXPECT_THAT(text(), HasSubstr("network shop_default, encrypted\n"));
  EXPECT_THAT(text(), Not(HasSubstr("cleartext")));

  facts_.encrypts_by_default = true;
  put(facts_.networks[0], "Options.encrypted", "false");
  EXPECT_THAT(text(), HasSubstr("run `shoal network update --opt encrypted mesh`\n"));
}

TEST_F(DeployPlan, AnUnchangedProjectOnlyRunsItsJobs) {
  deploy();
  EXPECT_EQ(text(), R"(Plan for shop:
  keep     service db
  run      job migrate
  keep     service once
  keep     service web
These keys have no meaning on a cluster: expose
)");
}

TEST_F(DeployPlan, NamesWhatChangesWithoutItsValue) {
  deploy();
  put(project_.model, "services.db.environment.PASSWORD", "swordfish");
  put(project_.model, "services.web.scale", 3);
  put(project_.model, "services.once.command", Value::array({"login", "swordfish"}));
  facts_.images["web"].pin = "sha256:" + std::string(64, '2');
  facts_.variables["TOKEN"] = "swordfish";
  facts_.comparisons[{&kSecret, "shop_token"}].same_data = false;
  EXPECT_THAT(text(), HasSubstr("update   service db: variable PASSWORD\n"));
  EXPECT_THAT(text(), HasSubstr("update   service once: command\n"));
  EXPECT_THAT(text(),
              HasSubstr("update   service web: image, replicas 1 to 3, secret shop_token\n"));
  for (const char* value : {"swordfish", "sesame", "t0k3n"}) {
    EXPECT_THAT(plan_text(plan(), true), Not(HasSubstr(value)));
  }
}

TEST_F(DeployPlan, ADryRunDoesNotClaimToKnowAnImageThatIsNotBuiltYet) {
  deploy();
  facts_.images["web"].pending = "built";
  EXPECT_THAT(text(), HasSubstr("build    image box:1\n"));
  EXPECT_THAT(text(), HasSubstr("service web: perhaps the image, once it is built\n"));
}

TEST_F(DeployPlan, AServiceThatWasRolledBackGetsTheFileAgain) {
  deploy();
  facts_.comparisons[{&kSecret, "shop_token"}].outdated_services = {"shop_web"};
  EXPECT_THAT(plan().services.at("web").changes, ElementsAre("secret shop_token"));
}

TEST_F(DeployPlan, StartsWhatComposeWouldStart) {
  deploy();
  facts_.services["shop_db"].seen.state.mutable_service()->set_stopped(true);
  Observation& once = facts_.services["shop_once"].seen;
  once.state.set_wanted(1);
  once.state.mutable_service()->mutable_spec()->mutable_task()->mutable_restart()->set_condition(
      services::Restart::NONE);
  once.tasks.emplace_back().mutable_task()->mutable_status()->set_state(
      static_cast<uint32_t>(manager::TaskState::kComplete));
  EXPECT_THAT(text(), HasSubstr("start    service db\n"));
  EXPECT_THAT(text(), HasSubstr("start    service once\n"));
}

TEST_F(DeployPlan, RestartsADependentOnlyForNewTasksOfItsDependency) {
  put(project_.model, "services.web.depends_on.once",
      json_of(R"({"condition": "service_started", "restart": true})"));
  deploy();
  put(project_.model, "services.once.scale", 2);
  EXPECT_THAT(text(), HasSubstr("keep     service web\n"));
  put(project_.model, "services.once.user", "5");
  EXPECT_THAT(text(), HasSubstr("update   service web: restart after once\n"));
  EXPECT_TRUE(plan().services.at("web").force);
}

TEST_F(DeployPlan, NamesAScheduleAndANodeThatIsDown) {
  put_entry(project_.model, "services.once.labels", "shoal.schedule", "@daily");
  facts_.nodes[2].status.state = manager::NodeState::kDown;
  EXPECT_THAT(text(), HasSubstr("job once\n             runs only on the schedule \"@daily\""));
  EXPECT_THAT(text(), HasSubstr("Warning: node h3 does not answer"));
}

TEST_F(DeployPlan, WarnsOfAProxyThatLooksForContainers) {
  project_ = project_with(R"({"web": {"labels": {"traefik.enable": "true"}}, "proxy": {"volumes": [
      {"type": "bind", "source": "/var/run/docker.sock", "target": "/var/run/docker.sock"},
      {"type": "bind", "source": "/p/static.yml", "target": "/static.yml", "read_only": true}]}})");
  facts_ = empty_cluster(project_);
  EXPECT_THAT(text(), HasSubstr("proxy: the Docker socket lists only the containers of one node"));
  EXPECT_THAT(text(), HasSubstr("web: no service of the cluster runs a Traefik image"));
  put(project_.model, "services.proxy.image", "traefik:v3");
  const auto warnings = [&](const char* file) {
    facts_.host_files.at("/p/static.yml")->data = file;
    return plan().stack.warnings;
  };
  for (const char* file : {"providers: {docker: {}}", "providers:\n  # swarm:\n  docker:",
                           "[providers.docker]\nswarmMode = false"}) {
    EXPECT_THAT(warnings(file), ElementsAre(HasSubstr("proxy: Traefik finds"))) << file;
  }
  for (const char* file : {"providers: {swarm: {}}", "providers:\n  swarm:", "[providers.swarm]",
                           "[providers.docker]\nswarmMode = true"}) {
    EXPECT_THAT(warnings(file), IsEmpty()) << file;
  }
}

TEST_F(DeployPlan, AServiceThatBecomesAJobIsReplaced) {
  deploy();
  put(project_.model, "services.web.depends_on.once.condition", "service_completed_successfully");
  EXPECT_EQ(plan().services.at("once").action, Action::kRecreate);
}

TEST_F(DeployPlan, FindsEachLostPolicy) {
  deploy();
  put_entry(facts_.services["shop_db"].document, "Spec.Labels", "shoal.allow.in", "web");
  put_entry(project_.model, "services.web.labels", "shoal.policy", "audit");
  EXPECT_THAT(plan().lost_policies,
              ElementsAre("db loses its network policy shoal.allow.in",
                          "web only audits its network policy shoal.allow.published"));
  put_entry(project_.model, "services.db.labels", "shoal.allow.in", "web, migrate");
  put_entry(project_.model, "services.web.labels", "shoal.policy", "enforce");
  EXPECT_THAT(plan().lost_policies, IsEmpty());
}

TEST_F(DeployPlan, OnlyTheStacksOwnUnusedObjectsAreOrphans) {
  deploy();
  facts_.services["shop_other"].document = json_of(R"({"Spec": {}})");
  migrate::drop_entry(project_.model, "services", "web");
  std::vector<std::string> names;
  for (const Orphan& orphan : plan().orphans) names.push_back(orphan.name);
  EXPECT_THAT(names,
              ElementsAre("shop_web", "shop_token", testing::StartsWith("shop_web_start.sh-")));
  EXPECT_THAT(text(), HasSubstr("leave    service shop_web, which"));
  EXPECT_THAT(plan(true, {"shop_web"}).orphans, IsEmpty());
}

TEST_F(DeployPlan, ARenamedServiceNeverRunsBesideItsOldSelf) {
  migrate::drop_entry(project_.model, "services.db", "ports");
  deploy();
  rename("db", "database");
  rename("web", "front");
  EXPECT_THAT(plan().stack.refusals, ElementsAre(HasSubstr("shop_db has shop_data; the project"),
                                                 HasSubstr("shop_web has port 8080/tcp")));
  const Plan pruning = plan(true);
  EXPECT_THAT(pruning.stack.refusals, IsEmpty());
  EXPECT_EQ(std::ranges::count(pruning.orphans, true, &Orphan::goes_first), 2);
  EXPECT_THAT(pruning.lost_policies, IsEmpty());
  migrate::drop_entry(project_.model, "services.front", "labels");
  EXPECT_THAT(plan(true).lost_policies, ElementsAre(HasSubstr("front loses")));
}

TEST_F(DeployPlan, RefusesAPortOfAnotherStack) {
  facts_.services["proxy"].document = json_of(R"({"Spec": {"EndpointSpec": {"Ports":
      [{"Protocol": "tcp", "PublishedPort": 8080, "PublishMode": "ingress"}]}}})");
  EXPECT_THAT(plan(true).stack.refusals,
              ElementsAre("services.web: service proxy has port 8080/tcp; publish another port"));
}

}  // namespace
}  // namespace shoal::cli::deploy
