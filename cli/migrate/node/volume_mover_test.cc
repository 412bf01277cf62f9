#include "cli/migrate/node/volume_mover.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "base/runtime/files.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;

// A daemon's volumes as directories. Once `calls_left` is used up, every call fails, as if the step
// had been killed there.
class FakeVolumes final : public Engine {
 public:
  FakeVolumes(fs::path root, int& calls_left) : root_(std::move(root)), calls_left_(calls_left) {}

  fs::path files() const { return root_ / "data/_data"; }
  std::string rows() const {
    const Result<std::string> text = read_file(files() / "rows");
    return text ? *text : "";
  }
  void write(const std::string& rows) const {
    fs::create_directories(files());
    ASSERT_TRUE(write_file_atomic(files() / "rows", rows, 0640, Outlives::kProcess));
  }

  Result<std::string> send(const Request& request) override {
    if (calls_left_-- <= 0) return unavailable("killed");
    if (request.path == "/containers/json?all=1") return containers;
    if (request.path == "/volumes/create") fs::create_directories(files());
    if (request.method == "DELETE") {
      if (held) return conflict("a stopped container has the volume");
      fs::remove_all(root_ / "data");
      return std::string();
    }
    if (!fs::exists(root_ / "data")) return not_found("no such volume");
    return Value::object({{"Name", "data"}, {"Driver", "local"}, {"Mountpoint", files().string()}})
        .json();
  }

  std::string containers = "[]";
  bool held = false;

 private:
  const fs::path root_;
  int& calls_left_;
};

class MigrationVolumes : public testing::Test {
 protected:
  static constexpr int kUnlimited = 1000;

  static fs::path new_directory() {
    std::string path = testing::TempDir() + "volumes-XXXXXX";
    return mkdtemp(path.data());
  }
  ~MigrationVolumes() override { fs::remove_all(root_); }

  std::string state() { return entry_at(mover_.states().value(), "", "data"); }

  const fs::path root_ = new_directory();
  int calls_left_ = kUnlimited;
  FakeVolumes docker_{root_ / "docker", calls_left_};
  FakeVolumes shoal_{root_ / "shoal", calls_left_};
  VolumeMover mover_{docker_, shoal_, root_};
};

TEST_F(MigrationVolumes, NoWriteIsLostWhereverTheStepsAreKilled) {
  std::mt19937 random(1);
  std::string rows = "0";
  docker_.write(rows);
  int killed = 0;
  for (int round = 1; round <= 24; ++round) {
    const bool back = random() % 2 == 0;
    calls_left_ = static_cast<int>(random() % 19);
    const bool done = back ? mover_.give_back("data").ok() : mover_.take("data").ok();
    calls_left_ = kUnlimited;
    if (!done) {
      ++killed;
      continue;
    }
    // Only a step that has succeeded lets the service start.
    const FakeVolumes& owner = back ? docker_ : shoal_;
    ASSERT_EQ(owner.rows(), rows) << "round " << round;
    EXPECT_EQ(state(), back ? "" : "moved");
    rows += " " + std::to_string(round);
    owner.write(rows);
  }
  EXPECT_GT(killed, 4);
  EXPECT_LT(killed, 20);
}

TEST_F(MigrationVolumes, ARollbackKeepsDockersOlderFilesAndTheModes) {
  docker_.write("old");
  fs::permissions(docker_.files(), fs::perms::owner_all);
  ASSERT_TRUE(mover_.take("data"));
  EXPECT_EQ(fs::status(shoal_.files()).permissions(), fs::perms::owner_all);
  EXPECT_EQ(docker_.rows(), "old");
  shoal_.write("new");
  const std::string kept = docker_.files().string() + ".before-rollback";
  EXPECT_EQ(mover_.give_back("data").value(), "Docker's older files are in " + kept + ".");
  EXPECT_EQ(docker_.rows(), "new");
  EXPECT_EQ(read_file(kept + "/rows").value(), "old");
  EXPECT_FALSE(fs::exists(shoal_.files()));
}

TEST_F(MigrationVolumes, AKillBetweenTheRenameAndItsRecordIsRecognized) {
  docker_.write("old");
  shoal_.write("new");
  ASSERT_TRUE(write_file_atomic(root_ / "data.state", "copied"));
  EXPECT_EQ(state(), "moved");
  fs::create_directory(shoal_.files().string() + ".shoal-migration");
  EXPECT_EQ(state(), "copying");
  ASSERT_TRUE(write_file_atomic(root_ / "data.state", "unheard-of"));
  EXPECT_EQ(mover_.take("data").error().code, ErrorClass::kDataLoss);
}

TEST_F(MigrationVolumes, SomebodyElsesVolumeIsNeverWrittenOrRemoved) {
  docker_.write("docker");
  shoal_.write("theirs");
  EXPECT_EQ(mover_.take("data").error().code, ErrorClass::kAlreadyExists);
  ASSERT_TRUE(mover_.give_back("data"));
  // The same holds if they wrote into the empty volume of an interrupted copy.
  ASSERT_TRUE(write_file_atomic(root_ / "data.state", "copying"));
  EXPECT_FALSE(mover_.take("data"));
  ASSERT_TRUE(mover_.give_back("data"));
  EXPECT_EQ(shoal_.rows(), "theirs");
  EXPECT_EQ(docker_.rows(), "docker");
}

TEST_F(MigrationVolumes, ACopyThatOutlivesItsRollbackIsNotRemovedLater) {
  docker_.write("old");
  ASSERT_TRUE(mover_.take("data"));
  shoal_.held = true;
  ASSERT_TRUE(mover_.give_back("data"));
  shoal_.held = false;
  shoal_.write("written after the rollback");
  ASSERT_TRUE(mover_.give_back("data"));
  EXPECT_EQ(shoal_.rows(), "written after the rollback");
}

TEST_F(MigrationVolumes, AKilledRollbackCopiesAgainWhatHasChangedSince) {
  const fs::path record = root_ / "data.state";
  docker_.write("returned");
  shoal_.write("returned");
  ASSERT_TRUE(write_file_atomic(record, "returned"));
  EXPECT_EQ(mover_.give_back("data").value(), "");
  EXPECT_FALSE(fs::exists(shoal_.files()));

  shoal_.write("returned");
  ASSERT_TRUE(write_file_atomic(record, "returned"));
  const auto write = [this] {
    shoal_.write("written after the kill");
    return fs::last_write_time(shoal_.files() / "rows");
  };
  // File times are coarse, so the first write may have the same time as the record's rename.
  const auto first = write();
  while (write() <= first) {
  }
  ASSERT_TRUE(mover_.give_back("data"));
  EXPECT_EQ(docker_.rows(), "written after the kill");
  EXPECT_EQ(state(), "");
}

TEST_F(MigrationVolumes, ARecordWithoutFingerprintsIsComparedByItsTime) {
  docker_.write("old");
  shoal_.write("old");
  ASSERT_TRUE(write_file_atomic(root_ / "data.state", "moved"));
  EXPECT_EQ(text_at(mover_.compare("data").value(), "Newest"), kShoalSide);
  wait_for_next_tick(scan_tree(root_).value());
  docker_.write("late");
  EXPECT_EQ(text_at(mover_.compare("data").value(), "Newest"), kBothSides);
  EXPECT_EQ(mover_.give_back("data").error().code, ErrorClass::kConflict);
}

TEST_F(MigrationVolumes, AWriteIsNoticedAlthoughItKeepsTheSizeAndTheTime) {
  docker_.write("old");
  ASSERT_TRUE(mover_.take("data"));
  EXPECT_EQ(text_at(mover_.compare("data").value(), "Newest"), kNeitherSide);
  const auto time = fs::last_write_time(docker_.files() / "rows");
  docker_.write("new");
  fs::last_write_time(docker_.files() / "rows", time);
  EXPECT_EQ(text_at(mover_.compare("data").value(), "Newest"), kDockerSide);
}

TEST_F(MigrationVolumes, TheCopyingProgramHoldsTheLock) {
  docker_.write("old");
  const std::string script = "#!/bin/sh\nreadlink /proc/$$/fd/3 >&2; exit 1\n";
  ASSERT_TRUE(write_file_atomic(root_ / "cp", script, 0700));
  ASSERT_TRUE(mover_.lock());
  const std::string path = getenv("PATH");
  setenv("PATH", (root_.string() + ":" + path).c_str(), 1);
  const Result<std::string> taken = mover_.take("data");
  setenv("PATH", path.c_str(), 1);
  EXPECT_NE(taken.error().message.find(root_.filename()), std::string::npos);
}

TEST_F(MigrationVolumes, NothingIsCopiedWhileAContainerHasTheVolume) {
  docker_.write("old");
  docker_.containers = R"([{"Names":["/dump"],"State":"paused","Mounts":[{"Name":"data"}]}])";
  EXPECT_EQ(mover_.take("data").error().code, ErrorClass::kConflict);
  EXPECT_EQ(shoal_.rows(), "");
  EXPECT_FALSE(mover_.take("../data"));
}

TEST_F(MigrationVolumes, AVolumeThatOnlyShoalsTaskCreatedReturnsToo) {
  ASSERT_TRUE(mover_.take("data"));
  shoal_.write("new");
  EXPECT_EQ(mover_.give_back("data").value(), "");
  EXPECT_EQ(docker_.rows(), "new");
}

}  // namespace
}  // namespace shoal::cli::migrate
