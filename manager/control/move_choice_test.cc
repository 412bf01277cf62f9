#include "manager/control/move_choice.h"

#include <gmock/gmock.h>

#include "base/types/strings.h"

namespace shoal::manager::control {
namespace {

class MoveChoiceTest : public ::testing::Test {
 protected:
  MoveChoiceTest() { add("/srv/shop/data"); }

  void add(const std::string& name) {
    move_.storage.push_back({name, name});
    sources_.push_back({.exists = true, .has_files = true, .bytes = 100, .identity = "1"});
    targets_.push_back({.free_bytes = 150});
  }
  // Returns the log, or the refusal.
  std::string choose() const {
    DataMove chosen = move_;
    const Status status = choose_storage(chosen, {"h1", sources_}, {"h2", targets_});
    return status ? join(chosen.log, "\n") : status.error().message;
  }

  DataMove move_{.stage = DataMove::Stage::kStop, .services = {{.name = "db"}}};
  std::vector<StorageReport> sources_;
  std::vector<StorageReport> targets_;
};

TEST_F(MoveChoiceTest, AllCopiesOnOneFileSystemMustFitTogether) {
  EXPECT_EQ(choose(), "Copying path /srv/shop/data (100B)");
  add("rows");
  EXPECT_THAT(choose(), ::testing::EndsWith("needs 200B, but h2 has 150B free"));
  targets_[1].file_system = 2;
  EXPECT_THAT(choose(), ::testing::EndsWith("Copying volume rows (100B)"));
  sources_[1].inodes = 1;
  EXPECT_THAT(choose(), ::testing::HasSubstr("too few free inodes"));
}

TEST_F(MoveChoiceTest, FilesThatMayBeNewerGiveWayOnlyOnRequest) {
  move_.stage = DataMove::Stage::kCheck;
  move_.dry_run = true;
  targets_[0].has_files = true;
  EXPECT_THAT(choose(), ::testing::HasSubstr("add --replace"));
  move_.replace = true;
  EXPECT_THAT(choose(), ::testing::HasSubstr("h2 has other files in path /srv/shop/data, which"));
  move_.replace = false;
  targets_[0].outdated = true;
  EXPECT_THAT(choose(), ::testing::HasSubstr("h2 has an outdated copy"));
  targets_[0].diverged = true;
  EXPECT_THAT(choose(), ::testing::HasSubstr("add --replace"));
}

TEST_F(MoveChoiceTest, NeitherAnEmptyNorAnOutdatedCopyReplacesFiles) {
  move_.replace = true;
  targets_[0].has_files = true;
  sources_[0].has_files = false;
  EXPECT_THAT(choose(), ::testing::HasSubstr("`shoal service use-copy db h2`"));
  sources_[0].has_files = sources_[0].outdated = true;
  EXPECT_THAT(choose(), ::testing::HasSubstr("on h1 is outdated"));
}

TEST_F(MoveChoiceTest, SharedStorageIsNotCopiedOntoItself) {
  targets_ = sources_;
  EXPECT_EQ(choose(), "h1 and h2 share path /srv/shop/data");
}

TEST_F(MoveChoiceTest, NoContainerMayWriteDuringTheCopy) {
  sources_[0].writers.push_back({"db.1", "db"});
  EXPECT_THAT(choose(), ::testing::HasSubstr("container db.1 on h1 writes"));
  move_.stage = DataMove::Stage::kCheck;
  EXPECT_EQ(choose(), "");
}

}  // namespace
}  // namespace shoal::manager::control
