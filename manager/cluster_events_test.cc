#include "manager/cluster_events.h"

#include <gtest/gtest.h>

#include "base/runtime/event_log.h"

namespace shoal::manager {
namespace {

TEST(ClusterEvents, OldEntriesAreSilentButGiveTheOldValues) {
  const uint64_t first = events::process_log().read(0, 0).end;
  ClusterEvents cluster;
  Service service;
  service.spec.name = "web";
  const auto apply = [&](uint64_t index, uint32_t replicas, bool removed = false) {
    service.spec.replicas = replicas;
    cluster.applied(index, {{service, removed}, {Task(), false}});
  };
  apply(1, 1);
  cluster.started(2);
  apply(2, 2);
  cluster.leader_has_committed(3);
  apply(3, 3);
  cluster.leader_has_committed(5);
  apply(4, 4);
  apply(5, 4, true);

  const auto records = events::process_log().read(first, SIZE_MAX).records;
  ASSERT_EQ(records.size(), 2U);
  EXPECT_EQ(records[0]->action, "update");
  EXPECT_EQ(records[0]->attributes,
            (events::Attributes{{"name", "web"}, {"replicas.new", "4"}, {"replicas.old", "3"}}));
  EXPECT_EQ(records[1]->action, "remove");
}

}  // namespace
}  // namespace shoal::manager
