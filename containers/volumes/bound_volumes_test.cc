#include "containers/volumes/bound_volumes.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "containers/table/container.h"
#include "containers/volumes/container_volumes.h"

namespace shoal::worker {
namespace {

class BoundVolumesTest : public testing::Test {
 protected:
  BoundVolumesTest() {
    EXPECT_TRUE(volumes_.store().make("db", {}).ok());
    container_->record.set_id("c1");
    const std::lock_guard lock(table_.mutex());
    table_.add(container_);
  }
  ~BoundVolumesTest() override { std::filesystem::remove_all(root_); }

  void use(const std::string& type, const std::string& source) {
    mount_.set_type(type);
    mount_.set_source(source);
  }
  bool is_listed_as_used() { return !volumes_.list({}).value().volumes(0).containers().empty(); }
  bool remove(bool prunes = true) {
    containers::RemoveVolumeRequest request;
    request.set_name("db");
    request.set_measure(prunes);
    return volumes_.remove(request).ok();
  }

  const std::string root_ = testing::TempDir() + "shoal-bound-" + std::to_string(getpid());
  const std::string data_ = root_ + "/volumes/db/_data";
  const RuntimePlaces places_{.directory = root_};
  ContainerTable table_{root_, {.ready = [] { return ok_status(); }}, {}};
  ContainerVolumes volumes_{places_, table_, {}};
  const ContainerPtr container_ = std::make_shared<Container>();
  containers::Mount& mount_ = *container_->record.mutable_spec()->add_mounts();
};

TEST_F(BoundVolumesTest, EveryPathIntoAVolumeKeepsIt) {
  std::filesystem::create_symlink("volumes/db/_data", root_ + "/relative");
  std::filesystem::create_symlink(root_, root_ + "/absolute");
  for (const char* path : {"/volumes/db", "/volumes//db/_data/", "/volumes/db/_data/a/file",
                           "/relative", "/absolute/relative/../_data"}) {
    use("bind", root_ + path);
    EXPECT_TRUE(is_listed_as_used()) << path;
    ASSERT_FALSE(remove()) << path;
  }
  use("bind", "/var/lib/docker/volumes/db/_data");
  mount_.set_substitute_source(data_);
  EXPECT_FALSE(remove());
}

TEST_F(BoundVolumesTest, ARemovalByNameIgnoresOnlyAStoppedContainer) {
  use("bind", data_);
  container_->record.mutable_status()->set_state(containers::ContainerStatus::RUNNING);
  EXPECT_FALSE(remove(false));
  container_->record.mutable_status()->set_state(containers::ContainerStatus::EXITED);
  EXPECT_FALSE(remove(true));
  EXPECT_TRUE(remove(false));
}

TEST_F(BoundVolumesTest, TheDeviceOfAMountedVolumeKeepsIt) {
  const VolumeOptions options = {{"type", "none"}, {"o", "bind"}, {"device", data_}};
  ASSERT_TRUE(volumes_.store().make("view", {}, options).ok());
  use("volume", "view");
  EXPECT_FALSE(remove());
}

TEST_F(BoundVolumesTest, ARestartKeepsADisposableVolumeThatIsBound) {
  use("bind", data_);
  ASSERT_TRUE(volumes_.store().set_disposable("db", true).ok());
  volumes_.recover();
  EXPECT_TRUE(std::filesystem::exists(data_));
}

TEST_F(BoundVolumesTest, OtherBindsKeepNothing) {
  std::filesystem::create_symlink("loop", root_ + "/loop");
  for (const char* path : {"", "/volumes/db2/_data", "/loop", "/volumes/"}) {
    use("bind", root_ + path);
    EXPECT_FALSE(is_listed_as_used()) << path;
  }
  EXPECT_TRUE(remove());
}

TEST_F(BoundVolumesTest, ARemoteFileSystemIsNotRead) {
  const std::string root = std::filesystem::canonical(root_);
  std::filesystem::create_symlink("/target", root + "/link");
  EXPECT_EQ(resolve_local_links(root + "/link", {}), "/target");
  EXPECT_EQ(resolve_local_links(root + "/link", {root}), root + "/link");
}

}  // namespace
}  // namespace shoal::worker
