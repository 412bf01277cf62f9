#include "manager/api/image_access.h"

#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

class ImageAccessTest : public StoreTest {
 protected:
  // The service and its task are both called `name`, and the image is localhost/NAME:1.
  void add_task_on(const std::string& node, const std::string& name) {
    CreateService create;
    create.id = id_of<ServiceId>(name);
    create.spec.name = name;
    create.spec.task.image = "localhost/" + name + ":1";
    ASSERT_EQ(refusal(create), "");
    ChangeTasks change;
    change.service = create.id;
    change.revision = store_.service(create.id)->revision;
    PlacedTask& placed = change.create.emplace_back();
    placed.id = id_of<TaskId>(name);
    placed.slot = 1;
    placed.node = id_of<NodeId>(node);
    ASSERT_EQ(refusal(change), "");
  }

  Caller certificate_of(const std::string& node, Role role = Role::kWorker) const {
    return {true, id_of<NodeId>(node), store_.cluster()->id, role};
  }
  bool admits(const Caller& caller, const std::vector<std::string>& keys) const {
    return admit_to_images(store_, caller, keys).ok();
  }
};

TEST_F(ImageAccessTest, AWorkerGetsOnlyTheImagesOfItsOwnTasks) {
  add_task_on("h2", "web");
  add_task_on("h3", "db");
  EXPECT_TRUE(admits(certificate_of("h2"), {"localhost/web:1"}));
  EXPECT_FALSE(admits(certificate_of("h2"), {"localhost/db:1"}));
  EXPECT_FALSE(admits(certificate_of("h2"), {"localhost/web:2"}));
  EXPECT_FALSE(admits(certificate_of("h2"), {"localhost/web:1", "localhost/db:1"}));
}

TEST_F(ImageAccessTest, TheNewNodeOfAMoveGetsTheImagesBeforeItHasATask) {
  add_task_on("h2", "db");
  add_task_on("h2", "web");
  DataMove move{.id = "move", .from = id_of<NodeId>("h2"), .to = id_of<NodeId>("h3")};
  move.services.push_back({.id = id_of<ServiceId>("db"), .name = "db"});
  ASSERT_EQ(refusal(RelocateServices{.services = {}, .move = move}), "");
  EXPECT_TRUE(admits(certificate_of("h3"), {"localhost/db:1"}));
  EXPECT_FALSE(admits(certificate_of("h3"), {"localhost/web:1"}));

  move = store_.moves().at("move");
  move.stage = DataMove::Stage::kEnded;
  ASSERT_EQ(refusal(RelocateServices{.services = {}, .move = move}), "");
  EXPECT_FALSE(admits(certificate_of("h3"), {"localhost/db:1"}));
}

TEST_F(ImageAccessTest, ATaskThatHasEndedGivesNoAccessAndKeepsNoImage) {
  add_task_on("h2", "web");
  for (const char* image : {"localhost/web:2", "localhost/web:3"}) {
    UpdateService update;
    update.id = id_of<ServiceId>("web");
    update.spec = store_.service(update.id)->spec;
    update.spec.task.image = image;
    ASSERT_EQ(refusal(update), "");
  }
  EXPECT_TRUE(admits(certificate_of("h2"), {"localhost/web:1"}));
  EXPECT_NE(needed_images(store_).find("localhost/web:1"), nullptr);
  ReportTasks reports;
  reports.node = id_of<NodeId>("h2");
  TaskReport& report = reports.reports.emplace_back();
  report.id = id_of<TaskId>("web");
  report.status.state = TaskState::kFailed;
  ASSERT_EQ(refusal(reports), "");
  EXPECT_EQ(needed_images(store_).find("localhost/web:1"), nullptr);
  EXPECT_NE(needed_images(store_).find("localhost/web:2"), nullptr) << "for a rollback";
  EXPECT_FALSE(admits(certificate_of("h2"), {"localhost/web:1"}));
}

TEST_F(ImageAccessTest, AManagerNeedsBothTheCertificateAndTheRole) {
  EXPECT_TRUE(admits(certificate_of("h1", Role::kManager), {"localhost/any:1"}));
  EXPECT_FALSE(admits(certificate_of("h1", Role::kWorker), {"localhost/any:1"}));
  EXPECT_FALSE(admits(certificate_of("h2", Role::kManager), {"localhost/any:1"}));
}

TEST_F(ImageAccessTest, OnlyMembersMayAskAtAll) {
  EXPECT_TRUE(admits(certificate_of("h2"), {}));
  EXPECT_FALSE(admits(Caller(), {}));
  Caller foreign = certificate_of("h2");
  foreign.cluster = id_of<ClusterId>("other");
  EXPECT_FALSE(admits(foreign, {}));
}

}  // namespace
}  // namespace shoal::manager
