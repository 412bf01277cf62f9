#include "cli/deploy/plan/docker_copies.h"

#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

class ComposeFromDocker : public testing::Test {
 protected:
  ComposeFromDocker() { survey("Docker.Volumes", R"([{"Name": "app_data", "Driver": "local"}])"); }

  void survey(const char* path, const char* json) {
    put(facts_.surveys[node_id(2)], path, json_of(json));
  }
  void set(const char* path, const char* json) { put(project_.model, path, json_of(json)); }

  // Returns the refusals, or else the plan's text.
  std::string planned() {
    plan_ = make_plan(translate(project_, facts_), facts_, {}, false);
    for (const auto& [node, question] : review_docker_data(plan_, facts_)) {
      plan_docker_copies(plan_, facts_, node, question, answer_);
    }
    if (plan_.stack.refusals.empty()) return plan_text(plan_, true);
    return "refused: " + listed(plan_.stack.refusals);
  }

  Project project_ = project_with(
      R"({"db": {"volumes": [{"type": "volume", "source": "data", "target": "/data"}]}})");
  Facts facts_ = empty_cluster(project_);
  Result<Value> answer_ = json_of(R"({"Free": {"Shoal": {"Bytes": 2000000000, "Inodes": 9999}},
      "Volumes": {"app_data": {"Newest": "Docker", "Docker": {"Bytes": 42000000}}}})");
  Plan plan_;
};

TEST_F(ComposeFromDocker, TheServiceStartsWhereItsVolumeIsCopied) {
  put(*answer_, "StartedAtBoot", json_of(R"(["app-db-1", "web"])"));
  EXPECT_THAT(planned(), HasSubstr("copy     volume app_data from Docker on h2 (42MB)"));
  EXPECT_THAT(planned(), HasSubstr("stays on h2"));
  EXPECT_THAT(planned(), ContainsRegex("app-db-1.*web on h2 to `restart: unless-stopped`"));
  set("volumes.data", R"({"name": "app_data", "external": true})");
  EXPECT_THAT(planned(), HasSubstr("copy     volume app_data"));
}

TEST_F(ComposeFromDocker, AnAnonymousVolumeIsFoundByItsContainer) {
  set("services.db.volumes", "[]");
  survey("Docker.Containers", R"([{"Name": "own", "AnonymousMounts": ["/rows"], "Compose":
      {"Project": "app", "Service": "db", "Number": "1", "Anonymous": {"/rows": "abc"}}}])");
  facts_.images["db"].inspected = false;
  EXPECT_THAT(planned(), HasSubstr("gets a copy of Docker's volume at /rows"));
  facts_.images["db"].inspected = true;
  facts_.images["db"].volumes = {"/rows/"};
  ASSERT_THAT(planned(), HasSubstr("copy     volume app_db_rows-"));
  EXPECT_EQ(plan_.copies.at(0).volume.source, "abc");
  set("services.db.scale", "2");
  EXPECT_THAT(planned(), HasSubstr("copy     volume app_db_rows-"));
  EXPECT_EQ(entry_at(plan_.stack.services.at(0).spec, "Labels", "shoal.data-nodes"),
            "1=" + node_id(2));
  set("services.db.scale", "null");
  set("services.db.deploy.mode", R"("global")");
  EXPECT_THAT(planned(), HasSubstr("does not get the files of Docker's volume abc on h2"));
}

TEST_F(ComposeFromDocker, AFailedExaminationDoesNotStartTheServiceEmpty) {
  answer_ = internal_error("h2: it does not answer");
  EXPECT_THAT(planned(), ContainsRegex("^refused: .*it does not answer"));
  set("services.db.volumes", R"([{"type": "volume", "target": "/rows"}])");
  survey("Docker.Containers", R"([{"Name": "own", "AnonymousMounts": ["/rows"], "Compose":
      {"Project": "app", "Service": "db", "Number": "1", "Anonymous": {"/rows": "abc"}}}])");
  EXPECT_THAT(planned(), ContainsRegex("^refused: .*it does not answer"));
}

TEST_F(ComposeFromDocker, ACopyNeedsAnUnusedVolumeAndSpace) {
  put(*answer_, "Volumes.app_data.Docker.InUse", true);
  put(*answer_, "Free.Shoal.Bytes", uint64_t{1000});
  EXPECT_THAT(planned(), ContainsRegex("^refused: .*are free.*it is in use"));
}

TEST_F(ComposeFromDocker, ShoalsVolumeIsNeverReplaced) {
  survey("Shoal.Volumes", R"([{"Name": "app_data"}])");
  put(*answer_, "Volumes.app_data.Shoal.Inodes", uint64_t{0});
  EXPECT_THAT(planned(), HasSubstr("refused: volume app_data on h2 is empty"));
  put(*answer_, "Volumes.app_data.Newest", "Both");
  EXPECT_THAT(planned(), HasSubstr("Warning: Shoal's volume app_data on h2 is used as it is"));
  EXPECT_TRUE(plan_.copies.empty());
  survey("Shoal.Volumes", "[]");
  facts_.recorded_nodes["app_data"] = node_id(3);
  facts_.surveys[node_id(3)] = Value();
  planned();
  EXPECT_TRUE(plan_.copies.empty());
}

TEST_F(ComposeFromDocker, AnEmptyVolumeOnAnotherNodeDoesNotHideDockers) {
  put(facts_.surveys[node_id(1)], "Shoal.Volumes", json_of(R"([{"Name": "app_data"}])"));
  put(facts_.project_surveys[node_id(1)], "Storage.app_data.Content", "empty");
  EXPECT_THAT(planned(), HasSubstr("refused: volume app_data on h1 is empty"));
}

TEST_F(ComposeFromDocker, TheFileMayNameOtherStorage) {
  set("volumes.data.driver_opts", R"({"type": "tmpfs", "device": "tmpfs"})");
  EXPECT_THAT(planned(), HasSubstr("because the file gives it a driver or options"));
  EXPECT_TRUE(plan_.copies.empty());
}

TEST_F(ComposeFromDocker, AStoppedDockerdNeedsAConfirmation) {
  survey("Docker", "null");
  survey("DockerFiles", R"({"app_data": "/d", "other": "/e"})");
  EXPECT_THAT(planned(), HasSubstr("has files in /d on h2, where dockerd does not answer"));
  EXPECT_EQ(plan_.risks.size(), 1U);
}

}  // namespace
}  // namespace shoal::cli::deploy
