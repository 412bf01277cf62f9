#include "api/view/swarm_view.h"

#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

TEST(ClusterSettingsDocument, ShowsDurationsAsTheFlagsTakeThemAndNoToken) {
  control::InspectClusterResponse cluster;
  const auto shown = [&cluster](const char* name) {
    return cluster_settings_document(cluster, {}).find(name)->text();
  };
  EXPECT_EQ(shown("EvictionHold"), "5m");
  cluster.mutable_settings()->set_eviction_hold(0);
  cluster.set_dispatcher_heartbeat_ms(1500);
  cluster.mutable_ca()->set_cert_grace_seconds(5400);
  cluster.set_manager_token("secret");
  EXPECT_EQ(shown("EvictionHold"), "0s");
  EXPECT_EQ(shown("DispatcherHeartbeat"), "1s500ms");
  EXPECT_EQ(shown("CertGrace"), "1h30m");
  EXPECT_EQ(cluster_settings_document(cluster, {}).json().find("secret"), std::string::npos);
}

}  // namespace
}  // namespace shoal::cli
