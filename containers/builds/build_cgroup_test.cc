#include "containers/builds/build_cgroup.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

namespace shoal::worker {
namespace {

class BuildCgroups : public testing::Test {
 protected:
  using Files = std::vector<std::string>;

  void TearDown() override { std::filesystem::remove_all(root_); }
  void create(const std::string& cgroup) { std::filesystem::create_directories(root_ + cgroup); }

  const std::string root_ = testing::TempDir() + "cgroups-" + std::to_string(getpid());
};

TEST_F(BuildCgroups, AreNextToTheUnit) {
  create("/shoald.service");
  EXPECT_EQ(prepare_build_cgroups("0::/shoald.service\n", root_),
            Files{root_ + "/shoal-builds/buildah/cgroup.procs"});
  EXPECT_TRUE(std::filesystem::is_directory(root_ + "/shoal-builds/buildah"));
}

TEST_F(BuildCgroups, ExistOnlyInTheOldHierarchiesThatProtect) {
  for (const std::string hierarchy : {"/cpu,cpuacct", "/pids", "/unified"}) {
    create(hierarchy + "/a.slice/shoald.service");
  }
  EXPECT_EQ(prepare_build_cgroups("3:pids:/a.slice/shoald.service\n"
                                  "2:cpu,cpuacct:/a.slice/shoald.service\n"
                                  "0::/a.slice/shoald.service\n",
                                  root_),
            Files{root_ + "/cpu,cpuacct/a.slice/shoal-builds/buildah/cgroup.procs"});
}

TEST_F(BuildCgroups, DoNotEscapeTheLimitsOfAnotherCgroup) {
  create("/ci.service");
  EXPECT_EQ(prepare_build_cgroups("0::/ci.service\n", root_), Files{});
}

}  // namespace
}  // namespace shoal::worker
