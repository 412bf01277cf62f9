#include <gmock/gmock.h>

#include "cli/migrate/plan/finish_plan.h"
#include "cli/migrate/plan/return_plan.h"
#include "cli/migrate/plan/test_swarm.h"

namespace shoal::cli::migrate {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

auto has_result(const std::string& result, const std::string& words) {
  return AllOf(StartsWith(result + ":"), HasSubstr(words));
}

class MigrationReview : public TwoClusters {};

TEST_F(MigrationReview, AnOrdinaryStackMovesWithAndWithoutAShoalCluster) {
  add_network("back");
  add_service(service_document(
      "db", "shop", {{kMountsPath, volume_mount("data")}, {kNetworksPath, on_network("back")}}));
  add_volume(situation_.hosts[0].docker, "data");
  for (int pass = 0; pass < 2; ++pass) {
    for (const char* name : {"db", "back", "data on h1", "h2"}) EXPECT_EQ(verdict(name), "moves: ");
    situation_.shoal.reset();
  }
  situation_.hosts.clear();
  EXPECT_EQ(verdict("data on h1"), "not seen: ");
}

TEST_F(MigrationReview, WhatTheManagersWouldRefuseIsRefusedBeforehand) {
  add_service(service_document("logs", "", {{"TaskTemplate.LogDriver", R"({"Name":"a/loki:1"})"}}));
  add_service(service_document("ids", "", {{kMountsPath, volume_mount("{{.Task.ID}}")}}));
  add_service(service_document("inside", "", {{kMountsPath, R"([{"Type":"bind","Target":"/d",
      "Source":"/var/lib/docker/volumes/d/_data"}])"}}));
  add_network("weave", R"({"Driver":"weaveworks/net-plugin:2"})");
  EXPECT_THAT(verdict("logs"), has_result("cannot move", "log driver plugins"));
  add_service(service_document("cloud", "", {{"TaskTemplate.LogDriver", R"({"Name":"splunk"})"}}));
  EXPECT_THAT(verdict("cloud"), has_result("cannot move", "splunk is not supported"));
  EXPECT_THAT(verdict("ids"), has_result("cannot move", "contains an ID"));
  EXPECT_THAT(verdict("inside"), has_result("cannot move", "would go with Docker"));
  EXPECT_THAT(verdict("weave"), has_result("stays", "driver"));
  add_service(service_document("woven", "", {{kNetworksPath, on_network("weave")}}));
  EXPECT_THAT(verdict("weave"), has_result("cannot move", "driver"));
}

TEST_F(MigrationReview, AMisspelledOptionIsReportedAndLeftOut) {
  add_network("back", R"({"Options": {"encrypt": "true", "color": "red"}})");
  Remarks remarks;
  const Value request = translate_network(situation_.swarm.networks[0], situation_, remarks);
  EXPECT_EQ(at(request, "Options").json(), R"({"color":"red","encrypted":"false"})");
  EXPECT_THAT(verdict("back"), has_result("differs", "not encrypted"));
}

TEST_F(MigrationReview, NetworksKeepTheirEncryptionAndTheClearOnesAreListed) {
  add_network("clear");
  add_network("sealed", R"({"Options": {"encrypted": ""}})");
  add_network("ingress", R"({"Ingress": true})");
  const auto option = [this](size_t index) {
    Remarks remarks;
    return at(translate_network(situation_.swarm.networks[index], situation_, remarks), "Options")
        .json();
  };
  EXPECT_EQ(option(0), R"({"encrypted":"false"})");
  EXPECT_EQ(option(1), R"({"encrypted":""})");
  EXPECT_EQ(option(2), R"({"encrypted":"false"})");
  EXPECT_EQ(listed(review_move(situation_, scope({})).unencrypted), "clear, ingress");
  EXPECT_EQ(verdict("clear"), "moves: ");

  shoal_->networks.push_back(document_of(
      R"({"Name": "mesh", "Driver": "overlay", "Ingress": true, "Options": {"encrypted": ""}})"));
  shoal_->networks.push_back(document_of(R"({"Name": "sealed", "Driver": "overlay",
      "Scope": "swarm", "Options": {"encrypted": "false"}})"));
  EXPECT_EQ(listed(review_move(situation_, scope({})).unencrypted), "clear");
  EXPECT_THAT(verdict("sealed"),
              testing::HasSubstr("Run `shoal network update --opt encrypted sealed`"));
}

TEST_F(MigrationReview, WhatShoalWouldMisreadIsTranslated) {
  add_network("back", R"({"IPAM": {"Config": [{"Subnet": "10.0.1.0/24"}]}, "Options":
      {"encrypted": "false", "com.docker.network.driver.overlay.vxlanid_list": "4097"}})");
  Remarks remarks;
  const Value& network = situation_.swarm.networks[0];
  Value request = translate_network(network, situation_, remarks);
  EXPECT_EQ(at(request, "Options").json(), R"({"encrypted":""})");
  EXPECT_EQ(at(request, "IPAM.Config").json(), R"([{"Subnet":"10.0.1.0/24"}])");
  shoal_->networks.push_back(document_of(
      R"({"Name": "old", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": "10.0.0.0/20"}]}})"));
  request = translate_network(network, situation_, remarks);
  EXPECT_TRUE(at(request, "IPAM").is_null());
  EXPECT_THAT(verdict("back"), has_result("differs", "overlaps Shoal's network old"));

  shoal_->secrets.push_back(document_of(R"({"ID": "new", "Spec": {"Name": "key"}})"));
  const Service& service = add_service(
      service_document("proxy", "",
                       {{kConstraintsPath, R"(["node.id == )" + id_of("s2") + R"("])"},
                        {"Networks", on_network("back")},
                        {kSecretKind.uses, R"([{"SecretID": "old", "SecretName": "key"}])"},
                        {kMountsPath, R"([{"Type": "bind", "Source": "/var/run/docker.sock"}])"}}));
  const Value spec = translate_service(service, situation_, remarks);
  EXPECT_EQ(listed(texts_at(spec, kConstraintsPath)), "node.id==" + id_of("n2"));
  EXPECT_EQ(at(spec, kNetworksPath).json(), R"([{"Target":"back"}])");
  EXPECT_EQ(text_at(items_at(spec, kSecretKind.uses).at(0), "SecretID"), "new");
  EXPECT_EQ(text_at(items_at(spec, kMountsPath).at(0), "Source"), "/run/shoal/docker.sock");

  Value& node = situation_.swarm.nodes[0];
  put(node, "Description.Engine.Labels.disk", "ssd");
  put(node, "Spec.Availability", "drain");
  const Value own = translate_node(node, shoal_->nodes[0], situation_, remarks);
  EXPECT_EQ(text_at(own, "Labels.disk"), "ssd");
  EXPECT_EQ(text_at(own, "Availability"), "drain");
}

TEST(MigrationCopies, ACopyIsKnownByItsOriginOrAfterADeploymentByItsStack) {
  const Value in_shop = Value::object({{kStackLabel, "shop"}});
  EXPECT_TRUE(is_copy_of("id", {}, Value::object({{kOriginLabel, "id"}})));
  EXPECT_TRUE(is_copy_of("id", in_shop, in_shop));
  EXPECT_FALSE(is_copy_of("id", {}, {}));
  EXPECT_FALSE(is_copy_of("id", in_shop, Value::object({{kStackLabel, "blog"}})));
  EXPECT_FALSE(
      is_copy_of("id", in_shop, Value::object({{kStackLabel, "shop"}, {kOriginLabel, "old"}})));
}

TEST(MigrationImages, AnUnpinnedImageGetsATagOfItsOwn) {
  const std::string digest = "sha256:0123456789abcdef";
  EXPECT_EQ(unpinned_image("r:5000/a/b:1@" + digest).name, "r:5000/a/b:migrated-0123456789ab");
  EXPECT_EQ(unpinned_image("r:5000/a/b:1@" + digest).tagged, "r:5000/a/b:1");
  EXPECT_EQ(unpinned_image("r:5000/b@" + digest).name, "r:5000/b:migrated-0123456789ab");
  EXPECT_EQ(unpinned_image("r:5000/b@" + digest).tagged, "");
  EXPECT_EQ(unpinned_image(digest).name, "localhost/image:migrated-0123456789ab");
}

TEST_F(MigrationReview, StacksThatShareSomethingMoveTogetherOrAreNamed) {
  add_network("proxy");
  add_network("host", R"({"Driver": "host"})");
  add_service(service_document("a_web", "a", {{kNetworksPath, on_network("proxy")}}));
  add_service(service_document("b_web", "b", {{kNetworksPath, on_network("proxy")}}));
  add_service(service_document("b_db", "b", {{kMountsPath, volume_mount("data")}}));
  add_service(service_document("dump", "", {{kMountsPath, volume_mount("data")}}));
  add_service(service_document("x", "", {{kNetworksPath, on_network("host")}}));
  add_service(service_document("y", "", {{kNetworksPath, on_network("host")}}));
  std::vector<std::string> groups;
  for (const Group& group : scope().groups) groups.push_back(listed(units_of(group)));
  EXPECT_THAT(groups, testing::UnorderedElementsAre("a, b, dump", "x", "y"));

  EXPECT_THAT(verdict("proxy", {"a"}), has_result("differs", "stays in Docker: b."));
  EXPECT_THAT(verdict("b_db", {"b"}), has_result("cannot move", "volume data with dump"));
  EXPECT_EQ(verdict("b_db", {"b", "dump"}), "moves: ");
  EXPECT_EQ(select_scope(situation_, {"b_db"}).error().code, ErrorClass::kInvalidArgument);
  EXPECT_EQ(select_scope(situation_, {""}).error().code, ErrorClass::kNotFound);
}

TEST_F(MigrationReview, NothingOfShoalsIsTakenForACopy) {
  Service& db = add_service(service_document("db", "", {{kMountsPath, volume_mount("data")}}));
  Host& host = situation_.hosts[0];
  add_volume(host.docker, "data");
  add_volume(host.shoal, "data");
  shoal_->services.push_back(db);
  put(host.facts, "Volumes.data",
      document_of(R"({"Newest": "Shoal", "Docker": {"InUse": true}, "Shoal": {}})"));
  EXPECT_THAT(verdict("db"), has_result("cannot move", "another service of this name"));
  EXPECT_THAT(verdict("data on h1"), has_result("cannot move", "already has a volume"));
  EXPECT_FALSE(plan_return(situation_, scope(), scope().services).needed);

  put(host.volume_states, "data", "moved");
  put(host.facts, "Volumes.data.State", "moved");
  EXPECT_THAT(verdict("data on h1"), has_result("cannot move", "both may have new data"));
  EXPECT_TRUE(plan_return(situation_, scope(), scope().services).to_remove.empty());

  db.phase = Phase::kStopped;
  db.target = "shoal";
  put(host.facts, "Volumes.data.Docker.InUse", false);
  EXPECT_EQ(verdict("db"), "moves: ");
  EXPECT_EQ(verdict("data on h1"), "moved: ");
  db.target = "other";
  EXPECT_THAT(verdict("db"), has_result("cannot move", "another Shoal cluster"));
}

TEST_F(MigrationReview, ASecretThatWasReplacedOrCannotBeReadIsRefused) {
  Value secret = document_of(R"({"Spec": {"Name": "key", "Templating": {"Name": "golang"}}})");
  put(secret, "ID", id_of("key"));
  situation_.swarm.secrets.push_back(secret);
  EXPECT_THAT(verdict("key"), has_result("stays", "does not return"));
  add_service(service_document(
      "db", "", {{kSecretKind.uses, R"([{"SecretID": ")" + id_of("key") + R"("}])"}}));
  EXPECT_THAT(verdict("key"), has_result("cannot move", "does not return"));
  shoal_->secrets.push_back(secret);
  EXPECT_THAT(verdict("key"), has_result("differs", "used instead"));
  put_entry(shoal_->secrets[0], "Spec.Labels", kOriginLabel, id_of("earlier"));
  EXPECT_THAT(verdict("key"), has_result("cannot move", "earlier one"));
}

TEST_F(MigrationReview, DataInAnAnonymousVolumeIsRefusedEvenBelowVarCache) {
  add_service(service_document("web", ""));
  add_service(service_document("db", ""));
  put(situation_.hosts[0].facts, "Anonymous.Docker", document_of(R"([
      {"Service": "web", "Target": "/var/cache/bind"}, {"Service": "db", "Target": "/runs"}])"));
  EXPECT_THAT(verdict("web"), has_result("cannot move", "`--discard-anonymous web`"));
  EXPECT_THAT(verdict("db"), has_result("cannot move", "`--discard-anonymous db`"));
}

TEST_F(MigrationReview, ASilentNodeMayHaveTheAnonymousVolumeOfAJob) {
  Service& job = add_service(service_document("dump", ""));
  situation_.hosts.pop_back();
  const Scope named = select_scope(situation_, {"dump"}).value();
  EXPECT_THAT(plan_finish(situation_, named).refusals, testing::IsEmpty());
  job.finished = true;
  EXPECT_THAT(plan_finish(situation_, named).refusals, testing::Contains(HasSubstr("--give-up")));
}

TEST_F(MigrationReview, AServiceNeedsItsNodesAndPorts) {
  const std::string port = R"([{"Protocol":"tcp","TargetPort":80,"PublishedPort":8080}])";
  const Service web = add_service(service_document("web", "", {{"EndpointSpec.Ports", port}}), "3");
  shoal_->services.emplace_back(web).name = "other";
  EXPECT_THAT(verdict("web"), has_result("cannot move", "other already publishes 8080/tcp"));
  shoal_->services.clear();
  put(shoal_->nodes[2], "Spec.Availability", "drain");
  EXPECT_THAT(verdict("web"), has_result("cannot move", "h3, which takes no new tasks"));
  situation_.hosts.pop_back();
  EXPECT_THAT(verdict("web"), has_result("cannot move", "h3, which has not joined"));
}

TEST_F(MigrationReview, ARollbackNamesTheSettingsThatSwarmLacks) {
  Value document = service_document("web", "", {});
  add_stopped_service(document, "1", Phase::kMoved);
  put(document, "Spec.TaskTemplate.ContainerSpec.Privileged", true);
  shoal_->services.push_back(read_service(document, {task_on(id_of("n1"), 1)}).value());
  EXPECT_EQ(listed(plan_return(situation_, scope(), scope().services).remarks.differences),
            "web starts in Swarm without these settings, which only Shoal has: Privileged.");
}

TEST_F(MigrationReview, ARollbackFollowsAMovedBindWithoutATask) {
  const Value document = service_document(
      "db", "", {{kMountsPath, R"([{"Type": "bind", "Source": "/srv/db/", "Target": "/data"}])"}});
  add_stopped_service(document, "1", Phase::kMoved);
  shoal_->services.push_back(read_service(document, {}).value());
  const auto plan = [this] { return plan_return(situation_, scope(), scope().services); };
  EXPECT_EQ(listed(plan().to_start.at(0).nodes), id_of("s1"));
  situation_.moved_paths[{"/srv/db", id_of("n1")}] = id_of("n2");
  situation_.moved_paths[{"/srv/db", id_of("n2")}] = id_of("n3");
  EXPECT_EQ(listed(plan().to_start.at(0).nodes), id_of("s3"));
  situation_.hosts.pop_back();
  EXPECT_THAT(listed(plan().remarks.refusals), ::testing::HasSubstr("pass `--give-up h3`"));
}

TEST_F(MigrationReview, ARollbackFollowsTheDataToWhereTheTaskLastRan) {
  const Value document = service_document("db", "", {{kMountsPath, volume_mount("data")}});
  add_stopped_service(document, "1", Phase::kMoved);
  shoal_->services.push_back(read_service(document, {task_on(id_of("n3"), 1)}).value());
  const auto plan = [this] { return plan_return(situation_, scope(), scope().services); };
  EXPECT_EQ(listed(plan().to_start.at(0).nodes), id_of("s3"));
  EXPECT_EQ(plan().to_remove.size(), 1);
  EXPECT_EQ(listed(plan().remarks.refusals), "");

  Host& host = situation_.hosts[2];
  add_volume(host.shoal, "data");
  put(host.volume_states, "data", "moved");
  put(host.shoal, "Containers", document_of(R"([
      {"Name": "db.1", "Service": "db", "Running": true, "Volumes": ["data"]},
      {"Name": "dump", "Service": "", "Running": true, "Volumes": ["data"]}])"));
  EXPECT_EQ(listed(plan().remarks.refusals),
            "Shoal's container dump on h3 uses the volume data. Stop it first.");
  situation_.hosts.pop_back();
  EXPECT_THAT(listed(plan().remarks.refusals), HasSubstr("db runs on h3"));
}

}  // namespace
}  // namespace shoal::cli::migrate
