#include "containers/host/apparmor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/runtime/files.h"
#include "base/runtime/program.h"

namespace shoal::worker {
namespace {

// The host is a directory with the kernel's files and a parser that records its calls.
class AppArmorTest : public testing::Test {
 protected:
  ~AppArmorTest() override { std::filesystem::remove_all(root_); }

  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
    chmod((root_ + path).c_str(), 0755);
  }
  void enable() const {
    put("/sys/module/apparmor/parameters/enabled", "Y\n");
    put(profiles_, "custom (enforce)\n");
    put("/sbin/apparmor_parser",
        "#!/bin/sh\necho 'shoal-default (enforce)' >>" + root_ + profiles_ + "\n");
  }
  std::string chosen(const std::string& requested, bool privileged = false) {
    const Result<std::string> profile = apparmor_.profile_for(requested, privileged, {});
    return profile ? *profile : "error: " + profile.error().message;
  }

  const std::string root_ = testing::TempDir() + "shoal-apparmor-" + std::to_string(getpid());
  const std::string profiles_ = "/sys/kernel/security/apparmor/profiles";
  AppArmor apparmor_{root_ + "/state", root_};
};

TEST_F(AppArmorTest, AHostWithoutItRefusesOnlyANamedProfile) {
  EXPECT_EQ(chosen(""), "");
  EXPECT_EQ(chosen("unconfined"), "");
  EXPECT_THAT(chosen("custom"), testing::HasSubstr("not enabled"));
}

TEST_F(AppArmorTest, TheDefaultIsLoadedOnceAndAgainWhenItWasUnloaded) {
  enable();
  EXPECT_EQ(chosen(""), "shoal-default");
  EXPECT_EQ(chosen("docker-default"), "shoal-default");
  EXPECT_EQ(*read_file(root_ + profiles_), "custom (enforce)\nshoal-default (enforce)\n");
  put(profiles_, "");
  EXPECT_EQ(chosen(""), "shoal-default");
  EXPECT_EQ(*read_file(root_ + profiles_), "shoal-default (enforce)\n");
}

TEST_F(AppArmorTest, AProfileThatCannotBeAppliedIsAnError) {
  enable();
  EXPECT_EQ(chosen("", true), "unconfined");
  EXPECT_EQ(chosen("custom", true), "custom");
  EXPECT_THAT(chosen("cust"), testing::HasSubstr("is not loaded"));
  put("/sbin/apparmor_parser", "#!/bin/sh\necho no room >&2; exit 1\n");
  EXPECT_THAT(chosen(""), testing::HasSubstr("no room"));
}

TEST_F(AppArmorTest, TheDefaultIsUnloadedOnlyWhenNoProcessUsesIt) {
  enable();
  const std::string removal = "/sys/kernel/security/apparmor/.remove";
  put(removal, "");
  EXPECT_TRUE(apparmor_.unload_default().ok());
  ASSERT_EQ(chosen(""), "shoal-default");
  put("/proc/7/attr/current", "shoal-default (enforce)\n");
  EXPECT_TRUE(apparmor_.unload_default().ok());
  EXPECT_EQ(*read_file(root_ + removal), "");
  put("/proc/7/attr/current", "custom (enforce)\n");
  EXPECT_TRUE(apparmor_.unload_default().ok());
  EXPECT_EQ(*read_file(root_ + removal), "shoal-default");
}

TEST_F(AppArmorTest, TheRealParserCompilesTheDefault) {
  if (access("/sbin/apparmor_parser", X_OK) != 0) GTEST_SKIP() << "needs the package apparmor";
  enable();
  put("/etc/apparmor.d/abi/3.0", "");
  ASSERT_EQ(chosen(""), "shoal-default");
  const auto compiled = run_program({"/sbin/apparmor_parser", "--skip-kernel-load", "--skip-cache",
                                     root_ + "/state/apparmor-profile"},
                                    std::chrono::seconds(60), {});
  EXPECT_TRUE(compiled.ok()) << compiled.error().message;
}

}  // namespace
}  // namespace shoal::worker
