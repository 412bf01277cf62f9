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

TEST(ClusterEvents, TheStagesOfANetworksUpdateAreOneEvent) {
  ClusterEvents cluster;
  cluster.started(0);
  Network network;
  const auto action = [&]() -> std::string {
    const uint64_t first = events::process_log().read(0, 0).end;
    ++network.version;
    cluster.applied(network.version, {{network, false}});
    const auto records = events::process_log().read(first, SIZE_MAX).records;
    return records.empty() ? std::string() : std::string(records.front()->action);
  };
  EXPECT_EQ(action(), "create");
  EXPECT_EQ(action(), "");
  network.updated_at = WallTime{1};
  EXPECT_EQ(action(), "update");
  EXPECT_EQ(action(), "");
  network.removed_name = "shop";
  EXPECT_EQ(action(), "remove");
  EXPECT_EQ(action(), "");
}

TEST(ClusterEvents, AChangeOfOnlyAHostsRoutesIsNoUpdateOfItsNode) {
  ClusterEvents cluster;
  cluster.started(0);
  Node node;
  const auto count_events = [&](bool removed = false) {
    const uint64_t first = events::process_log().read(0, 0).end;
    ++node.version;
    cluster.applied(node.version, {{node, removed}});
    return events::process_log().read(first, SIZE_MAX).records.size();
  };
  EXPECT_EQ(count_events(), 1U);

  const Prefix bridge = *Prefix::parse("172.17.0.0/16");
  node.description.host_routes = {bridge};
  EXPECT_EQ(count_events(), 0U);
  node.description.local_ranges.subnets = {bridge};
  EXPECT_EQ(count_events(), 0U);
  EXPECT_EQ(count_events(), 1U) << "an update that changes nothing is still reported";

  node.description.host_routes.clear();
  node.description.kernel = "6.12";
  EXPECT_EQ(count_events(), 1U);
  node.description.local_ranges = {};
  EXPECT_EQ(count_events(true), 1U);
}

TEST(ClusterEvents, AnUpdateHasSwarmsEvents) {
  using Events = std::vector<events::Attributes>;
  ClusterEvents cluster;
  cluster.started(0);
  Service service;
  service.spec.name = "web";
  uint64_t index = 0;
  const auto events_of = [&](const std::vector<Change>& changes) {
    const uint64_t first = events::process_log().read(0, 0).end;
    cluster.applied(++index, changes);
    Events out;
    for (const auto& record : events::process_log().read(first, SIZE_MAX).records) {
      out.push_back(record->attributes);
    }
    return out;
  };
  const auto change_spec = [&](const std::string& image) {
    service.spec.task.image = image;
    service.update.state = UpdateState::kUpdating;
    ++service.updated_at.nanoseconds;
    return events_of({{service, false}});
  };
  service.spec.task.image = "a";
  service.update.state = UpdateState::kCompleted;
  events_of({{service, false}});

  EXPECT_EQ(change_spec("b"), (Events{{{"name", "web"}, {"image.old", "a"}, {"image.new", "b"}}}));
  const events::Attributes updating{{"name", "web"}, {"updatestate.new", "updating"}};
  EXPECT_EQ(events_of({{Task(), false}}), Events{updating});
  service.update.message = "waiting";
  EXPECT_EQ(events_of({{service, false}, {Task(), false}}), Events());
  service.update.state = UpdateState::kCompleted;
  const events::Attributes completed{
      {"name", "web"}, {"updatestate.old", "updating"}, {"updatestate.new", "completed"}};
  EXPECT_EQ(events_of({{service, false}}), Events{completed});

  // An update that leaves the tasks to a paused node changes none of them.
  change_spec("c");
  service.update.state = UpdateState::kCompleted;
  EXPECT_EQ(events_of({{service, false}}), (Events{updating, completed}));

  // After a change of placement, the orchestrator keeps the tasks and withdraws the status.
  EXPECT_EQ(change_spec("c").size(), 1U);
  service.update = {};
  EXPECT_EQ(events_of({{Task(), false}, {service, false}}), Events());
}

}  // namespace
}  // namespace shoal::manager
