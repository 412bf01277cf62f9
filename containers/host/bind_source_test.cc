#include "containers/host/bind_source.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "containers/spec/container_spec.h"

namespace shoal::worker {
namespace {

class BindSourceTest : public testing::Test {
 protected:
  static std::string new_directory() {
    std::string path = testing::TempDir() + "binds-XXXXXX";
    return mkdtemp(path.data());
  }
  ~BindSourceTest() override { std::filesystem::remove_all(directory_); }

  static void put(const std::string& path) {
    std::filesystem::create_directories(std::filesystem::path(path).parent_path());
    std::ofstream(path) << "data";
  }

  static containers::Mount bind_of(const std::string& source, bool make_source = false) {
    containers::Mount mount;
    mount.set_type("bind");
    mount.set_source(source);
    mount.set_target(source);
    mount.set_make_source(make_source);
    return mount;
  }

  containers::Mount resolved(containers::Mount mount) const {
    EXPECT_TRUE(resolve_bind(roots_, mount).ok()) << mount.source();
    return mount;
  }

  // `path` is relative to Docker's directory.
  std::string source_for(const std::string& path, bool make_source = false) const {
    const containers::Mount mount = resolved(bind_of(docker_ + path, make_source));
    return bind_source_of(mount);
  }

  const std::string directory_ = new_directory();
  const std::string own_ = directory_ + "/shoal/containers";
  const std::string docker_ = directory_ + "/docker";
  const BindRoots roots_{own_, docker_};
};

TEST_F(BindSourceTest, AMissingSourceGetsShoalsEquivalent) {
  EXPECT_EQ(source_for("/"), own_);
  EXPECT_EQ(source_for("//volumes/"), own_ + "/volumes");
  EXPECT_EQ(source_for("/containers"), own_ + "/containers");
  const containers::Mount made = resolved(bind_of(docker_ + "/plugins/a", true));
  EXPECT_TRUE(prepare_bind_source(roots_, made).ok());
  EXPECT_TRUE(std::filesystem::is_directory(own_ + "/binds/plugins/a"));
  EXPECT_EQ(source_for("/incoming", true), own_ + "/binds/incoming");
  containers::Mount absent = bind_of(docker_ + "/absent");
  EXPECT_FALSE(resolve_bind(roots_, absent).ok());
  EXPECT_FALSE(std::filesystem::exists(docker_));
}

TEST_F(BindSourceTest, OtherPathsAndVolumesAreLeftAlone) {
  EXPECT_EQ(source_for("-old", true), docker_ + "-old");
  EXPECT_EQ(source_for("/../other", true), docker_ + "/../other");
  containers::Mount volume = bind_of(docker_);
  volume.set_type("volume");
  volume.set_substitute_source("/sent/by/a/client");
  EXPECT_EQ(resolved(volume).substitute_source(), "");
}

TEST_F(BindSourceTest, LeftoversAreNoData) {
  std::filesystem::create_directories(docker_ + "/volumes");
  put(docker_ + "/network/files/lb_abc/hosts");
  EXPECT_EQ(source_for(""), own_);
  put(docker_ + "/network/files/local-kv.db");
  EXPECT_EQ(source_for(""), docker_);
  EXPECT_EQ(source_for("/volumes"), own_ + "/volumes");
}

TEST_F(BindSourceTest, DockersDataIsNeverHidden) {
  put(own_ + "/volumes/db/_data/file");
  std::filesystem::create_directories(docker_ + "/volumes/db/_data/empty");
  for (const char* path : {"", "/volumes", "/volumes/db/_data"}) {
    EXPECT_EQ(source_for(path), docker_ + path);
  }
  put(docker_ + "/containers/id/id-json.log");
  EXPECT_EQ(source_for("/containers"), docker_ + "/containers");
  EXPECT_EQ(source_for("/containers/id/id-json.log"), docker_ + "/containers/id/id-json.log");
}

TEST_F(BindSourceTest, ASourceWithFilesInBothPlacesIsRefused) {
  for (const char* path :
       {"/app", "/volumes/a", "/volumes/b/_data", "/volumes/c/_data/sub", "/containers/app"}) {
    const containers::Mount first = resolved(bind_of(docker_ + path, true));
    ASSERT_TRUE(prepare_bind_source(roots_, first).ok());
    const std::string& substitute = bind_source_of(first);
    put(substitute + "/rows");
    put(docker_ + path + "/app.conf");
    containers::Mount second = bind_of(docker_ + path, true);
    EXPECT_FALSE(resolve_bind(roots_, second).ok()) << path;
    EXPECT_TRUE(prepare_bind_source(roots_, first).ok()) << path;
    // The remedy works in both directions.
    std::filesystem::rename(docker_ + path + "/app.conf", substitute + "/app.conf");
    EXPECT_EQ(source_for(path), substitute);
    std::filesystem::rename(substitute, docker_ + path);
    EXPECT_EQ(source_for(path), docker_ + path);
  }
}

TEST_F(BindSourceTest, AWriterOfDockersVolumeNeverGetsShoalsOlderCopy) {
  const std::string path = "/volumes/db/_data";
  put(own_ + path + "/old");
  put(docker_ + path + "/new");
  containers::Mount mount = resolved(bind_of(docker_ + path, true));
  ASSERT_TRUE(prepare_bind_source(roots_, mount).ok());
  std::filesystem::remove(docker_ + path + "/new");
  EXPECT_EQ(source_for(path), docker_ + path);
  std::filesystem::remove_all(docker_);
  EXPECT_FALSE(resolve_bind(roots_, mount).ok());
  std::filesystem::remove(own_ + "/volumes/db/.bound-in-docker");
  EXPECT_EQ(source_for(path), own_ + path);
}

TEST_F(BindSourceTest, AnAgentIsWarnedOnceOfEachSwitchBetweenTheDaemons) {
  for (const std::string path : {"", "/volumes", "/containers", "/image"}) {
    const auto warning = [&] {
      return record_bind(roots_, resolved(bind_of(docker_ + path, true)));
    };
    EXPECT_EQ(warning(), "") << path;
    put(docker_ + path + "/file");
    EXPECT_TRUE(
        warning().ends_with("saw Shoal's: to see Shoal's, bind " + own_ + path + " instead"));
    EXPECT_EQ(warning(), "") << path;
    std::filesystem::remove_all(docker_);
    EXPECT_TRUE(warning().ends_with(own_ + path + ", but an earlier container saw Docker's"));
    EXPECT_EQ(warning(), "") << path;
  }
}

TEST_F(BindSourceTest, AReaderOfAMigratedVolumeIsToldWhichCopyItSees) {
  const std::string path = "/volumes/db/_data";
  containers::Mount reader = bind_of(docker_ + path);
  reader.set_read_only(true);
  const auto warning = [&] { return record_bind(roots_, resolved(reader)); };
  put(docker_ + path + "/rows");
  EXPECT_EQ(warning(), "");
  put(own_ + path + "/rows");
  EXPECT_TRUE(warning().ends_with("has too: to see Shoal's, bind " + own_ + path + " instead"));
  std::filesystem::remove_all(docker_);
  EXPECT_TRUE(warning().ends_with("an earlier container saw Docker's"));
  EXPECT_EQ(warning(), "");
}

TEST_F(BindSourceTest, AnEmptyDirectoryWithoutEquivalentStaysAndIsNeverCreatedAgain) {
  std::filesystem::create_directories(docker_ + "/mine");
  const containers::Mount mount = resolved(bind_of(docker_ + "/mine", true));
  EXPECT_EQ(bind_source_of(mount), docker_ + "/mine");
  std::filesystem::remove_all(docker_);
  EXPECT_FALSE(prepare_bind_source(roots_, mount).ok());
  EXPECT_FALSE(std::filesystem::exists(docker_));
}

TEST_F(BindSourceTest, ABindThatOverlapsTheDaemonsDirectoryIsASlaveByDefault) {
  for (const std::string& source : {std::string("/"), directory_, own_ + "/volumes", docker_}) {
    EXPECT_EQ(bind_propagation_of(resolved(bind_of(source))), "rslave") << source;
  }
  EXPECT_EQ(bind_propagation_of(resolved(bind_of(own_ + "-old"))), "rprivate");
  containers::Mount chosen = bind_of("/");
  chosen.set_propagation("rshared");
  EXPECT_EQ(bind_propagation_of(resolved(chosen)), "rshared");
  containers::Mount read_only = bind_of("/");
  read_only.set_bind_recursive("readonly");
  EXPECT_EQ(bind_propagation_of(resolved(read_only)), "rprivate");
}

TEST_F(BindSourceTest, ASubstituteAlsoAppearsAtItsOwnPathUnlessAMountCoversThat) {
  containers::ContainerSpec spec;
  *spec.add_mounts() = resolved(bind_of(docker_ + "/containers"));
  const auto has_own_path = [&] {
    OciContainer container = container_of(spec, {}, "/names");
    add_substitute_paths(spec, container);
    return container.mounts.back().target == own_ + "/containers";
  };
  EXPECT_TRUE(has_own_path());
  *spec.add_mounts() = bind_of(directory_ + "/shoal");
  EXPECT_FALSE(has_own_path());
  spec.mutable_mounts()->RemoveLast();
  spec.mutable_mounts(0)->set_target("/logs");
  EXPECT_FALSE(has_own_path());
}

}  // namespace
}  // namespace shoal::worker
