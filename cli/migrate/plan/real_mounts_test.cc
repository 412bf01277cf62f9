#include <gmock/gmock.h>

#include "base/types/format.h"
#include "cli/migrate/plan/test_swarm.h"

namespace shoal::cli::migrate {
namespace {

using testing::ContainsRegex;

constexpr char kNewOptions[] = R"({"type":"none","o":"bind","device":"/srv/new"})";
constexpr char kOldOptions[] = R"({"type":"none","o":"bind","device":"/srv/old"})";

class MigrationMounts : public TwoClusters {
 protected:
  void run_on(std::string_view hosts) {
    const std::string mounts = R"([{"Type": "volume", "Source": "data", "Target": "/v",
        "VolumeOptions": {"DriverConfig": {"Name": "local", "Options": )" +
                               std::string(kNewOptions) + "}}}]";
    add_service(service_document("db", "", {{kMountsPath, mounts}}), hosts);
  }
  void create_on(size_t host, const char* options) {
    put(situation_.hosts[host - 1].docker, "Volumes",
        document_of(format(R"([{{"Name": "data", "Driver": "local", "Options": {}}}])", options)));
  }
  std::string options_in_shoal() const {
    Remarks remarks;
    const Value spec = translate_service(situation_.swarm.services[0], situation_, remarks);
    return at(items_at(spec, kMountsPath).at(0), "VolumeOptions.DriverConfig.Options").json();
  }
};

TEST_F(MigrationMounts, AMountGetsTheOptionsOfTheVolumeThatItsTaskHas) {
  run_on("1");
  create_on(2, "{}");
  for (const char* options : {"{}", kOldOptions}) {
    create_on(1, options);
    EXPECT_EQ(options_in_shoal(), document_of(options).json());
    EXPECT_THAT(verdict("db"), ContainsRegex("data on h1 .* keeps its files"));
  }
  create_on(1, kNewOptions);
  EXPECT_EQ(options_in_shoal(), document_of(kNewOptions).json());
  EXPECT_EQ(verdict("db"), "moves: ");
}

TEST_F(MigrationMounts, TasksWithDifferentVolumesMoveOnlyWithoutOptions) {
  run_on("12");
  create_on(1, kNewOptions);
  create_on(2, "{}");
  EXPECT_THAT(verdict("db"), ContainsRegex("^cannot move: .*without a driver and options"));
  put(situation_.swarm.services[0].spec, kMountsPath, document_of(volume_mount("data")));
  EXPECT_EQ(verdict("db"), "moves: ");
}

TEST_F(MigrationMounts, APausedUpdateDoesNotTakeAVolumeAway) {
  run_on("1");
  situation_.swarm.services[0].paused = true;
  put(situation_.hosts[0].docker, "Containers",
      document_of(R"([{"Service": "db", "Running": true, "Volumes": ["before"]}])"));
  EXPECT_THAT(verdict("db"), ContainsRegex("^cannot move: .*runs with volume before"));
}

}  // namespace
}  // namespace shoal::cli::migrate
