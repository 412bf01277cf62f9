#include "model/settings/mount_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "model/settings/access_flags.h"
#include "model/settings/container_table.h"
#include "model/spec/container_rules.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Status apply_container_flags(const settings::TypedFlags& flags, containers::ContainerSpec& spec) {
  settings::Warnings warnings;
  return settings::container_table().apply_flags(flags, spec, warnings);
}

// Returns the error of the command line or of the daemon. It is empty if both accept the flag.
std::string flag_error(const std::string& flag, const std::string& value) {
  settings::TypedFlags flags;
  flags.values[flag].add = {value};
  containers::ContainerSpec spec;
  spec.set_image("busybox");
  Status status = apply_container_flags(flags, spec);
  if (status) status = check_container_spec(spec);
  return status ? "" : status.error().message;
}

TEST(VolumeFlag, ATargetAloneIsAnAnonymousVolume) {
  const containers::Mount mount = *parse_volume("/data");
  EXPECT_EQ(mount.type(), "volume");
  EXPECT_EQ(mount.source(), "");
  EXPECT_EQ(mount.target(), "/data");
  EXPECT_EQ(flag_error("--volume", "/data"), "");
  EXPECT_EQ(flag_error("--mount", "target=/data"), "");
}

TEST(VolumeFlag, ABindSourceThatStartsWithADotIsRelative) {
  const std::filesystem::path here = std::filesystem::current_path();
  EXPECT_EQ(parse_volume(".:/d")->source(), here);
  EXPECT_EQ(parse_volume("./a/:/d")->source(), here / "a");
  EXPECT_EQ(parse_volume("../a:/d")->source(), here.parent_path() / "a");
  EXPECT_EQ(parse_mount("src=./a,type=bind,dst=/d")->source(), here / "a");
}

TEST(MountFlag, VolumeOptionsKeepTheirCommasAndLetterCase) {
  const containers::Mount mount =
      *parse_mount(R"(dst=/d,volume-opt=type=nfs,volume-opt=device=:/A,"volume-opt=o=addr=nas,ro",)"
                   "volume-label=Team=shop");
  EXPECT_EQ(mount.volume_options().at("o"), "addr=nas,ro");
  EXPECT_EQ(mount.volume_options().at("device"), ":/A");
  EXPECT_EQ(mount.volume_labels().at("Team"), "shop");
}

TEST(TmpfsFlag, TheLastValueCountsAndZeroIsNotTheDefault) {
  const containers::Mount mount = *parse_tmpfs("/t:ro,rw,exec,size=1m,size=50%,mode=0,uid=33");
  EXPECT_FALSE(mount.read_only());
  EXPECT_EQ(mount.tmpfs_bytes(), 0U);
  EXPECT_THAT(mount.tmpfs_options(), ElementsAre("exec", "size=50%", "mode=0", "uid=33"));
  EXPECT_EQ(flag_error("--tmpfs", "/run:rw,noexec,nosuid,size=65536k,nr_inodes=4k"), "");
}

TEST(DeviceFlag, TheSecondPartIsAPathOrThePermissions) {
  const auto parts = [](const std::string& text) {
    const containers::Device device = *parse_device(text);
    return device.host_path() + " " + device.container_path() + " " + device.permissions();
  };
  EXPECT_EQ(parts("/dev/a"), "/dev/a /dev/a rwm");
  EXPECT_EQ(parts("/dev/a:r"), "/dev/a /dev/a r");
  EXPECT_EQ(parts("/dev/a:/dev/b"), "/dev/a /dev/b rwm");
  EXPECT_EQ(parts("/dev/a:/dev/b:rw"), "/dev/a /dev/b rw");
}

TEST(SecurityFlag, TheSeccompFileIsSentInline) {
  const std::string path = testing::TempDir() + "shoal-seccomp-" + std::to_string(getpid());
  std::ofstream(path) << "\xef\xbb\xbf{ \"defaultAction\":\r\n \"SCMP_ACT_ALLOW\" }\r\n";
  EXPECT_EQ(*inline_seccomp_profile("seccomp=" + path),
            R"(seccomp={"defaultAction":"SCMP_ACT_ALLOW"})");
  std::filesystem::remove(path);
}

TEST(ContainerFlagValues, AValueThatIsNotUnderstoodIsNamed) {
  const std::vector<std::vector<std::string>> cases = {
      {"--volume", "/a:/d:ro,rw", "ro,rw"},
      {"--volume", "/a:/d:rshared,rslave", "propagation"},
      {"--volume", "/a:/d:nocopy", "nocopy"},
      {"--volume", "/a:ro", "'ro'"},
      {"--volume", "/x/..", "not the root"},
      {"--tmpfs", "/t:noexce", "noexce"},
      {"--tmpfs", "/t:uid=web", "uid=web"},
      {"--tmpfs", "/t:size=x%", "size=x%"},
      {"--tmpfs", "/t:mode=17777", "17777"},
      {"--mount", "type=tmpfs,src=a,dst=/d", "source"},
      {"--mount", "dst=/d,volume-subpath=a", "anonymous volumes"},
      {"--mount", "src=data,dst=/d,volume-subpath=/a", "relative path within the volume"},
      {"--mount", "src=data,dst=/d,volume-subpath=a/../..", "relative path within the volume"},
      {"--mount", "type=bind,src=/a,dst=/d,volume-subpath=a", "volume-subpath"},
      {"--mount", "src=data,dst=/d,volume-driver=vieux/sshfs", "managed plugin"},
      {"--mount", "type=cluster,src=data,dst=/d", "CSI"},
      {"--mount", "dst=/d,consistency=fast", "consistency=fast"},
      {"--mount", "dst=/d,volume-opt=type=nfs", "\"device\""},
      {"--mount", "dst=/d,volume-opt=size=1g", "\"size\""},
      {"--mount", "type=bind,src=/a,dst=/d,bind-recursive=writable", "readonly"},
      {"--mount", "type=bind,src=/a,dst=/d,ro,bind-recursive=readonly,bind-propagation=rslave",
       "rprivate"},
      {"--device", "/dev/a:rx", "\"rx\""},
      {"--device", "null", "\"null\""},
      {"--security-opt", "no-new-privileges=yes", "\"yes\""},
      {"--security-opt", "label=type:spc_t", "label=type:spc_t"},
      {"--security-opt", "seccomp=/no/such/file", "/no/such/file"},
      {"--security-opt", "seccomp=/dev/zero", "larger than"},
      {"--pid", "container:", "\"container:\""},
      {"--cpu-shares", "-5", "-5"},
      {"--log-opt", "max-file=0", "positive"}};
  for (const std::vector<std::string>& row : cases) {
    EXPECT_THAT(flag_error(row[0], row[1]), HasSubstr(row[2])) << row[0] << " " << row[1];
  }
}

TEST(ContainerFlagValues, AnUpdateReplacesVariablesAndRestoresTheDefaultRetries) {
  containers::ContainerSpec spec;
  spec.add_env("A=1");
  spec.add_env("B=1");
  spec.mutable_health()->set_retries(7);
  settings::TypedFlags flags;
  flags.scope = settings::FlagScope::kServiceUpdate;
  flags.values["--env"].add = {"A=2", "C=1", "A=3"};
  flags.values["--health-retries"].add = {"0"};
  ASSERT_TRUE(apply_container_flags(flags, spec).ok());
  EXPECT_THAT(spec.env(), ElementsAre("B=1", "C=1", "A=3"));
  EXPECT_EQ(spec.health().retries(), 0U);
}

}  // namespace
}  // namespace shoal::cli
