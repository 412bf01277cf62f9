#include <gmock/gmock.h>

#include "cli/migrate/fakes/fake_daemon.h"
#include "cli/migrate/node/compose_projects.h"
#include "cli/migrate/node/volume_mover.h"

namespace shoal::cli::migrate {
namespace {

using testing::ElementsAre;

class VolumeImport : public testing::Test {
 protected:
  static constexpr int kManyCalls = 1000;

  VolumeImport() {
    docker_.root = root_ / "docker";
    shoal_.root = root_ / "shoal";
    docker_.is_killed = shoal_.is_killed = [this] { return calls_left_-- <= 0; };
    std::filesystem::create_directories(shoal_.root / "volumes");
    write(docker_, "old", "42");
  }
  ~VolumeImport() override { std::filesystem::remove_all(root_); }

  // Each copy syncs its whole file system, which is slow on a busy disk.
  static std::filesystem::path new_directory() {
    std::string path = access("/dev/shm", W_OK) == 0 ? "/dev/shm/" : testing::TempDir();
    path += "import-XXXXXX";
    return mkdtemp(path.data());
  }
  static void write(const FakeDaemon& daemon, const std::string& volume, const std::string& text) {
    std::filesystem::create_directories(daemon.files(volume));
    ASSERT_TRUE(write_file_atomic(daemon.files(volume) / "rows", text));
  }
  std::string rows(const char* volume) const {
    return read_file(shoal_.files(volume) / "rows").value();
  }
  bool imports() { return mover_.import_volume("data", "old", Value()).ok(); }

  const std::filesystem::path root_ = new_directory();
  int calls_left_ = kManyCalls;
  FakeDaemon docker_;
  FakeDaemon shoal_;
  VolumeMover mover_{docker_, shoal_, root_};
};

TEST_F(VolumeImport, TheVolumeExistsOnlyWhenItIsComplete) {
  const uint64_t before = scan_tree(docker_.root).value().fingerprint;
  for (int calls = 0; calls < 40; ++calls) {
    calls_left_ = calls;
    if (imports()) break;
    ASSERT_THAT(shoal_.volumes(), testing::Not(testing::Contains("data"))) << calls;
  }
  ASSERT_THAT(shoal_.volumes(), ElementsAre("data"));
  EXPECT_EQ(rows("data"), "42");
  EXPECT_EQ(scan_tree(docker_.root).value().fingerprint, before);
}

TEST_F(VolumeImport, ASecondAttemptNeitherOverwritesNorAcceptsAnOutdatedCopy) {
  ASSERT_TRUE(imports());
  EXPECT_TRUE(imports());
  write(docker_, "old", "42 43");
  EXPECT_EQ(text_at(mover_.compare("data", "old").value(), "Newest"), kDockerSide);
  EXPECT_FALSE(imports());
  EXPECT_EQ(rows("data"), "42");
}

TEST_F(VolumeImport, AVolumeInUseIsNotCopied) {
  docker_.containers.push_back({.service = "db", .volume = "old"});
  EXPECT_FALSE(imports());
  EXPECT_THAT(shoal_.volumes(), ElementsAre());
}

TEST_F(VolumeImport, AUsersVolumeWithTheTemporaryNameStays) {
  write(shoal_, "data.incomplete-copy", "mine");
  EXPECT_FALSE(imports());
  EXPECT_EQ(rows("data.incomplete-copy"), "mine");
}

TEST_F(VolumeImport, AContainerWithADamagedRecordPreventsTheCopyBack) {
  ASSERT_TRUE(mover_.take("old"));
  shoal_.volume_of_unlisted_container = "old";
  EXPECT_NE(text_at(mover_.compare("old").value(), "Shoal.Problem"), "");
  EXPECT_FALSE(mover_.give_back("old"));
}

TEST_F(VolumeImport, TheFilesOfAStoppedDockerdAreFound) {
  std::filesystem::create_directories(docker_.files("empty"));
  const Value settings = Value::object({{"data-root", docker_.root.string()}});
  ASSERT_TRUE(write_file_atomic(root_ / "daemon.json", settings.json()));
  const Value found = volumes_on_disk(root_ / "daemon.json");
  EXPECT_EQ(members_at(found, "").size(), 1U);
  EXPECT_EQ(text_at(found, "old"), docker_.files("old").string());
}

}  // namespace
}  // namespace shoal::cli::migrate
