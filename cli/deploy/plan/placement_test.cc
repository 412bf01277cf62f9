#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr char kData[] = R"({"type": "volume", "source": "data", "target": "/data"})";
constexpr char kBind[] = R"({"type": "bind", "source": "/p/dir", "target": "/dir",
                            "bind": {"create_host_path": true}})";
constexpr char kOther[] = R"({"type": "volume", "source": "other", "target": "/other"})";

// Returns a service with these mounts. `more` has further members, each after a comma.
std::string mounting(const std::string& key, const std::string& mounts,
                     const std::string& more = "") {
  return format(R"("{}": {{"volumes": [{}]{}}})", key, mounts, more);
}

std::string constrained(const std::string& constraint) {
  return R"(, "deploy": {"placement": {"constraints": [")" + constraint + R"("]}})";
}

class ComposePlacement : public testing::Test {
 protected:
  void load(const std::string& services) {
    project_ = project_with("{" + services + "}");
    const Facts fresh = empty_cluster(project_);
    if (facts_.nodes.empty()) facts_ = fresh;
    facts_.images = fresh.images;
    facts_.directory = "/p";
  }

  void add_volume(int node, const char* engine = "Shoal") {
    put(facts_.surveys[node_id(node)], format("{}.Volumes", engine),
        json_of(R"([{"Name": "app_data"}])"));
  }

  void add_files(int node, const std::string& storage, const char* content = "files",
                 int modified = 1) {
    put_entry(facts_.project_surveys[node_id(node)], "Storage", storage,
              Value::object({{"Content", content}, {"Modified", modified}}));
  }

  services::SlotHome& record(const std::string& key, int node, const std::string& storage,
                             const std::string& source = "") {
    services::SlotHome& home = facts_.homes.emplace_back();
    home.set_service("app_" + key);
    home.set_slot(1);
    home.set_node_id(node_id(node));
    home.set_node_hostname("h" + std::to_string(node));
    home.set_task_hostname("recorded");
    home.set_image_name("box:1");
    (*home.mutable_storage())[source.empty() ? storage : source] = storage;
    return home;
  }

  // Adds a container of the service db, with an anonymous volume at /data.
  void add_container(int node, char digit, const char* state = "exited") {
    Value container = json_of(R"({"Labels": {"com.docker.compose.service": "db",
                                             "com.docker.compose.container-number": "1"}})");
    const std::string id(64, digit);
    put(container, "Id", id);
    put(container, "State", state);
    put(container, "Mounts",
        Value::Array(1, Value::object({{"Destination", "/data"}, {"Name", id}})));
    put(facts_.project_surveys[node_id(node)], "Containers.Shoal", Value::Array(1, container));
  }

  static std::string naming(int node) {
    return R"(, "labels": {"shoal.data-nodes": "1=)" + node_id(node) + R"("})";
  }

  Value first_spec() const { return translate(project_, facts_).services.at(0).spec; }
  std::string first_source() const {
    return text_at(items_at(first_spec(), kMountsPath).at(0), "Source");
  }

  // Returns the refusals, or else words such as "stable data=h2 pin=h2".
  std::string placed(const std::string& key) const {
    const Stack stack = translate(project_, facts_);
    if (!stack.refusals.empty()) return listed(stack.refusals);
    const Value& spec = service_in(stack, key).spec;
    std::string words = entry_at(spec, "Labels", "shoal.stable") == "true" ? " stable" : "";
    const std::string declared = entry_at(spec, "Labels", "shoal.data-nodes");
    if (!declared.empty()) words += " data=" + facts_.hostname(declared.substr(2));
    for (const std::string& each : texts_at(spec, kConstraintsPath)) {
      words +=
          each.starts_with("node.id==") ? " pin=" + facts_.hostname(each.substr(9)) : " " + each;
    }
    return words.empty() ? words : words.substr(1);
  }

  Project project_;
  Facts facts_;
};

TEST_F(ComposePlacement, AVolumeMakesAStableSlotOnTheNodeThatHasIt) {
  load(mounting("db", kData));
  EXPECT_EQ(placed("db"), "stable data=h1");
  add_volume(2);
  EXPECT_EQ(placed("db"), "stable data=h2");
  facts_.nodes[1].spec.availability = manager::Availability::kDrain;
  EXPECT_THAT(placed("db"), HasSubstr("needs node h2 for volume app_data"));
}

TEST_F(ComposePlacement, SeveralCopiesNeedARecordOrAConstraint) {
  load(mounting("db", kData));
  add_volume(2);
  add_volume(3);
  EXPECT_THAT(placed("db"), HasSubstr("volume app_data exists on h2, h3; to choose"));
  load(mounting("db", kData, constrained("node.hostname==h2")));
  EXPECT_EQ(placed("db"), "stable data=h2 node.hostname==h2");
  load(mounting("db", kData));
  facts_.recorded_nodes["app_data"] = node_id(3);
  EXPECT_EQ(placed("db"), "stable data=h3");
}

TEST_F(ComposePlacement, AConstraintDoesNotLeaveTheDataBehind) {
  load(mounting("db", kData, constrained("node.hostname==h1")));
  facts_.recorded_nodes["app_data"] = node_id(2);
  EXPECT_THAT(placed("db"), HasSubstr("volume app_data is on h2, where db may not run"));
  add_volume(1);
  EXPECT_THAT(placed("db"), HasSubstr("with the label shoal.data-nodes=1=" + node_id(1)));
  load(mounting("db", kData, constrained("node.hostname==h1") + naming(1)));
  EXPECT_EQ(placed("db"), "stable data=h1 node.hostname==h1");
}

TEST_F(ComposePlacement, AnOutdatedCopyIsNeverChosenAndASilentNodeCounts) {
  load(mounting("db", kData));
  add_volume(2);
  facts_.outdated_copies["app_data"] = {node_id(2)};
  EXPECT_THAT(placed("db"), HasSubstr("volume app_data on h2 is outdated"));
  facts_.surveys[node_id(3)] = Value();
  facts_.live_copies["app_data"] = {node_id(3)};
  EXPECT_EQ(placed("db"), "stable data=h3");
  record("db", 2, "app_data");  // as in a backup from before the move
  EXPECT_EQ(placed("db"), "stable");
}

TEST_F(ComposePlacement, ALabelFromBeforeAMoveIsRefused) {
  load(mounting("db", kData, naming(2)));
  facts_.outdated_copies["app_data"] = {node_id(2)};
  record("db", 3, "app_data");
  EXPECT_THAT(placed("db"), HasSubstr("the data has moved to h3"));
}

TEST_F(ComposePlacement, WarnsOfAVolumeThatStartsEmptyAndRefusesAMissingExternalOne) {
  load(mounting("db", kData));
  facts_.surveys[node_id(3)] = Value();
  EXPECT_THAT(translate(project_, facts_).warnings, ElementsAre(HasSubstr("searched for it: h3")));
  put(project_.model, "volumes.data.external", true);
  EXPECT_THAT(placed("db"), HasSubstr("no node has the external volume data"));
}

TEST_F(ComposePlacement, AllUsersOfAVolumeRunOnOneNode) {
  load(mounting("a", kData) + "," + mounting("b", "", R"(, "volumes_from": ["a:ro"])") + "," +
       mounting("job", kData, R"(, "deploy": {"mode": "replicated-job"})") + "," +
       mounting("other", ""));
  EXPECT_EQ(placed("a"), "stable data=h1 pin=h1");
  add_volume(3);
  EXPECT_EQ(placed("a"), "stable data=h3 pin=h3");
  EXPECT_EQ(placed("b"), "stable data=h3 pin=h3");
  EXPECT_EQ(placed("job"), "pin=h3");
  EXPECT_EQ(placed("other"), "");
}

TEST_F(ComposePlacement, ReplicasShareANamedVolumeUnlessTheFilePlacesThem) {
  load(mounting("a", kData, R"(, "scale": 2)"));
  EXPECT_EQ(placed("a"), "stable data=h1 pin=h1");
  load(mounting("a", kData,
                R"(, "deploy": {"replicas": 2, "placement": {"max_replicas_per_node": 1}})"));
  EXPECT_EQ(placed("a"), "stable");
  load(mounting("a", R"({"type": "volume", "target": "/cache"})", R"(, "scale": 2)"));
  EXPECT_EQ(placed("a"), "stable");
  load(mounting("a", format("{},{}", kData, kBind), R"(, "deploy": {"mode": "global"})"));
  EXPECT_EQ(placed("a"), "");
}

TEST_F(ComposePlacement, StartFirstUpdatesKeepTheNodeWithoutAStableSlot) {
  load(mounting("a", kData, R"(, "deploy": {"update_config": {"order": "start-first"}})"));
  add_volume(2);
  EXPECT_EQ(placed("a"), "pin=h2");
}

TEST_F(ComposePlacement, ABindKeepsTheNodeOfTheFirstDeployment) {
  load(mounting("a", kBind) + R"(, "b": {"devices": ["/dev/fuse"]},
       "c": {"ports": [{"host_ip": "127.0.0.1", "target": 1, "published": "1"}]})");
  add_deployed(translate(project_, facts_), facts_);
  facts_.self = node_id(2);
  for (const char* key : {"a", "b", "c"}) EXPECT_EQ(placed(key), "pin=h1") << key;

  load(mounting("a", R"({"type": "bind", "source": "/elsewhere", "target": "/dir"})"));
  EXPECT_THAT(placed("a"), HasSubstr("h1 for its earlier deployment, h2 for /elsewhere"));
  load(mounting("a", kBind, constrained("node.hostname==h3")));
  EXPECT_THAT(placed("a"), HasSubstr("/p/dir is on h1, where a may not run"));
  add_files(3, "/p/dir");
  EXPECT_THAT(placed("a"), HasSubstr("to start from the files on h3"));
  load(mounting("a", kBind, constrained("node.hostname==h3") + naming(3)));
  EXPECT_EQ(placed("a"), "stable data=h3 node.hostname==h3");
}

TEST_F(ComposePlacement, ABindAndAVolumeOnDifferentNodesAreRefused) {
  load(mounting("a", format("{},{}", kData, kBind)));
  add_volume(2);
  EXPECT_THAT(placed("a"), HasSubstr("h1 for /p/dir, h2 for volume app_data"));
}

TEST_F(ComposePlacement, TheDockerSocketNeedsAManagerAndTheTimeZoneNothing) {
  load(
      mounting("a", R"({"type": "bind", "source": "/var/run/docker.sock", "target": "/d.sock"})") +
      "," +
      mounting("b", R"({"type": "bind", "source": "/etc/localtime", "target": "/etc/localtime"})"));
  EXPECT_EQ(placed("a"), "node.role==manager");
  EXPECT_EQ(placed("b"), "");
}

TEST_F(ComposePlacement, AnImageForOnePlatformKeepsToItsNodes) {
  load(mounting("a", kData, R"(, "scale": 2)"));
  facts_.images["a"].platforms = {"linux/arm64"};
  EXPECT_THAT(placed("a"), HasSubstr("no node has the image's platform linux/arm64"));
  facts_.nodes[2].description.architecture = "aarch64";
  EXPECT_EQ(placed("a"), "stable data=h3 pin=h3");
}

TEST_F(ComposePlacement, NewVolumesJoinTheProjectsOtherDataUnlessTheFilePlacesThem) {
  load(mounting("a", kOther) + "," + mounting("db", kData));
  facts_.self = node_id(2);
  for (const char* key : {"a", "db"}) EXPECT_EQ(placed(key), "stable data=h2");
  add_volume(3);
  EXPECT_EQ(placed("a"), "stable data=h3");
  load(mounting("a", kOther, constrained("node.role==worker")) + "," + mounting("db", kData));
  EXPECT_EQ(placed("a"), "stable node.role==worker");
}

TEST_F(ComposePlacement, NewVolumesAvoidANodeThatCannotRunThem) {
  const std::string large = R"(, "mem_reservation": "600000000")";
  load(mounting("a", kOther, large) + "," + mounting("db", kData, large));
  EXPECT_EQ(placed("a"), "stable");
  for (manager::Node& node : facts_.nodes) node.description.memory = 1'000'000'000;
  EXPECT_EQ(placed("a"), "stable data=h1");
  EXPECT_EQ(placed("db"), "stable data=h2");
  facts_.nodes[0].spec.availability = manager::Availability::kDrain;
  facts_.reserved[node_id(2)].memory = 500'000'000;
  EXPECT_EQ(placed("a"), "stable data=h3");
}

TEST_F(ComposePlacement, ASlotLeavesANodeOnWhichItsVolumeWasNeverCreated) {
  load(mounting("db", kData, constrained("node.hostname==h2")));
  record("db", 1, "app_data");
  add_files(1, "app_data", "missing");
  EXPECT_EQ(placed("db"), "stable data=h2 node.hostname==h2");
}

TEST_F(ComposePlacement, DockersVolumeIsCopiedOnlyIfShoalHasNoneAndNoRecord) {
  load(mounting("a", kData) + "," + mounting("db", kData));
  add_volume(2, "Docker");
  EXPECT_EQ(placed("db"), "stable data=h2 pin=h2");
  EXPECT_THAT(translate(project_, facts_).docker_volumes,
              ElementsAre(DockerVolume{"app_data", "app_data", node_id(2)}));
  record("db", 3, "app_data");
  EXPECT_EQ(placed("db"), "stable data=h3 pin=h3");
  EXPECT_THAT(translate(project_, facts_).docker_volumes, IsEmpty());
}

TEST_F(ComposePlacement, ACopyOnAnotherNodeIsUsedOnlyIfTheFileNamesIt) {
  load(mounting("db", kData));
  add_deployed(translate(project_, facts_), facts_);
  services::Task& task = *facts_.services["app_db"].seen.tasks.emplace_back().mutable_task();
  task.set_node_id(node_id(1));
  task.mutable_status()->set_state(static_cast<uint32_t>(manager::TaskState::kRunning));
  record("db", 1, "app_data");
  add_files(1, "app_data", "files", 20);
  load(mounting("db", kData, constrained("node.hostname==h2")));
  add_files(2, "app_data", "empty");
  EXPECT_THAT(placed("db"), HasSubstr("is on h1, where db may not run"));
  add_files(2, "app_data", "files", 19);
  EXPECT_THAT(placed("db"), HasSubstr("`shoal service move app_db h2`"));
  facts_.services["app_db"].seen.tasks.clear();
  add_files(2, "app_data", "files", 20);
  EXPECT_THAT(placed("db"), HasSubstr("is on h1, where db may not run"));
  load(mounting("db", kData, constrained("node.hostname==h2") + naming(2)));
  EXPECT_EQ(placed("db"), "stable data=h2 node.hostname==h2");
}

TEST_F(ComposePlacement, DataOnARemovedNodeNeedsAReleaseOrAChoice) {
  load(mounting("db", kData));
  services::SlotHome& home = record("db", 4, "app_data");
  add_volume(3);
  EXPECT_THAT(placed("db"), HasSubstr("was on h4, which has left the cluster"));
  home.set_released(true);
  EXPECT_EQ(placed("db"), "stable") << "a released slot starts empty";
  home.set_released(false);
  load(mounting("db", kData, naming(3)) + "," + mounting("other", kData));
  for (const char* key : {"db", "other"}) EXPECT_EQ(placed(key), "stable data=h3 pin=h3");
}

TEST_F(ComposePlacement, ABindIsFoundWhereTheSoleReplicaHadIt) {
  load(mounting("db", kBind));
  record("former", 3, "/p/dir");
  services::SlotHome& home = record("former", 2, "/p/dir");
  home.set_slot(2);
  home.set_sole(true);
  add_files(1, "/p/dir");
  EXPECT_EQ(placed("db"), "pin=h2");
}

TEST_F(ComposePlacement, ABindIsFoundAfterItsServiceWasRemovedOrRenamed) {
  load(mounting("db", kBind));
  record("former", 2, "/p/dir");
  add_files(1, "/p/dir");
  EXPECT_EQ(placed("db"), "pin=h2");
  add_files(2, "/p/dir", "missing");
  EXPECT_THAT(placed("db"), HasSubstr("/p/dir is missing on h2"));
}

TEST_F(ComposePlacement, AnotherCopyOfTheProjectsDirectoryDoesNotStartEmpty) {
  load(mounting("db", kBind));
  record("db", 2, "/home/app/dir");
  add_files(1, "/p/dir", "missing");
  EXPECT_THAT(placed("db"), HasSubstr("its files were last in /home/app/dir on h2"));
  add_files(1, "/p/dir", "empty");
  EXPECT_EQ(placed("db"), "data=h1 pin=h1");
}

TEST_F(ComposePlacement, AProjectStartsAnewAfterItsStackAndItsDirectoryWereRemoved) {
  load(mounting("db", kBind));
  record("db", 1, "/p/dir");
  add_files(1, "/p/dir", "missing");
  EXPECT_EQ(placed("db"), "pin=h1");
}

TEST_F(ComposePlacement, AConstraintDoesNotSendABindToANodeWithoutItsFiles) {
  load(mounting("db", kBind, constrained("node.role==worker")));
  for (const int node : {1, 2, 3}) add_files(node, "/p/dir", "missing");
  EXPECT_EQ(placed("db"), "stable node.role==worker");
  add_files(1, "/p/dir");
  EXPECT_THAT(placed("db"), HasSubstr("/p/dir is on h1, where db may not run"));
  add_files(3, "/p/dir", "files", 0);
  EXPECT_THAT(placed("db"), HasSubstr("/p/dir is on h1, where db may not run"));
  add_files(3, "/p/dir");
  EXPECT_EQ(placed("db"), "stable data=h3 node.role==worker");
  put(project_.model, "services.db.scale", 2);
  EXPECT_THAT(placed("db"), HasSubstr("/p/dir is missing on h2"));
}

TEST_F(ComposePlacement, AnAdoptedVolumeOutlivesItsContainerAndWinsOverALaterOne) {
  load(mounting("db", R"({"type": "volume", "target": "/data"})"));
  add_container(2, 'a');
  EXPECT_EQ(placed("db"), "stable data=h2");
  const std::string source = first_source();
  EXPECT_THAT(source, HasSubstr(std::string(64, 'a')));
  record("db", 2, std::string(64, 'a'), source);
  facts_.project_surveys.clear();
  add_container(3, 'b');
  EXPECT_EQ(first_source(), source);
  EXPECT_EQ(placed("db"), "stable data=h2");
  load(mounting("renamed", R"({"type": "volume", "target": "/data"})"));
  EXPECT_THAT(translate(project_, facts_).warnings, ElementsAre(HasSubstr("data of app_db")));
}

TEST_F(ComposePlacement, ANewServiceInheritsTheHostnameOfItsData) {
  const auto label = [this] { return entry_at(first_spec(), "Labels", "shoal.hostnames"); };
  load(mounting("db", kData));
  add_volume(2);
  add_container(2, 'a', "created");
  EXPECT_EQ(label(), "");
  add_container(2, 'a');
  EXPECT_EQ(label(), "1=aaaaaaaaaaaa");
  record("former", 2, "app_data");
  EXPECT_EQ(label(), "1=recorded");
  record("db", 2, "app_data");
  EXPECT_EQ(label(), "");
}

TEST_F(ComposePlacement, AnOlderImageIsRefusedUnlessItWasTaggedSince) {
  load(mounting("db", kData));
  facts_.image_changes["db"] = {.last_built = 2, .local_built = 3};
  EXPECT_THAT(translate(project_, facts_).warnings, IsEmpty());
  facts_.image_changes["db"].local_built = 1;
  EXPECT_THAT(placed("db"), HasSubstr("image box:1 is older"));
  facts_.image_changes["db"].tagged_since = true;
  EXPECT_EQ(placed("db"), "stable data=h1");
  EXPECT_THAT(translate(project_, facts_).warnings, ElementsAre(HasSubstr("is older")));
}

}  // namespace
}  // namespace shoal::cli::deploy
