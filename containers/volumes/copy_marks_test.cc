#include "containers/volumes/copy_marks.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include <filesystem>

#include "base/runtime/files.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "containers/table/container.h"
#include "containers/volumes/container_volumes.h"

namespace shoal::worker {
namespace {

class CopyMarksTest : public ::testing::Test {
 protected:
  using Kind = manager::CopyOrder::Kind;
  using Phase = CopyMarks::Phase;

  CopyMarksTest() {
    restart();
    use("data");
    EXPECT_TRUE(volumes_->store().make(name_, {}).ok());
    put_rows("old");
    const std::lock_guard lock(table_.mutex());
    container_->record.set_id("c1");
    table_.add(container_);
  }
  ~CopyMarksTest() override { std::filesystem::remove_all(root_); }

  void restart() { volumes_.emplace(places_, table_, std::stop_token()); }
  CopyMarks& copies() { return volumes_->copies(); }
  void use(const std::string& name) {
    name_ = name;
    spec_.clear_mounts();
    containers::Mount& mount = *spec_.add_mounts();
    mount.set_type(name.starts_with('/') ? "bind" : "volume");
    mount.set_source(name);
  }
  void put_rows(const std::string& rows) {
    EXPECT_TRUE(make_directories(copies().place_of(name_)).ok());
    EXPECT_TRUE(write_file_atomic(copies().place_of(name_) + "/rows", rows).ok());
  }
  std::string rows_in(const std::string& name) {
    const Result<std::string> rows = read_file(copies().place_of(name) + "/rows");
    return rows ? *rows : "none";
  }
  void mark(const std::string& name) {
    EXPECT_TRUE(copies().mark_outdated(name, {NodeId(), "h2", "move", WallTime{10}}).ok());
  }
  Status admit(Kind kind, const std::string& id = "", const std::string& source = "",
               Phase phase = Phase::kCreate) {
    const manager::CopyOrder order{name_, kind, id, WallTime{20}, source};
    return copies().admit(spec_, {{order}, "db", 1, "h1"}, phase);
  }
  std::vector<std::string> listed() {
    std::vector<std::string> out;
    const Result<std::vector<manager::DataCopy>> all = copies().list();
    for (const manager::DataCopy& copy : all.value()) {
      out.push_back(format("{}: {}", copy.name, manager::copy_state_name(copy.state)));
    }
    return out;
  }
  void set_running(bool runs) {
    *container_->record.mutable_spec() = spec_;
    container_->record.mutable_spec()->set_name("db.1");
    container_->record.mutable_status()->set_state(runs ? containers::ContainerStatus::RUNNING
                                                        : containers::ContainerStatus::EXITED);
  }

  const std::string root_ = ::testing::TempDir() + "shoal-marks-" + std::to_string(getpid());
  const RuntimePlaces places_{.directory = root_};
  ContainerTable table_{root_, {.ready = [] { return ok_status(); }}, {}};
  std::optional<ContainerVolumes> volumes_;
  const ContainerPtr container_ = std::make_shared<Container>();
  containers::ContainerSpec spec_;
  std::string name_;
};

TEST_F(CopyMarksTest, AMarkOutlastsTheDaemonAndOnlyItsMoveClearsIt) {
  EXPECT_THAT(listed(), ::testing::ElementsAre("data: live"));
  mark("data");
  restart();
  EXPECT_TRUE(copies().clear("data", "another move").ok());
  EXPECT_THAT(listed(), ::testing::ElementsAre("data: outdated"));
  EXPECT_FALSE(admit(Kind::kRecorded).ok());
  EXPECT_FALSE(admit(Kind::kAny, "", "", Phase::kStart).ok());
  EXPECT_TRUE(copies().clear("data", "move").ok());
  EXPECT_TRUE(admit(Kind::kRecorded).ok());
}

TEST_F(CopyMarksTest, AReleasedSlotStartsEmptyAndKeepsWhatItThenWrites) {
  mark("data");
  ASSERT_TRUE(admit(Kind::kEmpty, "release").ok());
  EXPECT_EQ(rows_in("data"), "none");
  EXPECT_EQ(rows_in("data.set-aside"), "old");
  put_rows("new");
  restart();
  ASSERT_TRUE(admit(Kind::kEmpty, "release").ok());
  EXPECT_EQ(rows_in("data"), "new");
  EXPECT_THAT(listed(), ::testing::ElementsAre("data: live", "data.set-aside: set aside"));
}

TEST_F(CopyMarksTest, ACopyComesBackOnceAndOnlyAfterThePredecessorHasStopped) {
  ASSERT_EQ(copies().set_aside("data").value(), "data.set-aside");
  put_rows("new");
  const auto choose = [this](Phase phase) {
    return admit(Kind::kChosen, "choice", "data.set-aside", phase);
  };
  set_running(true);
  EXPECT_TRUE(choose(Phase::kCreate).ok());
  EXPECT_EQ(choose(Phase::kStart).error().reason, ErrorReason::kSecondWriter);
  EXPECT_EQ(rows_in("data"), "new");
  set_running(false);
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(choose(Phase::kStart).ok());
  EXPECT_EQ(rows_in("data"), "old");
  EXPECT_EQ(rows_in("data.set-aside-2"), "new");
  EXPECT_FALSE(volumes_->store().find("data.set-aside").ok());
  EXPECT_FALSE(admit(Kind::kChosen, "another choice", "data.set-aside").ok());
  EXPECT_EQ(rows_in("data"), "old");
}

TEST_F(CopyMarksTest, TheMarkOfAPathCoversItsLinksAndSubdirectories) {
  const std::string path = root_ + "/bound";
  use(path);
  put_rows("old");
  std::filesystem::permissions(path, std::filesystem::perms(0750));
  std::filesystem::create_symlink(path, root_ + "/link");
  EXPECT_FALSE(admit(Kind::kEmpty, "release").ok()) << "the files may belong to anything";
  mark(path);
  use(root_ + "/link/rows");
  EXPECT_FALSE(admit(Kind::kAny).ok());
  use(root_);
  EXPECT_TRUE(admit(Kind::kAny).ok());
  use(path);
  ASSERT_TRUE(admit(Kind::kEmpty, "release").ok());
  EXPECT_TRUE(std::filesystem::is_empty(path));
  EXPECT_EQ(std::filesystem::status(path).permissions(), std::filesystem::perms(0750));
  EXPECT_THAT(listed(), ::testing::Contains(::testing::EndsWith("/bound.set-aside: set aside")));
  ASSERT_TRUE(admit(Kind::kChosen, "choice", path + ".set-aside").ok());
  EXPECT_EQ(rows_in(path), "old");
}

TEST_F(CopyMarksTest, AMarkOutlastsItsVolumeButNotANewOne) {
  mark("data");
  ASSERT_TRUE(volumes_->store().remove("data").ok());
  EXPECT_TRUE(copies().list().value().at(0).only_mark);
  EXPECT_FALSE(admit(Kind::kRecorded).ok());
  containers::CreateVolumeRequest request;
  request.set_name("data");
  request.set_driver("local");
  ASSERT_TRUE(volumes_->create(request).ok());
  EXPECT_TRUE(admit(Kind::kRecorded).ok());
}

TEST_F(CopyMarksTest, LostMarksStopTasksUntilTheRemedyIsFollowed) {
  mark("data");
  const std::string file = root_ + "/copy-marks";
  std::filesystem::resize_file(file, 0);
  restart();
  EXPECT_THAT(listed(), ::testing::ElementsAre("data: outdated"));
  for (const std::string& each : {file, file + ".copy"}) std::filesystem::resize_file(each, 0);
  restart();
  EXPECT_THAT(admit(Kind::kAny).error().message, ::testing::HasSubstr("`mv " + file));
  std::filesystem::rename(file, file + ".moved");
  EXPECT_TRUE(admit(Kind::kAny).ok());
}

}  // namespace
}  // namespace shoal::worker
