// Tests the table, and the decisions of the types that need only the table and a directory.
#include "containers/table/container_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "base/types/error_reason.h"
#include "containers/engine/container_host.h"
#include "containers/logs/container_logs.h"
#include "containers/table/container.h"
#include "containers/volumes/container_volumes.h"
#include "containers/volumes/volume_plugins.h"

namespace shoal::worker {
namespace {

using std::filesystem::exists;
using testing::ElementsAre;

class ContainerTableTest : public testing::Test {
 protected:
  ~ContainerTableTest() override { std::filesystem::remove_all(places_.directory); }

  ContainerPtr add(const std::string& id, const std::string& name,
                   const containers::ContainerSpec& spec = {}) {
    auto of = std::make_shared<Container>();
    of->record.set_id(id);
    *of->record.mutable_spec() = spec;
    of->record.mutable_spec()->set_name(name);
    of->made = true;
    std::filesystem::create_directories(table_.directory_of(of) + "/log");
    const std::lock_guard lock(table_.mutex());
    table_.add(of);
    return of;
  }
  void erase(const ContainerPtr& of) {
    const std::lock_guard lock(table_.mutex());
    table_.erase(of);
  }
  std::string id_of(const std::string& reference) {
    const auto found = table_.find(reference);
    return found ? (*found)->id() : "";
  }
  // Returns a spec with one anonymous volume, which has been created.
  containers::ContainerSpec with_anonymous_volume() {
    containers::ContainerSpec spec;
    containers::Mount& mount = *spec.add_mounts();
    mount.set_type("volume");
    mount.set_target("/data");
    mount.set_no_copy(true);
    EXPECT_TRUE(volumes_.name_volumes({}, spec).ok());
    EXPECT_TRUE(volumes_.make_volumes(spec, {}).ok());
    return spec;
  }
  bool has_volume(const containers::ContainerSpec& spec) {
    return volumes_.store().find(spec.mounts(0).source()).ok();
  }

  RuntimePlaces places_{.directory = testing::TempDir() + "table-" + std::to_string(getpid())};
  Status adopted_ = ok_status();
  ContainerTable table_{places_.directory, {.ready = [this] { return adopted_; }}, {}};
  const VolumePluginSettings plugins_{.places = {places_.directory + "/plugins", {}}};
  ContainerVolumes volumes_{places_, table_, {}, &plugins_};
};

TEST_F(ContainerTableTest, AnIdPrecedesANameAndANamePrecedesAPrefix) {
  add("abc1", "web");
  add("abd2", "abc1");
  add("ff00", "abd");
  EXPECT_EQ(id_of("abc1"), "abc1");
  EXPECT_EQ(id_of("abd"), "ff00");
  EXPECT_EQ(id_of("abc"), "abc1");
  EXPECT_EQ(table_.find("ab").error().code, ErrorClass::kInvalidArgument);
  EXPECT_EQ(table_.find("").error().reason, ErrorReason::kNoSuchContainer);
  EXPECT_EQ(table_.running("web").error().reason, ErrorReason::kContainerNotRunning);
}

TEST_F(ContainerTableTest, ReportsNoContainerAsMissingBeforeTheAdoption) {
  adopted_ = unavailable("containerd does not answer");
  EXPECT_EQ(table_.find("web").error().code, ErrorClass::kUnavailable);
}

TEST_F(ContainerTableTest, ANameIsTakenUntilItsContainerIsErased) {
  containers::ContainerSpec spec;
  spec.set_name("web");
  const ContainerPtr first = *table_.reserve(spec);
  EXPECT_EQ(first->spec().hostname(), first->id().substr(0, 12));
  EXPECT_EQ(table_.reserve(spec).error().code, ErrorClass::kAlreadyExists);
  erase(first);
  EXPECT_TRUE(table_.reserve(spec).ok());
}

TEST_F(ContainerTableTest, NumbersTheNewsAfterTheSnapshot) {
  const ContainerPtr of = add("aa", "web");
  std::vector<std::pair<uint64_t, bool>> heard;
  const auto all =
      table_.follow([&](const ContainerNews& news) { heard.emplace_back(news.number, news.gone); });
  ASSERT_EQ(all->size(), 1U);
  EXPECT_EQ(all->front().number, 0U);
  table_.tell(of);
  erase(of);
  table_.tell(of);
  EXPECT_THAT(heard, ElementsAre(testing::Pair(1U, false), testing::Pair(2U, true)));
}

TEST_F(ContainerTableTest, RemembersTheExitCodesOfTheLatestAutoRemovals) {
  for (size_t i = 0; i <= ContainerTable::kMostDeparted; ++i) {
    const auto of = std::make_shared<Container>();
    of->record.set_id(std::to_string(i));
    of->record.mutable_spec()->set_auto_remove(true);
    of->record.mutable_status()->set_exit_code(7);
    erase(of);
  }
  erase(add("aa", "web"));
  EXPECT_EQ(table_.departed_exit_code("0"), std::nullopt);
  EXPECT_EQ(table_.departed_exit_code("1"), 7);
  EXPECT_EQ(table_.departed_exit_code("aa"), std::nullopt);
}

TEST_F(ContainerTableTest, TheLogOfARemovedContainerStaysForItsAnnouncedReader) {
  Crew crew(1);
  ContainerLogs logs(table_, crew);
  containers::ContainerSpec spec;
  spec.set_auto_remove(true);
  const ContainerPtr of = add("aa", "job", spec);
  of->awaited = true;
  erase(of);
  logs.remove_unread_log(of);
  containers::LogsRequest request;
  request.set_container("aa");
  auto view = logs.open(request);
  ASSERT_TRUE(view.ok());
  EXPECT_EQ(logs.open(request).error().code, ErrorClass::kNotFound);
  logs.remove_unread_log(of);
  EXPECT_TRUE(exists(table_.directory_of(of)));
  view->reset();
  crew.stop();
  EXPECT_FALSE(exists(table_.directory_of(of)));
}

TEST_F(ContainerTableTest, AnAnonymousVolumeGoesWithItsContainerOnlyOnRequest) {
  for (const bool disposable : {false, true}) {
    const ContainerPtr of = add("aa", "db", with_anonymous_volume());
    volumes_.set_disposable(of, disposable);
    volumes_.dispose(of);
    EXPECT_EQ(has_volume(of->spec()), !disposable);
  }
}

TEST_F(ContainerTableTest, AVolumeStaysWhileAnotherContainerNamesIt) {
  const ContainerPtr of = add("aa", "db", with_anonymous_volume());
  const ContainerPtr other = add("bb", "backup", of->spec());
  volumes_.dispose(of);
  erase(of);
  EXPECT_TRUE(has_volume(of->spec()));
  containers::RemoveVolumeRequest request;
  request.set_name(of->spec().mounts(0).source());
  EXPECT_EQ(volumes_.remove(request).error().code, ErrorClass::kConflict);
  erase(other);
  volumes_.note_unreadable("cc", volumes_.store().path_of(request.name()));
  EXPECT_EQ(volumes_.remove(request).error().code, ErrorClass::kConflict);
}

TEST_F(ContainerTableTest, ABindCreatesItsSourceOnRequestButNeverTheDockerSocket) {
  places_.docker_socket = places_.directory + "/docker.sock";
  const ContainerNetworks networks;
  const ContainerHost host(places_, "test", table_, volumes_, networks, {});
  containers::Mount mount;
  mount.set_type("bind");
  mount.set_source(places_.directory + "/source");
  EXPECT_FALSE(host.prepare_bind(mount).ok());
  mount.set_make_source(true);
  EXPECT_TRUE(host.prepare_bind(mount).ok());
  EXPECT_TRUE(exists(mount.source()));
  mount.set_source(places_.docker_socket);
  EXPECT_TRUE(host.prepare_bind(mount).ok());
  EXPECT_FALSE(exists(mount.source()));
}

}  // namespace
}  // namespace shoal::worker
