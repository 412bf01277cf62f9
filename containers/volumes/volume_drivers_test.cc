// Tests the volume calls and the journal of mounts against a plugin on a socket.
#include "containers/volumes/volume_drivers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "base/codec/json.h"
#include "containers/table/container.h"
#include "containers/volumes/container_volumes.h"
#include "tests/fakes/plugin_program.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class VolumeDriversTest : public testing::Test {
 protected:
  VolumeDriversTest() {
    std::filesystem::create_directories(settings_.places.sockets);
    start_plugin();
  }
  ~VolumeDriversTest() override {
    mounts_.reset();
    plugin_.reset();
    std::filesystem::remove_all(places_.directory);
  }

  void start_plugin() {
    plugin_ = std::make_unique<shoal::fakes::PluginProgram>(
        socket_, [this](const std::string& request, const std::string& body) {
          const auto fields = parse_json(body.empty() ? "{}" : body);
          return answer(request.substr(request.find('.') + 1), fields->as_object());
        });
  }
  std::string answer(const std::string& method, boost::json::object request) {
    const auto text = [&](const char* key) {
      return request.contains(key) ? std::string(request[key].as_string().c_str()) : "";
    };
    const std::string name = text("Name");
    const std::lock_guard lock(mutex_);
    if (method == "Mount" || method == "Unmount") calls_.push_back(method + " " + text("ID"));
    if (method == "Create" || method == "Remove") calls_.push_back(method + " " + name);
    called_.notify_all();
    if (scripted_.contains(method)) return scripted_[method];
    if (method == "Create") stored_.insert(name);
    if (method == "Remove") stored_.erase(name);
    if (method == "Get" && !stored_.contains(name)) return refusal_;
    std::string list;
    for (const std::string& each : stored_) list += R"(,{"Name": ")" + each + "\"}";
    return shoal::fakes::http_success(
        R"({"Implements": ["VolumeDriver"], "Capabilities": {"Scope": "global"},
            "Mountpoint": "/mnt/store", "Volume": {"Status": {"disks": 2}},
            "Volumes": [{"Name": "not/valid"})" +
        list + "]}");
  }
  // An empty response restores the normal one.
  void script(const std::string& method, const std::string& response) {
    const std::lock_guard lock(mutex_);
    scripted_[method] = response;
    if (response.empty()) scripted_.erase(method);
  }
  void store(const std::string& name) {
    const std::lock_guard lock(mutex_);
    stored_.insert(name);
  }
  // Returns the calls that change something, after waiting for `count` of them.
  std::vector<std::string> take_calls(size_t count = 0) {
    std::unique_lock lock(mutex_);
    called_.wait_for(lock, std::chrono::minutes(1), [&] { return calls_.size() >= count; });
    return std::exchange(calls_, {});
  }

  Result<containers::CreateVolumeResponse> create(const std::string& name,
                                                  const std::string& driver) {
    containers::CreateVolumeRequest request;
    request.set_name(name);
    request.set_driver(driver);
    (*request.mutable_labels())["team"] = "shop";
    return volumes_.create(request);
  }
  Result<containers::ListVolumesResponse> list(const std::string& name, bool with_plugins = true) {
    containers::ListVolumesRequest request;
    request.set_name(name);
    request.set_with_plugins(with_plugins);
    return volumes_.list(request);
  }
  std::vector<std::string> names(bool with_plugins = true) {
    std::vector<std::string> out;
    const auto listed = list("", with_plugins);
    for (const auto& each : listed->volumes()) out.push_back(each.plugin() + ":" + each.name());
    return out;
  }
  Result<containers::RemoveVolumeResponse> remove(const std::string& name, bool force = false,
                                                  bool with_plugins = true) {
    containers::RemoveVolumeRequest request;
    request.set_name(name);
    request.set_force(force);
    request.set_with_plugins(with_plugins);
    return volumes_.remove(request);
  }
  // Creates the volume of a container, which is anonymous if `name` is empty.
  ContainerPtr container_with(const std::string& name) {
    auto of = std::make_shared<Container>();
    of->record.set_id("c1");
    containers::ContainerSpec& spec = *of->record.mutable_spec();
    (*spec.mutable_client_settings())["VolumeDriver"] = "store";
    containers::Mount& mount = *spec.add_mounts();
    mount.set_type("volume");
    mount.set_source(name);
    mount.set_short_form(true);
    mount.set_no_copy(true);
    EXPECT_TRUE(volumes_.name_volumes({}, spec).ok());
    EXPECT_TRUE(volumes_.make_volumes(spec, {}).ok());
    EXPECT_THAT(take_calls(), ElementsAre("Create " + mount.source()));
    return of;
  }

  // Each container has one mount, whose ID is the container's.
  Result<std::string> mount_for(const std::string& container) {
    containers::Mount mount;
    mount.set_source("data");
    mount.set_volume_plugin("store");
    mount.set_mount_id(container);
    return mounts_->mount(container, mount);
  }
  void restart_journal() {
    mounts_.reset();
    mounts_ = std::make_unique<PluginMounts>(journal_, plugins_);
  }

  const std::string refusal_ = shoal::fakes::http_success(R"({"Err": "no can do"})");
  const RuntimePlaces places_{.directory = "/tmp/shoal-drivers-" + std::to_string(getpid())};
  const VolumePluginSettings settings_{.places = {places_.directory + "/run", {}},
                                       .query_timeout = std::chrono::minutes(1),
                                       .retry_interval = std::chrono::milliseconds(5),
                                       .restart_time = {}};
  const std::string socket_ = settings_.places.sockets + "/store.sock";
  const std::string journal_ = places_.directory + "/journal";
  std::stop_source stopping_;
  ContainerTable table_{places_.directory, {.ready = [] { return ok_status(); }}, {}};
  ContainerVolumes volumes_{places_, table_, stopping_.get_token(), &settings_};
  VolumePlugins plugins_{settings_, {}};
  std::unique_ptr<PluginMounts> mounts_ = std::make_unique<PluginMounts>(journal_, plugins_);

  std::mutex mutex_;  // guards the plugin's state below
  std::condition_variable called_;
  std::set<std::string> stored_;
  std::map<std::string, std::string> scripted_;
  std::vector<std::string> calls_;
  std::unique_ptr<shoal::fakes::PluginProgram> plugin_;
};

TEST_F(VolumeDriversTest, AVolumeIsCreatedOnceAndKeepsItsDriver) {
  ASSERT_TRUE(create("data", "store").ok());
  EXPECT_EQ(create("data", "")->volume().plugin(), "store");
  EXPECT_EQ(create("data", "local").error().code, ErrorClass::kConflict);
  ASSERT_TRUE(create("mine", "").ok());
  EXPECT_EQ(create("mine", "store").error().code, ErrorClass::kConflict);
  const containers::Volume volume = list("data")->volumes(0);
  EXPECT_TRUE(volume.global());
  EXPECT_EQ(volume.path(), "/mnt/store");
  EXPECT_EQ(volume.plugin_status(), R"({"disks":2})");
  EXPECT_EQ(volume.labels().at("team"), "shop");
  EXPECT_THAT(names(), ElementsAre("store:data", ":mine"));
  EXPECT_TRUE(remove("data").ok());
  EXPECT_THAT(take_calls(), ElementsAre("Create data", "Remove data"));
  EXPECT_THAT(names(), ElementsAre(":mine"));
}

TEST_F(VolumeDriversTest, AVolumeOfAnotherHostIsFoundByItsName) {
  store("shared");
  EXPECT_THAT(names(), ElementsAre("store:shared"));
  EXPECT_EQ(list("shared")->volumes(0).plugin(), "store");
  EXPECT_EQ(create("shared", "")->volume().plugin(), "store");
  EXPECT_THAT(take_calls(), IsEmpty());
}

TEST_F(VolumeDriversTest, APluginsErrorDoesNotMakeItsVolumeMissing) {
  store("shared");
  script("Get", refusal_);
  for (const std::string& listing : {std::string(), refusal_}) {
    script("List", listing);
    for (const char* driver : {"", "store"}) {
      const auto created = create("shared", driver);
      ASSERT_FALSE(created.ok());
      EXPECT_THAT(created.error().message, HasSubstr("no can do"));
    }
    EXPECT_EQ(list("shared").error().code, ErrorClass::kUnavailable);
  }
  EXPECT_THAT(take_calls(), IsEmpty());
  // A request that names the local driver does not need the plugin.
  ASSERT_TRUE(create("mine", "local").ok());
  EXPECT_TRUE(create("mine", "").ok());
}

TEST_F(VolumeDriversTest, AFailedCreateLeavesNothing) {
  script("Create", refusal_);
  EXPECT_THAT(create("data", "store").error().message, HasSubstr("no can do"));
  EXPECT_THAT(create("data", "absent").error().message, HasSubstr("managed plugins"));
  EXPECT_EQ(create("data", "local")->volume().plugin(), "");
}

TEST_F(VolumeDriversTest, TheRequestsOfAPruneNeverReachAPlugin) {
  ASSERT_TRUE(create("data", "store").ok());
  store("shared");
  EXPECT_THAT(names(false), IsEmpty());
  EXPECT_EQ(remove("data", true, false).error().code, ErrorClass::kNotFound);
  EXPECT_EQ(remove("shared", true, false).error().code, ErrorClass::kNotFound);
  EXPECT_THAT(take_calls(), ElementsAre("Create data"));
}

TEST_F(VolumeDriversTest, OnlyAUsersRemovalTakesAnAnonymousVolume) {
  const ContainerPtr kept = container_with("");
  volumes_.dispose(kept);
  const ContainerPtr task = container_with("");
  (*task->record.mutable_spec()->mutable_labels())["com.docker.swarm.task.id"] = "t";
  volumes_.set_disposable(task, true);
  volumes_.dispose(task);
  volumes_.recover();
  EXPECT_THAT(take_calls(), IsEmpty());
  EXPECT_EQ(names().size(), 2U);
  const ContainerPtr removed = container_with("");
  volumes_.set_disposable(removed, true);
  volumes_.dispose(removed);
  EXPECT_THAT(take_calls(), ElementsAre("Remove " + removed->spec().mounts(0).source()));
}

TEST_F(VolumeDriversTest, AVolumeInUseIsNotRemoved) {
  const ContainerPtr of = container_with("data");
  {
    const std::lock_guard lock(table_.mutex());
    table_.add(of);
  }
  EXPECT_THAT(remove("data", true).error().message, HasSubstr("in use"));
  EXPECT_THAT(take_calls(), IsEmpty());
}

TEST_F(VolumeDriversTest, TheClusterMayRefuseTheRemovalOfAGlobalVolume) {
  store("shared");
  containers::RemoveVolumeRequest request;
  request.set_name("shared");
  request.set_with_plugins(true);
  request.set_force(true);
  const auto refuse = [] { return Status(conflict("in use")); };
  EXPECT_EQ(volumes_.remove(request, refuse).error().code, ErrorClass::kConflict);
  EXPECT_THAT(take_calls(), IsEmpty());
  script("Capabilities", shoal::fakes::http_success(R"({"Capabilities": {"Scope": "local"}})"));
  EXPECT_TRUE(volumes_.remove(request, refuse).ok());
}

TEST_F(VolumeDriversTest, AContainerDoesNotReplaceALostVolume) {
  containers::ContainerSpec spec = container_with("data")->spec();
  const auto lose = [this] { ASSERT_TRUE(plugins_.remove("store", "data").ok()); };
  lose();
  EXPECT_THAT(volumes_.make_volumes(spec, {}).error().message, HasSubstr("no longer has volume"));
  EXPECT_THAT(take_calls(), ElementsAre("Remove data"));
  ASSERT_TRUE(create("data", "").ok());
  EXPECT_TRUE(volumes_.make_volumes(spec, {}).ok());
  lose();
  (*spec.mutable_mounts(0)->mutable_volume_labels())["shoal.recreate"] = "true";
  EXPECT_TRUE(volumes_.make_volumes(spec, {}).ok());
  EXPECT_THAT(take_calls(), ElementsAre("Create data", "Remove data", "Create data"));
}

TEST_F(VolumeDriversTest, ADeadPluginKeepsItsNames) {
  ASSERT_TRUE(create("data", "store").ok());
  plugin_.reset();
  EXPECT_THAT(names(), ElementsAre("store:data"));
  EXPECT_THAT(list("")->warnings(), ElementsAre(HasSubstr("\"store\": not reachable")));
  EXPECT_EQ(create("data", "").error().code, ErrorClass::kUnavailable);
  EXPECT_EQ(remove("data", true).error().code, ErrorClass::kUnavailable);
  std::filesystem::remove(socket_);
  EXPECT_EQ(list("data").error().code, ErrorClass::kUnavailable);
  EXPECT_EQ(remove("data").error().code, ErrorClass::kUnavailable);
  EXPECT_TRUE(remove("data", true).ok());
  EXPECT_THAT(names(), IsEmpty());
  start_plugin();
  EXPECT_THAT(names(), ElementsAre("store:data"));
}

TEST_F(VolumeDriversTest, ANewVolumeReadsNoOtherRecordBesideShoalsNetworkPlugin) {
  const shoal::fakes::PluginProgram own(
      settings_.places.sockets + "/shoal.sock", [](const std::string&, const std::string&) {
        return shoal::fakes::http_success(R"({"Implements": ["NetworkDriver"]})");
      });
  // Reading this volume creates its missing record, which makes a read visible.
  const std::string old = places_.directory + "/volumes/old";
  std::filesystem::create_directories(old + "/_data");
  const auto entries = [&old] {
    return std::distance(std::filesystem::directory_iterator(old), {});
  };
  ASSERT_TRUE(create("new", "").ok());
  EXPECT_EQ(entries(), 1);
  EXPECT_THAT(names(), ElementsAre(":new", ":old"));
  EXPECT_GT(entries(), 1);
}

TEST_F(VolumeDriversTest, AHungPluginDelaysNeitherOtherVolumesNorTheDaemonsStop) {
  script("Create", shoal::fakes::PluginProgram::kHang);
  auto slow = std::async(std::launch::async, [this] { return create("slow", "store"); });
  EXPECT_THAT(take_calls(1), ElementsAre("Create slow"));
  EXPECT_TRUE(create("mine", "").ok());
  EXPECT_THAT(names(), ElementsAre(":mine"));
  EXPECT_TRUE(remove("mine").ok());
  EXPECT_EQ(slow.wait_for(Duration::zero()), std::future_status::timeout);
  stopping_.request_stop();
  EXPECT_THAT(slow.get().error().message, HasSubstr("shoald is stopping"));
}

TEST_F(VolumeDriversTest, ARestartUnmountsOnlyForContainersThatHaveEnded) {
  EXPECT_EQ(*mount_for("runs"), "/mnt/store");
  ASSERT_TRUE(mount_for("ended").ok());
  take_calls();
  restart_journal();
  mounts_->recover({"runs"});
  EXPECT_THAT(take_calls(1), ElementsAre("Unmount ended"));
  mounts_->release("runs");
  mounts_->release("runs");
  EXPECT_THAT(take_calls(), ElementsAre("Unmount runs"));
  EXPECT_TRUE(std::filesystem::is_empty(journal_));
}

TEST_F(VolumeDriversTest, OnlyAMountThatMayHaveHappenedIsUnmounted) {
  plugin_.reset();
  EXPECT_FALSE(mount_for("unsent").ok());
  start_plugin();
  script("Mount", refusal_);
  EXPECT_THAT(mount_for("refused").error().message, HasSubstr("no can do"));
  script("Mount", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{");
  EXPECT_FALSE(mount_for("lost").ok());
  script("Mount", shoal::fakes::http_success("{}"));
  EXPECT_THAT(mount_for("malformed").error().message, HasSubstr("not an absolute path"));
  restart_journal();
  mounts_->recover({});
  EXPECT_THAT(take_calls(5), ElementsAre("Mount refused", "Mount lost", "Unmount lost",
                                         "Mount malformed", "Unmount malformed"));
}

TEST_F(VolumeDriversTest, AnUnmountIsRepeatedUntilThePluginAnswers) {
  mounts_->recover({});
  ASSERT_TRUE(mount_for("first").ok());
  plugin_.reset();
  mounts_->release("first");
  script("Unmount", refusal_);
  start_plugin();
  EXPECT_THAT(take_calls(2), ElementsAre("Mount first", "Unmount first"));
  EXPECT_TRUE(mounts_->flush("data").ok());
  EXPECT_THAT(take_calls(), IsEmpty());
}

TEST_F(VolumeDriversTest, ARefusedHandshakeAnswersNoCall) {
  ASSERT_TRUE(mount_for("first").ok());
  plugin_.reset();
  mounts_->release("first");
  script("Activate", refusal_);
  start_plugin();
  EXPECT_FALSE(mounts_->flush("data").ok());
  EXPECT_THAT(list("")->warnings(), IsEmpty()) << "Shoal's own network plugin answers like this";
  script("Activate", "");
  EXPECT_TRUE(mounts_->flush("data").ok());
  EXPECT_THAT(take_calls(), ElementsAre("Mount first", "Unmount first"));
}

TEST_F(VolumeDriversTest, OldMountsAreUnmountedBeforeANewOne) {
  ASSERT_TRUE(mount_for("restarts").ok());
  take_calls();
  std::ofstream(journal_ + "/earlier") << "earlier store data another-boot\n";
  restart_journal();
  ASSERT_TRUE(mount_for("restarts").ok());
  EXPECT_THAT(take_calls(), ElementsAre("Unmount earlier", "Unmount restarts", "Mount restarts"));
}

}  // namespace
}  // namespace shoal::worker
