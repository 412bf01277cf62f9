#include "api/docker/cluster/swarm_input.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/docker/cluster/common.h"
#include "api/view/swarm_view.h"

namespace shoal::api::docker {
namespace {

std::string flags_for(const std::string& advertise, const std::string& listen) {
  const NodeAddressFlags flags = translate_addresses(advertise, listen);
  return flags.advertise + " " + flags.listen;
}

TEST(SwarmInput, TheListenAddressIsTheDefaultOfTheAdvertisedOne) {
  EXPECT_EQ(flags_for("", "0.0.0.0:2377"), " ");
  EXPECT_EQ(flags_for("fd00::1", "0.0.0.0:2377"), "fd00::1 ");
  EXPECT_EQ(flags_for("eth0:4000", ""), "eth0:4000 ");
  EXPECT_EQ(flags_for("eth0", "0.0.0.0:5000"), "eth0:5000 ");
  EXPECT_EQ(flags_for("fd00::1", "[::]:5000"), "[fd00::1]:5000 ");
  EXPECT_EQ(flags_for("", "0.0.0.0:5000"), ":5000 ");
  EXPECT_EQ(flags_for("", "10.0.0.1"), "10.0.0.1:2377 10.0.0.1:2377");
  EXPECT_EQ(flags_for("10.0.0.1:4000", "0.0.0.0:5000"), "10.0.0.1:4000 0.0.0.0:5000");
}

TEST(SwarmInput, TheSpecOfAnInspectChangesNothing) {
  control::InspectClusterResponse cluster;
  common::ClusterSettings& settings = *cluster.mutable_settings();
  settings.set_task_history(0);
  settings.set_snapshot_interval(100);
  settings.set_kept_log_entries(50);
  settings.set_force_rotate(3);
  (*settings.mutable_labels())["a"] = "b";
  cluster.set_dispatcher_heartbeat_ms(1500);
  cluster.mutable_ca()->set_cert_expiry_seconds(7200);
  const JsonInput body =
      *JsonInput::parse(cli::cluster_info_document(cluster).find("Spec")->json());
  const SwarmSpec spec = read_swarm_spec(body);
  EXPECT_TRUE(body.status().ok());
  EXPECT_EQ(spec.settings.SerializeAsString(), settings.SerializeAsString());
  EXPECT_EQ(spec.heartbeat_ms, 1500U);
  EXPECT_EQ(spec.cert_expiry_seconds, 7200U);
}

TEST(SwarmInput, FieldsWithoutEffectInDockerAreAccepted) {
  const JsonInput body = *JsonInput::parse(
      R"({"Raft": {"ElectionTick": 3}, "CAConfig": {"ExternalCA": {"URL": "x"}}, "version": 7})");
  read_swarm_spec(body);
  EXPECT_TRUE(body.status().ok());
}

TEST(SwarmInput, SettingsThatCannotBeHonouredAreRefused) {
  for (const auto& [json, field] :
       {std::pair(R"({"Name": "mine"})", "Name"),
        std::pair(R"({"Raft": {"KeepOldSnapshots": 2}})", "KeepOldSnapshots"),
        std::pair(R"({"CAConfig": {"SigningCAKey": "x"}})", "SigningCAKey"),
        std::pair(R"({"CAConfig": {"ExternalCAs": [{"URL": "x"}]}})", "ExternalCAs"),
        std::pair(R"({"TaskDefaults": {"LogDriver": {"Name": "syslog"}}})", "LogDriver"),
        std::pair(R"({"Orchestration": {"TaskHistoryRetentionLimit": -1}})", "TaskHistory")}) {
    const JsonInput body = *JsonInput::parse(json);
    read_swarm_spec(body);
    const Status status = body.status();
    ASSERT_FALSE(status.ok()) << json;
    EXPECT_THAT(status.error().message, testing::HasSubstr(field));
  }
}

}  // namespace
}  // namespace shoal::api::docker
