// Single situations that migration_property_test.cc does not generate.
#include <gmock/gmock.h>

#include <fstream>

#include "cli/migrate/fakes/fake_fleet.h"
#include "cli/migrate/node/survey.h"
#include "model/slot_volumes.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;
using testing::Not;
using Verb = MigrateCommand::Action;

// The service db runs on h2, and has a file in the volume `data`.
class MigrationCommands : public testing::Test {
 protected:
  MigrationCommands() {
    const std::string on_h2 = Value::array({"node.id==" + docker_.node}).json();
    deploy("db", {{kMountsPath, volume_mount("data")}, {kConstraintsPath, on_h2}});
    std::ofstream(docker_.files("data") / "rows") << "1";
  }

  void deploy(const char* name, const std::map<std::string, std::string>& changes) {
    fleet_.old_cluster.create("services", at(service_document(name, "", changes), "Spec"));
    fleet_.old_cluster.let_time_pass();
  }
  // Returns a path that leads into Docker's directory through a link.
  std::string deploy_bind(const char* below_root) {
    fs::create_directories(docker_.root / below_root);
    fs::create_directory_symlink(docker_.root, fleet_.root / "link");
    std::string path = fleet_.root / "link" / below_root;
    const Value mount = Value::object({{"Type", "bind"}, {"Source", path}, {"Target", "/v"}});
    deploy("reader", {{kMountsPath, Value::array({mount}).json()}, {kReplicasPath, "0"}});
    return path;
  }
  std::string outcome(const MigrateCommand& command) {
    const Status done = fleet_.execute(command);
    return std::string(done ? "ok" : to_string(done.error().code));
  }
  void redeploy_in_swarm(const char* name, const char* path, const Value& value) {
    Value& service = *fleet_.old_cluster.find("services", name);
    Value spec = at(service, "Spec");
    put(spec, path, value);
    fleet_.old_cluster.update(service, spec);
    fleet_.old_cluster.let_time_pass();
  }
  std::string declared_nodes(const char* name) {
    return entry_at(*fleet_.new_cluster.find("services", name), "Spec.Labels", "shoal.data-nodes");
  }
  static bool runs_on(const FakeDaemon& daemon) {
    return daemon.containers.size() == 1 && !daemon.containers[0].stopping;
  }

  std::mt19937 random_{1};
  FakeFleet fleet_{random_};
  FakeDaemon& docker_ = fleet_.old_cluster.daemons[1];
  FakeDaemon& shoal_ = fleet_.new_cluster.daemons[1];
};

TEST_F(MigrationCommands, ALackOfBytesOrInodesIsFoundBeforeAServiceStops) {
  const FreeSpace plenty = fleet_.space;
  for (const Verb verb : {Verb::kRun, Verb::kRollback}) {
    for (const FreeSpace small : {FreeSpace{4096, plenty.inodes}, FreeSpace{plenty.bytes, 10}}) {
      fleet_.space = small;
      EXPECT_EQ(outcome({verb}), "resource_exhausted");
      EXPECT_THAT(fleet_.printed, HasSubstr("The volumes on h2 need"));
      EXPECT_TRUE(runs_on(verb == Verb::kRun ? docker_ : shoal_));
    }
    fleet_.space = plenty;
    ASSERT_EQ(outcome({verb}), "ok") << fleet_.printed;
  }
}

TEST_F(MigrationCommands, AVolumeIsCopiedAfterATaskThatWasStillStarting) {
  FakeCluster& swarm = fleet_.old_cluster;
  bool has_run = false;
  const auto routes = swarm.daemons[0].cluster_routes;
  swarm.daemons[0].cluster_routes = [&](const Engine::Request& request) -> Result<Value> {
    const bool is_stopped =
        has_constraint(at(*swarm.find("services", "db"), "Spec"), kStoppedConstraint);
    if (has_run || !is_stopped || !request.path.starts_with("/tasks?")) return routes(request);
    Value task = task_on(docker_.node, 1);
    put(task, "DesiredState", "remove");
    put(task, "Status.State", "starting");
    return Value::array({task});
  };
  swarm.daemons[0].let_time_pass = [&] {
    if (!std::exchange(has_run, true)) std::ofstream(docker_.files("data") / "rows") << "2";
  };
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  EXPECT_EQ(read_file(shoal_.files("data") / "rows").value(), "2");
}

TEST_F(MigrationCommands, ASecondMigrationDoesNotWaitForTheNodeOfTheFirst) {
  fleet_.new_cluster.keeps_homes = true;
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  ASSERT_EQ(outcome({Verb::kRollback}), "ok") << fleet_.printed;
  const FakeDaemon& old_h3 = fleet_.old_cluster.daemons[2];
  redeploy_in_swarm("db", kConstraintsPath, Value::array({"node.id==" + old_h3.node}));
  ASSERT_TRUE(runs_on(old_h3));
  std::ofstream(old_h3.files("data") / "rows") << "2";

  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  const FakeDaemon& new_h3 = fleet_.new_cluster.daemons[2];
  EXPECT_TRUE(runs_on(new_h3));
  EXPECT_EQ(read_file(new_h3.files("data") / "rows").value(), "2");
}

TEST_F(MigrationCommands, EachReplicaStartsOnItsPresentNodeWhateverShoalHasRecorded) {
  deploy("shards", {{kMountsPath, volume_mount("shard{{.Task.Slot}}")}, {kReplicasPath, "3"}});
  FakeCluster& cluster = fleet_.new_cluster;
  cluster.keeps_homes = true;
  for (uint64_t slot = 1; slot <= 3; ++slot) cluster.homes["shards"][slot] = shoal_.node;
  const auto places_in = [](const FakeCluster& each) {
    std::map<std::string, size_t> hosts;  // by volume
    for (size_t host = 0; host < FakeCluster::kHosts; ++host) {
      for (const FakeContainer& task : each.daemons[host].containers) hosts[task.volume] = host;
    }
    return hosts;
  };
  const auto before = places_in(fleet_.old_cluster);
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  EXPECT_EQ(places_in(cluster), before);
}

TEST_F(MigrationCommands, ASoleReplicaIsDeclaredEvenIfItsSpecShowsNoData) {
  const std::string on_h2 = Value::array({"node.id==" + docker_.node}).json();
  const Value mount = Value::object({{"Type", "bind"},
                                     {"Source", (fleet_.root / "site").string()},
                                     {"Target", "/srv"},
                                     {"ReadOnly", true}});
  const std::string read_only = Value::array({mount}).json();
  deploy("sole", {{kMountsPath, read_only}, {kConstraintsPath, on_h2}});
  deploy("pair", {{kMountsPath, read_only}, {kReplicasPath, "2"}});
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  EXPECT_EQ(declared_nodes("sole"), "1=" + shoal_.node);
  EXPECT_EQ(declared_nodes("pair"), "");
}

TEST(MigrationSurvey, AContainerThatIsBeingRemovedHasStopped) {
  struct Docker final : Engine {
    Result<std::string> send(const Request& /*request*/) override {
      return R"([{"Labels": {"com.docker.swarm.service.name": "db"}, "State": ")" + state + "\"}]";
    }
    std::string state = "removing";
  } docker;
  EXPECT_TRUE(wait_for_containers(docker, {"db"}, false, {}).ok());
  docker.state = "running";
  EXPECT_FALSE(wait_for_containers(docker, {"db"}, false, {}).ok());
}

TEST_F(MigrationCommands, OnlySmallPidAndLockFilesOfAnAnonymousVolumeGoWithoutAFlag) {
  for (const Verb verb : {Verb::kRun, Verb::kRollback}) {
    FakeDaemon& daemon = verb == Verb::kRun ? docker_ : shoal_;
    const fs::path files = daemon.files(daemon.containers.at(0).anonymous_volume.assign(64, 'a'));
    fs::create_directories(files);
    std::ofstream(files / "nginx.pid") << "1\n";
    std::ofstream(files / ".s.PGSQL.5432.lock") << std::string(256, '1');
    for (const auto& [name, size] : {std::pair{"0.log", 1U}, std::pair{"yarn.lock", 257U}}) {
      std::ofstream(files / name) << std::string(size, '1');
      ASSERT_EQ(outcome({verb}), "internal") << name;
      EXPECT_THAT(fleet_.printed, HasSubstr("`--discard-anonymous db`"));
      fs::remove(files / name);
    }
    ASSERT_EQ(outcome({verb}), "ok") << fleet_.printed;
  }
}

TEST_F(MigrationCommands, FilesThatAnEarlierTrialHasLeftInAnAnonymousVolumeAreRefused) {
  fs::create_directories(docker_.files(docker_.containers.at(0).anonymous_volume.assign(64, 'a')));
  const std::string left = manager::name_for_path("db", "/tmp/kafka-logs") + ".1";
  fs::create_directories(shoal_.files(left));
  std::ofstream(shoal_.files(left) / "0.log") << "1";
  EXPECT_EQ(outcome({.action = Verb::kRun, .discard_anonymous = {"db"}}), "internal");
  EXPECT_THAT(fleet_.printed, HasSubstr("`shoal volume rm " + left + "` on h2"));
  EXPECT_TRUE(runs_on(docker_));
  fs::remove(shoal_.files(left) / "0.log");
  EXPECT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
}

TEST_F(MigrationCommands, ABindOfAVolumesFilesIsRefusedThroughALink) {
  deploy_bind("volumes/data/_data");
  EXPECT_EQ(outcome({Verb::kRun}), "internal");
  EXPECT_THAT(fleet_.printed, HasSubstr("would go with Docker"));
}

TEST_F(MigrationCommands, FinishNamesADirectoryOfDockersThatAServiceStillBinds) {
  const std::string path = deploy_bind("appdata");
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  EXPECT_EQ(outcome({Verb::kFinish}), "ok");
  EXPECT_THAT(fleet_.printed, HasSubstr(path + " on h2"));
  EXPECT_THAT(fleet_.printed, Not(HasSubstr("remove Docker")));
}

class MigrationOfABind : public MigrationCommands,
                         public testing::WithParamInterface<const char*> {};

TEST_P(MigrationOfABind, FinishNamesADirectoryOfDockersLayoutUntilTheServiceBindsShoals) {
  const std::string path = deploy_bind(GetParam());
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  EXPECT_EQ(outcome({Verb::kFinish}), "ok");
  EXPECT_THAT(fleet_.printed, HasSubstr(path + " on h2"));
  EXPECT_THAT(fleet_.printed, Not(HasSubstr("remove Docker")));
  const std::string advised =
      text_between(text_between(fleet_.printed, " on h2", "\n"), "bind ", " ");
  if (GetParam() == std::string("containers/app")) {
    EXPECT_EQ(advised, "");
    return;
  }
  EXPECT_EQ((fs::path(advised) / "").lexically_normal(),
            (shoal_.root / GetParam() / "").lexically_normal());
  const Value mount = Value::object({{"Type", "bind"}, {"Source", advised}, {"Target", "/v"}});
  put(*fleet_.new_cluster.find("services", "reader"), std::string("Spec.") + kMountsPath,
      Value::array({mount}));
  EXPECT_EQ(outcome({Verb::kFinish}), "ok");
  EXPECT_THAT(fleet_.printed, HasSubstr("Shoal has everything"));
}
INSTANTIATE_TEST_SUITE_P(Paths, MigrationOfABind,
                         testing::Values("", "volumes", "containers", "containers/app"));

TEST_F(MigrationCommands, ARollbackNeedsTheImageBeforeItRemovesTheService) {
  ASSERT_EQ(outcome({Verb::kRun}), "ok");
  docker_.images.clear();
  const auto images = std::exchange(shoal_.images, {});
  EXPECT_EQ(outcome({Verb::kRollback}), "internal");
  EXPECT_THAT(fleet_.printed, HasSubstr("`docker pull web:1` on h2"));
  EXPECT_TRUE(runs_on(shoal_));
  shoal_.images = images;
  EXPECT_EQ(outcome({Verb::kRollback}), "ok");
  EXPECT_TRUE(runs_on(docker_));
}

TEST_F(MigrationCommands, AnImageOfShoalsWithTheSameNameIsKept) {
  shoal_.images["web:1"] = "sha256:abc";
  ASSERT_EQ(outcome({Verb::kRun}), "ok");
  EXPECT_EQ(shoal_.images["web:1"], "sha256:0");
  EXPECT_EQ(shoal_.images["web:migrated-abc"], "sha256:abc");
}

TEST_F(MigrationCommands, ASilentNodeBlocksEachCommandUntilItIsGivenUp) {
  fleet_.silent = {"h3"};
  for (const Verb verb : {Verb::kRun, Verb::kRollback, Verb::kRun, Verb::kFinish}) {
    EXPECT_EQ(outcome({verb}), "internal");
    EXPECT_THAT(fleet_.printed, HasSubstr("`--give-up h3`"));
    ASSERT_EQ(outcome({.action = verb, .give_up = {"h3"}}), "ok") << fleet_.printed;
  }
  EXPECT_THAT(fleet_.printed, Not(HasSubstr("Shoal has everything")));
}

TEST_F(MigrationCommands, ARollbackNoticesDataOnANodeThatOnlyShoalHas) {
  fleet_.old_cluster.daemons[2].node = "";
  auto& nodes = fleet_.old_cluster.objects["nodes"];
  nodes.erase(std::prev(nodes.end()));
  ASSERT_EQ(outcome({Verb::kRun}), "ok") << fleet_.printed;
  fs::create_directories(fleet_.new_cluster.daemons[2].files("data"));
  EXPECT_EQ(outcome({Verb::kRollback}), "internal");
  EXPECT_THAT(fleet_.printed, HasSubstr("h3 has a volume of these services"));
}

TEST_F(MigrationCommands, ARollbackTakesNoVolumeFromAnIdleServiceOfShoals) {
  ASSERT_EQ(outcome({Verb::kRun}), "ok");
  const Value dump =
      service_document("dump", "", {{kMountsPath, volume_mount("data")}, {kReplicasPath, "0"}});
  fleet_.new_cluster.create("services", at(dump, "Spec"));
  EXPECT_EQ(outcome({Verb::kRollback}), "internal");
  EXPECT_THAT(fleet_.printed, HasSubstr("Shoal's service dump mounts the volume data"));
}

TEST_F(MigrationCommands, AFlagThatNamesNothingIsRefused) {
  for (MigrateCommand command :
       std::vector<MigrateCommand>{{.give_up = {"h2"}},
                                   {.use_docker = {"data"}},
                                   {.use_shoal = {"data@h1"}},
                                   {.use_docker = {"data@h2"}, .use_shoal = {"data@h2"}},
                                   {.discard_anonymous = {"bd"}}}) {
    command.action = Verb::kRun;
    EXPECT_EQ(outcome(command), "invalid_argument");
  }
  EXPECT_TRUE(runs_on(docker_));
}

}  // namespace
}  // namespace shoal::cli::migrate
