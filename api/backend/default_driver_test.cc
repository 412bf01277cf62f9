#include "api/backend/default_driver.h"

#include <gtest/gtest.h>

namespace shoal::api {
namespace {

// Returns the driver, followed by "+attachable" and "+notice" where they apply.
std::string chosen_for(ClusterRole role, control::CreateNetworkRequest request = {}) {
  const std::string notice = choose_default_driver(role, request);
  return request.spec().driver() + (request.spec().attachable() ? "+attachable" : "") +
         (notice.empty() ? "" : "+notice");
}

TEST(DefaultDriver, DependsOnTheRole) {
  EXPECT_EQ(chosen_for(ClusterRole::kManager), "overlay+attachable+notice");
  EXPECT_EQ(chosen_for(ClusterRole::kWorker), "bridge+notice");
  EXPECT_EQ(chosen_for(ClusterRole::kNone), "bridge+notice");
}

TEST(DefaultDriver, RespectsTheOtherSettings) {
  control::CreateNetworkRequest closed;
  closed.set_not_attachable(true);
  EXPECT_EQ(chosen_for(ClusterRole::kManager, closed), "overlay+notice");
  control::CreateNetworkRequest ingress;
  ingress.mutable_spec()->set_ingress(true);
  EXPECT_EQ(chosen_for(ClusterRole::kManager, ingress), "overlay");
  EXPECT_EQ(chosen_for(ClusterRole::kWorker, ingress), "overlay");
  control::CreateNetworkRequest configured;
  configured.mutable_spec()->set_config_from("lan");
  EXPECT_EQ(chosen_for(ClusterRole::kManager, configured), "bridge+notice");
  configured.mutable_spec()->set_config_only(true);
  EXPECT_EQ(chosen_for(ClusterRole::kManager, configured), "bridge");
}

}  // namespace
}  // namespace shoal::api
