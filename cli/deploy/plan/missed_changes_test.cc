#include "cli/deploy/plan/missed_changes.h"

#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class MissedChanges : public ::testing::Test {
 protected:
  static std::string mount_of(const std::string& source, const std::string& target = "/data") {
    return format(R"({{"type": "{}", "source": "{}", "target": "{}"}})",
                  source.starts_with('/') ? "bind" : "volume", source, target);
  }
  static Value text_file(const char* digest, int64_t edited) {
    return Value::object({{"Content", "files"}, {"Digest", digest}, {"Edited", edited}});
  }

  Plan plan_for(const std::string& mounts) const {
    const Project project = project_with(R"({"db": {"volumes": [)" + mounts + "]}}");
    return make_plan(translate(project, facts_), facts_, {}, false);
  }
  // The task has run on h1 since the time 100.
  void deploy(const std::string& mounts) {
    facts_.directory = "/p";
    add_deployed(plan_for(mounts).stack, facts_);
    services::Task& task = *facts_.services["app_db"].seen.tasks.emplace_back().mutable_task();
    task.set_node_id(node_id(1));
    task.mutable_status()->set_state(static_cast<uint32_t>(manager::TaskState::kRunning));
    task.mutable_status()->set_running_at(100);
  }
  void survey(const std::string& storage, const Value& report) {
    put_entry(facts_.project_surveys[node_id(1)], "Storage", storage, report);
  }

  Facts facts_ = empty_cluster(project_with(R"({"db": {}})"));
};

TEST_F(MissedChanges, AMountThatLeavesTheDataIsARisk) {
  deploy(mount_of("rows"));
  EXPECT_THAT(plan_for(mount_of("rows")).risks, IsEmpty());
  EXPECT_THAT(plan_for(mount_of("rows", "/elsewhere")).risks, IsEmpty());
  EXPECT_THAT(plan_for("").risks, SizeIs(1));
  EXPECT_THAT(plan_text(plan_for(mount_of("other")), false),
              HasSubstr("stays behind in volume app_rows on h1; to keep the data"));
  facts_.images["db"].volumes = {"/data"};
  EXPECT_THAT(plan_for(mount_of("rows", "/mistyped")).risks, SizeIs(1));
}

TEST_F(MissedChanges, CopiedFilesAndAnEmptyVolumeAreNoRisk) {
  deploy(mount_of("rows"));
  survey("app_copy", Value::object({{"Content", "files"}}));
  EXPECT_THAT(plan_for(mount_of("copy")).risks, IsEmpty());
  survey("app_rows", Value::object({{"Content", "empty"}}));
  EXPECT_THAT(plan_for(mount_of("other")).risks, IsEmpty());
}

TEST_F(MissedChanges, AnEditedFileReplacesTheTask) {
  const std::string conf = mount_of("/p/conf");
  deploy(conf);
  facts_.bound_files["/p/conf"] = text_file("a", 99);
  EXPECT_FALSE(plan_for(conf).services.at("db").force);
  facts_.bound_files["/p/conf"] = text_file("b", 101);
  const ServiceStep step = plan_for(conf).services.at("db");
  EXPECT_TRUE(step.force);
  EXPECT_THAT(step.changes, ElementsAre("edited /p/conf"));
  EXPECT_FALSE(binds_files_elsewhere(facts_));
}

TEST_F(MissedChanges, AnEditThatTheNodeLacksIsARisk) {
  const std::string conf = mount_of("/p/conf");
  deploy(conf);
  facts_.remote = true;
  facts_.bound_files["/p/conf"] = text_file("b", 101);
  EXPECT_TRUE(binds_files_elsewhere(facts_));
  EXPECT_THAT(plan_for(conf).risks, SizeIs(1)) << "the node has not answered";
  survey("/p/conf", text_file("a", 50));
  EXPECT_THAT(plan_for(conf).risks, SizeIs(1));
  survey("/p/conf", text_file("b", 50));
  EXPECT_THAT(plan_for(conf).risks, IsEmpty()) << "a new checkout has the same text";
  EXPECT_FALSE(plan_for(conf).services.at("db").force);
  survey("/p/conf", text_file("b", 102));
  EXPECT_TRUE(plan_for(conf).services.at("db").force);
}

}  // namespace
}  // namespace shoal::cli::deploy
