#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "containers/host/mount_namespace.h"
#include "containers/spec/container_spec.h"
#include "containers/volumes/volume_device.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {
namespace {

Result<DeviceMount> device_with(const std::string& type, const std::string& device,
                                const std::string& options) {
  return device_mount_of({{"type", type}, {"device", device}, {"o", options}},
                         [](const std::string& host) { return "<" + host + ">"; });
}

TEST(VolumeDevice, ServersAreResolvedAndFlagsAreSeparated) {
  const DeviceMount nfs = *device_with("nfs", ":/export", "addr=nas,ro,nfsvers=4,noatime");
  EXPECT_EQ(nfs.data, "addr=<nas>,nfsvers=4");
  EXPECT_EQ(nfs.flags, static_cast<unsigned long>(MS_RDONLY | MS_NOATIME));
  EXPECT_EQ(device_with("nfs4", "[fd00::1]:/export", "")->data, "addr=<fd00::1>");
  const DeviceMount cifs = *device_with("cifs", "//nas/share", "ro,rw,password=a,,b");
  EXPECT_EQ(cifs.data, "addr=<nas>,password=a,,b");
  EXPECT_EQ(cifs.flags, 0U);
  EXPECT_EQ(*resolve_server("192.0.2.1"), "192.0.2.1");
}

TEST(VolumeDevice, OptionsThatCannotWorkAreRefused) {
  using testing::HasSubstr;
  EXPECT_THAT(device_with("nfs", ":/export", "").error().message, HasSubstr("addr="));
  EXPECT_THAT(device_with("none", "/srv", "").error().message, HasSubstr("o=bind"));
  EXPECT_THAT(device_with("none", "srv", "bind").error().message, HasSubstr("absolute"));
  EXPECT_THAT(device_with("none", "/srv", "bind,uid=1").error().message, HasSubstr("\"uid\""));
}

std::vector<std::string> targets_with_image_volumes(bool is_task) {
  ImageConfig image;
  image.volumes = {"/data/", "/srv/db", "cache", "/cache"};
  containers::ContainerSpec spec;
  if (is_task) (*spec.mutable_labels())["com.docker.swarm.task.id"] = "1";
  for (const char* target : {"/data", "/srv"}) spec.add_mounts()->set_target(target);
  EXPECT_TRUE(add_image_volumes(image, spec).ok());
  std::vector<std::string> out;
  for (const containers::Mount& mount : spec.mounts()) out.push_back(mount.target());
  return out;
}

TEST(ImageVolumes, AMountAtTheSamePathTakesPrecedence) {
  EXPECT_THAT(targets_with_image_volumes(false),
              testing::ElementsAre("/data", "/srv", "/srv/db", "/cache"));
}

TEST(ImageVolumes, NeverHideTheDataInAServicesMount) {
  EXPECT_THAT(targets_with_image_volumes(true), testing::ElementsAre("/data", "/srv", "/cache"));
}

class VolumeRecovery : public testing::Test {
 protected:
  ~VolumeRecovery() override {
    umount2(volumes_.path_of("disk").c_str(), MNT_DETACH);
    std::filesystem::remove_all(directory_);
  }
  // Creates the volume "disk", whose device has one file. Returns false if it cannot be mounted.
  bool mount_disk() {
    std::filesystem::create_directories(directory_ + "/device");
    std::ofstream(file_) << "kept";
    const VolumeOptions options = {
        {"type", "none"}, {"o", "bind"}, {"device", directory_ + "/device"}};
    EXPECT_TRUE(volumes_.make("disk", {}, options).ok());
    const Status mounted = volumes_.acquire("disk", "one");
    if (!mounted) {
      EXPECT_THAT(mounted.error().message, testing::HasSubstr("not permitted"));
    }
    return mounted.ok();
  }

  const std::string directory_ = testing::TempDir() + "shoal-mounts-" + std::to_string(getpid());
  const std::string file_ = directory_ + "/device/file";
  Volumes volumes_{directory_ + "/volumes"};
};

TEST_F(VolumeRecovery, RemovesOnlyDisposableVolumesWithoutAContainer) {
  for (const char* name : {"orphan", "used", "half"}) {
    ASSERT_TRUE(volumes_.make(name, {}, {}, true).ok());
  }
  ASSERT_TRUE(volumes_.make("kept", {}).ok());
  std::filesystem::remove(directory_ + "/volumes/half/volume");
  volumes_.recover({"used"}, {});
  volumes_.recover({}, {});
  EXPECT_TRUE(volumes_.find("used").ok());
  EXPECT_TRUE(volumes_.find("kept").ok());
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/volumes/orphan"));
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/volumes/half"));
}

TEST_F(VolumeRecovery, UnmountsADeviceWhoseUsersAreGone) {
  if (!mount_disk()) GTEST_SKIP() << "needs root, to mount";
  volumes_.recover({"disk"}, {"one"});
  EXPECT_TRUE(is_mount_point(volumes_.path_of("disk")));
  volumes_.recover({"disk"}, {});
  EXPECT_FALSE(std::filesystem::exists(volumes_.path_of("disk")));
  EXPECT_TRUE(std::filesystem::exists(file_));
}

TEST_F(VolumeRecovery, RemovingAVolumeThatIsStillMountedKeepsTheDevicesFiles) {
  if (!mount_disk()) GTEST_SKIP() << "needs root, to mount";
  ASSERT_TRUE(volumes_.remove("disk").ok());
  EXPECT_TRUE(std::filesystem::exists(file_));
}

TEST_F(VolumeRecovery, ReusingTheNameAfterALostRecordKeepsTheDevicesFiles) {
  if (!mount_disk()) GTEST_SKIP() << "needs root, to mount";
  std::filesystem::remove(directory_ + "/volumes/disk/volume");
  ASSERT_TRUE(volumes_.make("disk", {}).ok());
  EXPECT_TRUE(std::filesystem::exists(file_));
}

}  // namespace
}  // namespace shoal::worker
