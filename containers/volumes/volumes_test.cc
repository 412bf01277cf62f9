#include "containers/volumes/volumes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/runtime/files.h"
#include "containers/images/image_root.h"
#include "containers/volumes/volume_record.h"

namespace shoal::worker {
namespace {

using testing::HasSubstr;

class VolumesTest : public testing::Test {
 protected:
  ~VolumesTest() override { std::filesystem::remove_all(directory_); }

  std::string put(const std::string& path, const std::string& text) const {
    const std::string whole = directory_ + "/" + path;
    std::filesystem::create_directories(std::filesystem::path(whole).parent_path());
    std::ofstream(whole) << text;
    return whole;
  }
  std::vector<containerd::Mount> rootfs() const {
    containerd::Mount mount;
    mount.set_type("bind");
    mount.set_source(directory_ + "/root");
    mount.add_options("rbind");
    return {mount};
  }

  const std::string directory_ = testing::TempDir() + "shoal-volumes-" + std::to_string(getpid());
  const VolumeOptions tmpfs_{{"type", "tmpfs"}, {"device", "tmpfs"}};
  Volumes volumes_{directory_ + "/volumes"};
};

TEST_F(VolumesTest, ARecordWithoutAVersionOpens) {
  containers::Volume released;
  released.set_name("data");
  put("volumes/data/volume", released.SerializeAsString());
  EXPECT_TRUE(volumes_.find("data").ok());
  EXPECT_EQ(volumes_.make("cache", {})->version(), kVolumeRecordVersion);
}

TEST_F(VolumesTest, ARecordOfALaterVersionIsRefusedUnchanged) {
  containers::Volume later;
  later.set_name("data");
  later.set_version(kVolumeRecordVersion + 1);
  const std::string record = put("volumes/data/volume", later.SerializeAsString());
  const std::string file = put("volumes/data/_data/file", "kept");
  EXPECT_EQ(volumes_.make("data", {}).error().code, ErrorClass::kUnimplemented);
  EXPECT_FALSE(volumes_.remove("data").ok());
  EXPECT_TRUE(std::filesystem::exists(file));
  EXPECT_EQ(*read_file(record), later.SerializeAsString());
}

TEST_F(VolumesTest, FilesWithoutARecordAreAdoptedWhereTheyAre) {
  const std::string file = put("volumes/data/_data/file", "restored");
  put("volumes/data/filling/file-of-the-image", "");
  put("volumes/listed/_data/file", "restored");
  chmod(volumes_.path_of("data").c_str(), 0700);
  volumes_.recover({}, {});
  EXPECT_EQ(volumes_.make("data", {{"team", "shop"}})->labels().at("team"), "shop");
  ASSERT_TRUE(volumes_.fill("data", rootfs(), "/srv", {}).ok());
  EXPECT_EQ(*read_file(file), "restored");
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(volumes_.path_of("data")), {}), 1);
  EXPECT_EQ(std::filesystem::status(volumes_.path_of("data")).permissions(),
            std::filesystem::perms::owner_all);
  EXPECT_EQ(volumes_.list().size(), 2U);
}

TEST_F(VolumesTest, ADamagedRecordWithoutACopyIsRebuilt) {
  const std::string file = put("volumes/data/_data/file", "kept");
  for (const char* damaged : {"\xff", ""}) {
    std::filesystem::remove(directory_ + "/volumes/data/volume.copy");
    put("volumes/data/volume", damaged);
    EXPECT_EQ(volumes_.find("data")->name(), "data");
    EXPECT_EQ(*read_file(file), "kept");
  }
  EXPECT_EQ(*read_file(directory_ + "/volumes/data/volume.damaged"), "\xff");
}

TEST_F(VolumesTest, ARecordTruncatedAtAnyByteKeepsItsLabelsAndOptions) {
  ASSERT_TRUE(volumes_.make("data", {{"team", "shop"}}, tmpfs_).ok());
  const std::string whole = *read_file(directory_ + "/volumes/data/volume");
  for (size_t size = 0; size < whole.size(); ++size) {
    put("volumes/data/volume", whole.substr(0, size));
    const auto found = volumes_.find("data");
    ASSERT_TRUE(found.ok()) << size;
    EXPECT_EQ(found->labels().size(), 1U) << size;
    EXPECT_EQ(found->options().size(), tmpfs_.size()) << size;
  }
}

TEST_F(VolumesTest, AVolumeWhoseDeviceIsForgottenDoesNotBecomeAnEmptyOne) {
  for (const char* name : {"created", "removed"}) {
    put("volumes/" + std::string(name) + "/volume", "");
    EXPECT_EQ(volumes_.make(name, {}).error().code, ErrorClass::kDataLoss);
    EXPECT_FALSE(volumes_.acquire(name, "user").ok());
  }
  EXPECT_TRUE(volumes_.make("created", {}, tmpfs_).ok());
  EXPECT_TRUE(volumes_.remove("removed").ok());
  EXPECT_EQ(volumes_.list().size(), 1U);
}

TEST_F(VolumesTest, AFileInTheWayIsMovedAside) {
  for (const std::string& file : {put("volumes/one", "kept"), put("volumes/two/_data", "kept")}) {
    EXPECT_TRUE(volumes_.make(file.ends_with("one") ? "one" : "two", {}).ok());
    EXPECT_EQ(*read_file(file + ".damaged"), "kept");
  }
}

TEST_F(VolumesTest, RecoveryDeletesOnlyWhatIsMarked) {
  put("volumes/.removed-1/_data/file", "");
  put("volumes/half/disposable", "");
  put("volumes/unknown/file", "kept");
  ASSERT_TRUE(volumes_.make("task", {{Volumes::kAnonymousLabel, ""}}, {}, true).ok());
  ASSERT_TRUE(volumes_.keep("task", "db.1").ok());
  volumes_.recover({}, {});
  std::set<std::string> left;
  for (const auto& entry : std::filesystem::directory_iterator(directory_ + "/volumes")) {
    left.insert(entry.path().filename());
  }
  EXPECT_THAT(left, testing::ElementsAre("task", "unknown"));
  const containers::Volume kept = *volumes_.find("task");
  EXPECT_EQ(kept.labels().size(), 1U);
  EXPECT_EQ(kept.labels().at(std::string(Volumes::kKeptLabel)), "db.1");
}

TEST_F(VolumesTest, AreMadeOnceFoundAndRemovedWithAllThatIsInThem) {
  ASSERT_TRUE(volumes_.make("data", {{"team", "shop"}}).ok());
  put("volumes/data/_data/file", "kept");
  const auto again = volumes_.make("data", {});
  ASSERT_TRUE(again.ok());
  EXPECT_EQ(again->labels().at("team"), "shop");
  EXPECT_TRUE(std::filesystem::exists(again->path() + "/file"));
  ASSERT_TRUE(volumes_.make("cache", {}).ok());
  const auto all = volumes_.list();
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].name(), "cache");

  ASSERT_TRUE(volumes_.remove("data").ok());
  EXPECT_EQ(volumes_.remove("data").error().code, ErrorClass::kNotFound);
  EXPECT_EQ(volumes_.find("../volumes/cache").error().code, ErrorClass::kNotFound);
  ASSERT_TRUE(volumes_.make("data", {}).ok());
  EXPECT_TRUE(std::filesystem::is_empty(volumes_.path_of("data")));
}

TEST_F(VolumesTest, AnEmptyOneIsFilledFromTheImageAndNoOther) {
  if (geteuid() != 0) GTEST_SKIP() << "needs root, to mount";
  chmod(put("root/srv/data/file", "from the image").c_str(), 0640);
  std::filesystem::create_directory_symlink("/srv/data", directory_ + "/root/link");
  ASSERT_TRUE(volumes_.make("data", {}).ok());
  const Status filled = volumes_.fill("data", rootfs(), "/link", {});
  if (!filled && filled.error().message.find("not permitted") != std::string::npos) {
    GTEST_SKIP() << "may not mount";
  }
  ASSERT_TRUE(filled.ok()) << filled.error().message;
  const std::string file = volumes_.path_of("data") + "/file";
  struct stat found {};
  ASSERT_EQ(stat(file.c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0640U);
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/volumes/data/filling"));
  std::ofstream(file) << "changed";
  ASSERT_TRUE(volumes_.fill("data", rootfs(), "/srv/data", {}).ok());
  EXPECT_EQ(std::filesystem::file_size(file), 7U);
}

// On a small file system of its own.
class MountedVolumesTest : public VolumesTest {
 protected:
  void SetUp() override {
    std::filesystem::create_directories(directory_);
    if (mount("test", directory_.c_str(), "tmpfs", 0, "size=1m") != 0) {
      GTEST_SKIP() << "needs root, to mount";
    }
    ASSERT_TRUE(volumes_.make("data", {}).ok());
  }
  ~MountedVolumesTest() override { umount2(directory_.c_str(), MNT_DETACH); }

  // As containerd tells it: layer 0 is the uppermost.
  std::vector<containerd::Mount> overlay(int layers) const {
    std::string lower;
    for (int i = 0; i < layers; ++i) {
      std::filesystem::create_directories(directory_ + "/" + layer(i));
      lower += (i == 0 ? "lowerdir=" : ":") + directory_ + "/" + layer(i);
    }
    containerd::Mount mount;
    mount.set_type("overlay");
    mount.set_source("overlay");
    mount.add_options(lower);
    return {mount};
  }
  static std::string layer(int number) {
    return "io.containerd.snapshotter.v1.overlayfs/snapshots/" + std::to_string(number) + "/fs";
  }
};

TEST_F(MountedVolumesTest, AFillingThatAFullDiskCutShortIsDoneByTheNext) {
  constexpr size_t kSize = 600'000;
  put("root/srv/file", std::string(kSize, 'x'));
  ASSERT_EQ(chown((directory_ + "/root/srv").c_str(), 33, 33), 0);
  const std::string data = volumes_.path_of("data");
  struct stat before {};
  ASSERT_EQ(stat(data.c_str(), &before), 0);
  EXPECT_FALSE(volumes_.fill("data", rootfs(), "/srv", {}).ok());
  ASSERT_EQ(mount(nullptr, directory_.c_str(), nullptr, MS_REMOUNT, "size=2m"), 0);
  ASSERT_TRUE(volumes_.fill("data", rootfs(), "/srv", {}).ok());
  EXPECT_EQ(std::filesystem::file_size(data + "/file"), kSize);
  struct stat after {};
  ASSERT_EQ(stat(data.c_str(), &after), 0);
  EXPECT_EQ(after.st_uid, 33U);
  EXPECT_EQ(after.st_ino, before.st_ino) << "others may have it mounted";
}

TEST_F(MountedVolumesTest, ARemovalDoesNotCrossAMountPoint) {
  const std::string file = put("disk/file", "kept");
  const std::string inside = volumes_.path_of("data") + "/a disk";
  std::filesystem::create_directory(inside);
  ASSERT_EQ(mount((directory_ + "/disk").c_str(), inside.c_str(), nullptr, MS_BIND, nullptr), 0);
  EXPECT_THAT(volumes_.remove("data").error().message, HasSubstr("`umount '" + inside + "'`"));
  ASSERT_EQ(umount(inside.c_str()), 0);
  EXPECT_TRUE(volumes_.remove("data").ok());
  EXPECT_EQ(*read_file(file), "kept");
}

TEST_F(MountedVolumesTest, FillingDoesNotOverwriteAFileOnAnotherFileSystem) {
  ASSERT_EQ(mount("test", volumes_.path_of("data").c_str(), "tmpfs", 0, "size=1m"), 0);
  const std::string file = put("volumes/data/_data/file", "restored");
  put("volumes/data/filling/file", "from the image");
  ASSERT_TRUE(volumes_.fill("data", rootfs(), "/srv", {}).ok());
  EXPECT_EQ(*read_file(file), "restored");
}

TEST_F(MountedVolumesTest, WhatWasOnItsWayInArrives) {
  put("volumes/data/_data/first", "moved before");
  put("volumes/data/filling/second", "not yet");
  ASSERT_TRUE(volumes_.fill("data", rootfs(), "/srv", {}).ok());
  EXPECT_TRUE(std::filesystem::exists(volumes_.path_of("data") + "/first"));
  EXPECT_TRUE(std::filesystem::exists(volumes_.path_of("data") + "/second"));
}

TEST_F(MountedVolumesTest, AnImageMayHaveManyLayersAndLinksBetweenThem) {
  const auto rootfs = overlay(128);
  put(layer(127) + "/srv/file", "from below");
  put(layer(127) + "/etc/passwd", "outdated");
  put(layer(127) + "/etc/group", "plain");
  put(layer(60) + "/store/passwd", "linked");
  std::filesystem::create_directories(directory_ + "/" + layer(3) + "/etc");
  std::filesystem::create_symlink("/store/passwd", directory_ + "/" + layer(3) + "/etc/passwd");
  const Status filled = volumes_.fill("data", rootfs, "/srv", {});
  ASSERT_TRUE(filled.ok()) << filled.error().message;
  EXPECT_TRUE(std::filesystem::exists(volumes_.path_of("data") + "/file"));
  EXPECT_EQ(*read_in_image(rootfs, "etc/passwd"), "linked");
  EXPECT_EQ(*read_in_image(rootfs, "etc/group"), "plain");
  EXPECT_EQ(*read_in_image(rootfs, "etc/none"), "");
  EXPECT_TRUE(std::filesystem::exists("/proc/self/mounts")) << "nothing is mounted here";
}

TEST(VolumeNames, AreDockers) {
  EXPECT_TRUE(check_volume_name("shop_data.1").ok());
  for (const char* name : {"", "a", "../x", "a/b", ".ab", "a b"}) {
    EXPECT_THAT(check_volume_name(name).error().message, HasSubstr("invalid characters")) << name;
  }
}

}  // namespace
}  // namespace shoal::worker
