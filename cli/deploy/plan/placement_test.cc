#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr char kData[] = R"({"type": "volume", "source": "data", "target": "/data"})";
constexpr char kBind[] = R"({"type": "bind", "source": "/p/dir", "target": "/dir"})";

// Returns a service with these mounts. `more` has further members, each after a comma.
std::string mounting(const std::string& key, const std::string& mounts,
                     const std::string& more = "") {
  return joined({"\"", key, R"(": {"volumes": [)", mounts, "]", more, "}"});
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
  }

  void add_volume(int node, const char* engine = "Shoal") {
    put(facts_.surveys[node_id(node)], joined({engine, ".Volumes"}),
        json_of(R"([{"Name": "app_data"}])"));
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
  EXPECT_EQ(placed("db"), "stable");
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
  EXPECT_EQ(placed("db"), "stable data=h1 node.hostname==h1");
}

TEST_F(ComposePlacement, WarnsOfAVolumeThatStartsEmptyAndRefusesAMissingExternalOne) {
  load(mounting("db", kData));
  facts_.surveys[node_id(3)] = Value();
  EXPECT_THAT(translate(project_, facts_).warnings, ElementsAre(HasSubstr("searched for it: h3")));
  add_volume(1, "Docker");
  EXPECT_THAT(translate(project_, facts_).warnings, ElementsAre(HasSubstr("Docker has on h1")));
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
  load(mounting("a", joined({kData, ",", kBind}), R"(, "deploy": {"mode": "global"})"));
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
  EXPECT_EQ(placed("a"), "stable node.hostname==h3");
}

TEST_F(ComposePlacement, ABindAndAVolumeOnDifferentNodesAreRefused) {
  load(mounting("a", joined({kData, ",", kBind})));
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

}  // namespace
}  // namespace shoal::cli::deploy
