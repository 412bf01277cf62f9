#include "cli/deploy/plan/second_servers.h"

#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

class ComposeSecondServer : public testing::Test {
 protected:
  Plan plan_of(const std::string& name, const ProjectDirectory& directory,
               const std::string& source) {
    const Value mount = Value::object({{"type", source.starts_with('/') ? "bind" : "volume"},
                                       {"source", source},
                                       {"target", "/data"},
                                       {"read_only", read_only_}});
    project_.name = name;
    put(project_.model, "services.db.volumes", Value::Array(1, mount));
    put(project_.model, "volumes.fixed.name", "fixed");
    Stack stack = translate(project_, facts_);
    label_with_directory(stack, facts_, directory);
    Plan plan = make_plan(std::move(stack), facts_, {}, false);
    find_second_servers(plan, facts_, directory, writers_);
    return plan;
  }
  void deploy_shop(const std::string& source) {
    add_deployed(plan_of("shop", shop_, source).stack, facts_);
  }
  bool asks(const ProjectDirectory& directory, const std::string& source) {
    return !plan_of("store", directory, source).risks.empty();
  }

  const ProjectDirectory shop_{"/shop", "1"};
  const ProjectDirectory renamed_{"/store", "1"};
  const ProjectDirectory other_{"/store", "2"};
  Project project_ = project_with(R"({"db": {}})");
  Facts facts_ = empty_cluster(project_);
  Value::Array writers_;
  bool read_only_ = false;
};

TEST_F(ComposeSecondServer, ABindIsFollowedThroughARename) {
  deploy_shop("/shop/data");
  EXPECT_TRUE(asks(shop_, "/shop/data"));
  EXPECT_THAT(plan_text(plan_of("store", renamed_, "/store/data"), false),
              testing::HasSubstr("`shoal deploy -p shop`"));
  EXPECT_EQ(plan_of("shop", renamed_, "/store/data").risks.size(), 1U) << "the files may be left";
  put_entry(facts_.project_surveys[node_id(1)], "Storage", "/shop/data",
            Value::object({{"Content", "missing"}}));
  EXPECT_TRUE(plan_of("shop", renamed_, "/store/data").risks.empty());
  facts_.project_surveys.clear();
  EXPECT_FALSE(asks(other_, "/store/data"));
  EXPECT_FALSE(asks(shop_, "/shop/staging"));
  read_only_ = true;
  EXPECT_FALSE(asks(shop_, "/shop/data"));
}

TEST_F(ComposeSecondServer, TheServiceMayBeRenamedWithItsDirectory) {
  deploy_shop("/shop/data");
  facts_.services["shop_old"] = facts_.services.at("shop_db");
  facts_.services.erase("shop_db");
  EXPECT_TRUE(asks(renamed_, "/store/data"));
  const Plan advised = plan_of("shop", renamed_, "/store/data");
  EXPECT_THAT(listed(advised.stack.refusals), testing::HasSubstr("deploy with --prune"));
  EXPECT_TRUE(advised.orphans.at(0).goes_first);
  put(project_.model, "services.db.command", json_of(R"(["backup"])"));
  EXPECT_FALSE(asks(renamed_, "/store/data"));
}

TEST_F(ComposeSecondServer, ProjectsFromOtherDirectoriesMayShareStorage) {
  for (const char* source : {"fixed", "/media"}) {
    deploy_shop(source);
    EXPECT_TRUE(asks(renamed_, source));
    EXPECT_FALSE(asks(other_, source));
  }
}

TEST_F(ComposeSecondServer, OtherFilesNeedNoConfirmation) {
  deploy_shop("/shop/data");
  facts_.self = node_id(2);
  EXPECT_FALSE(asks(shop_, "/shop/data"));
  deploy_shop("own");
  EXPECT_FALSE(asks(shop_, "own"));
}

TEST_F(ComposeSecondServer, OnlyTheFirstDeploymentAsks) {
  deploy_shop("fixed");
  add_deployed(plan_of("store", shop_, "fixed").stack, facts_);
  EXPECT_FALSE(asks(shop_, "fixed"));
}

TEST_F(ComposeSecondServer, TheLabelChangesNoDeployedService) {
  deploy_shop("fixed");
  EXPECT_EQ(plan_of("shop", other_, "fixed").services.at("db").action, Action::kKeep);
  migrate::drop_entry(facts_.services["shop_db"].document, "Spec.Labels", kDirectoryLabel);
  EXPECT_EQ(plan_of("shop", shop_, "fixed").services.at("db").action, Action::kKeep);
  EXPECT_TRUE(asks(renamed_, "fixed"));
}

TEST_F(ComposeSecondServer, ARunningContainerCountsWithoutAnyRecord) {
  writers_.push_back(json_of(R"({"Service": "db", "Project": "shop", "Storage": "/store/data"})"));
  EXPECT_TRUE(asks(renamed_, "/store/data"));
  put(writers_[0], "Storage", "/media");
  EXPECT_FALSE(asks(renamed_, "/media"));
  put(writers_[0], "SameDirectory", true);
  EXPECT_TRUE(asks(renamed_, "/media"));
}

}  // namespace
}  // namespace shoal::cli::deploy
