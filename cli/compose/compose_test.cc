#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ranges>

#include "base/types/strings.h"
#include "cli/compose/one_off.h"
#include "cli/compose/progress.h"
#include "cli/compose/project_log.h"

namespace shoal::cli::compose {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Arguments typed(const char* verb, const char* line) {
  return *parse_arguments(verb, std::ranges::to<Words>(split(line, ' ')));
}

Deployment shop() {
  Deployment out;
  out.project = *deploy::read_project(R"({"name": "shop", "services": {
      "db": {"volumes": [{"source": "data"}], "networks": {"default": null}},
      "app": {"depends_on": {"db": {"condition": "service_healthy", "restart": true}}},
      "web": {"depends_on": {"app": {}}, "volumes": [{"source": "/srv/files/a"}]}},
      "volumes": {"data": {}}, "networks": {"default": {}}})",
                                      "");
  for (const char* key : {"db", "app", "web"}) out.services[key].state.set_wanted(1);
  return out;
}

control::ListedTask task_at(int64_t time, TaskState desired, TaskState state) {
  control::ListedTask out;
  services::Task& task = *out.mutable_task();
  task.set_id(std::to_string(time));
  task.set_slot(1);
  task.set_node_id("n2");
  task.set_created_at(time);
  task.set_desired(static_cast<uint32_t>(desired));
  task.mutable_status()->set_state(static_cast<uint32_t>(state));
  return out;
}

TEST(ComposeArguments, AreReadAsComposeReadsThem) {
  const Arguments own = typed("", "-fa.yaml --file=b.yaml -p stop logs -f");
  EXPECT_THAT(own.all("file"), ElementsAre("a.yaml", "b.yaml"));
  EXPECT_THAT(own.operands, ElementsAre("logs", "-f"));
  EXPECT_EQ(typed("logs", "db -ftn5").last("tail"), "5");
  const Arguments exec = typed("exec", "--no-TTY -i=false db ls -u --help");
  EXPECT_TRUE(exec.is_on("no-tty"));
  EXPECT_FALSE(exec.is_on("interactive", true));
  EXPECT_THAT(exec.operands, ElementsAre("db", "ls", "-u", "--help"));
  EXPECT_THAT(typed("stop", "--fast").unknown, ElementsAre("--fast"));
  EXPECT_FALSE(parse_arguments("stop", {"-t"}).ok());
}

TEST(ComposeDeployment, FollowsTheDependencies) {
  const Deployment all = shop();
  EXPECT_THAT(all.in_order({"web", "db"}), ElementsAre(Names{"db"}, Names{"web"}));
  EXPECT_THAT(all.with_restarted_dependents({"db"}), ElementsAre("app", "db"));
  EXPECT_EQ(goal_for(all, "db", {"app"}), Goal::kHealthy);
  EXPECT_EQ(goal_for(all, "app", {"web"}), Goal::kStarted);
}

TEST(ComposeOneOff, TheImageIsThatOfTheLiveService) {
  Deployment all = shop();
  all.services["app"].state.mutable_service()->mutable_spec()->mutable_task()->set_image("app:1");
  EXPECT_EQ(live_image(all, "app"), "app:1");
}

TEST(ComposeOneOff, AWorkerTakesTheImageFromItsTasksOrRefuses) {
  const deploy::Project project = *deploy::read_project(R"({"name": "shop", "services": {
      "db": {"image": "db"}, "dump": {"image": "db", "profiles": ["tools"]},
      "app": {"image": "app"}, "tar": {"image": "tar", "profiles": ["tools"]}}})",
                                                        "");
  const auto task = [](const char* service, const char* image, const char* finished, bool data) {
    Value out = Value::object({{"ImageID", image}, {"FinishedAt", finished}});
    put(out, "State", *finished == 0 ? "running" : "exited");
    put_entry(out, "Labels", "com.docker.swarm.service.name", service);
    if (data) put(out, "Mounts", *migrate::parse_document(R"([{"Type": "volume", "RW": true}])"));
    return out;
  };
  Value::Array tasks;
  tasks.push_back(task("shop_db", "given-up", "2030-01-01", true));
  tasks.push_back(task("shop_db", "stopped", "2030-01-02", true));
  tasks.push_back(task("shop_app", "moved", "2030-01-03", false));
  EXPECT_EQ(*live_image_of_tasks(project, tasks, "db"), "stopped");
  EXPECT_FALSE(live_image_of_tasks(project, tasks, "app").ok());
  EXPECT_EQ(*live_image_of_tasks(project, tasks, "tar"), "");
  tasks.push_back(task("shop_db", "live", "", true));
  EXPECT_EQ(*live_image_of_tasks(project, tasks, "dump"), "live");
}

TEST(ComposeProgress, ATaskOnADownNodeIsNeitherStoppedNorRunning) {
  Deployment all = shop();
  Observation& db = all.services["db"];
  db.state.mutable_service()->set_stopped(true);
  db.tasks = {task_at(1, TaskState::kShutdown, TaskState::kRunning)};
  EXPECT_FALSE(*has_reached(Goal::kStopped, db, {}, {}));
  all.down_nodes = {"n2"};
  EXPECT_THAT(has_reached(Goal::kStopped, db, all.down_nodes, {}).error().message,
              HasSubstr("may still run"));
  EXPECT_EQ(text_at(replica_rows(all, "db", false, {}).at(0), "State"), "unknown");
}

TEST(ComposeProgress, OnlyTasksSinceTheStartCount) {
  Observation db = shop().services["db"];
  db.state.mutable_service()->set_started_at(5);
  db.tasks = {task_at(1, TaskState::kRunning, TaskState::kComplete)};
  EXPECT_FALSE(*has_reached(Goal::kCompleted, db, {}, {}));
  db.tasks.push_back(task_at(6, TaskState::kRunning, TaskState::kStarting));
  EXPECT_FALSE(*has_reached(Goal::kStarted, db, {}, std::chrono::minutes(1)));
  db.tasks.back().mutable_task()->mutable_status()->set_message("health check has not passed yet");
  EXPECT_TRUE(*has_reached(Goal::kStarted, db, {}, std::chrono::minutes(1)));
  EXPECT_FALSE(*has_reached(Goal::kHealthy, db, {}, std::chrono::minutes(1)));
  db.tasks.push_back(task_at(7, TaskState::kRunning, TaskState::kRejected));
  EXPECT_FALSE(has_reached(Goal::kStarted, db, {}, {}).ok());
}

TEST(ComposeOneOff, NeverGetsAnEmptyCopy) {
  const Locations away = {{"shop_data", {"h2"}}, {"/srv/files", {"h2"}}};
  for (const char* line : {"db", "web", "-v data:/d app", "-v shop_data:/d app"}) {
    EXPECT_THAT(one_off_model(shop(), typed("run", line), away, {}).error().message,
                HasSubstr("is on node h2"));
  }
  EXPECT_EQ(one_off_model(shop(), typed("run", "app"), away, {})->json(),
            R"({"services":{"app":{}}})");
  const Value model =
      *one_off_model(shop(), typed("run", "db"), {{"shop_data", {""}}}, {"shop_default"});
  EXPECT_TRUE(flag_at(model, "volumes.data.external"));
  EXPECT_TRUE(flag_at(model, "networks.default.external"));
}

TEST(ComposeLog, AReplicasTasksShareOneTail) {
  ProjectLog log({});
  for (const int time : {4, 3, 1, 2}) {
    control::ServiceLogsResponse response;
    *response.add_tasks() = task_at(time, TaskState::kRunning, TaskState::kRunning);
    response.mutable_piece()->add_tasks()->set_task_id(std::to_string(time));
    auto& line = *response.mutable_piece()->add_lines();
    line.set_time(time);
    line.set_text(std::to_string(time));
    log.add(time == 3 ? "app" : "db", response);
  }
  EXPECT_EQ(log.take(2), "db-1   | 2\napp-1  | 3\ndb-1   | 4\n");
}

}  // namespace
}  // namespace shoal::cli::compose
