#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/metrics/exposition.h"
#include "diagnose/observe/metrics/describe.h"

namespace shoal::diagnose::metrics {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string text_of(Families families) {
  return api::metrics::exposition_of(std::move(families).finish());
}

size_t series_count(const std::string& text, const std::string& name) {
  const std::string start = "\n" + name + "{";
  size_t count = 0;
  for (size_t at = text.find(start); at != std::string::npos; at = text.find(start, at + 1)) {
    ++count;
  }
  return count;
}

InterfaceSample received(const std::string& key, const std::string& network, uint64_t bytes) {
  return {.key = key, .network = network, .service = "web", .bytes = ByteCounts{bytes, 0}};
}

TEST(MetricFamilies, EscapesLabelsAndMergesEqualOnes) {
  Families out;
  Family family = out.gauge("a", "Help.");
  family.add({{"peer", "q\"\\\n\xff"}}, 1);
  family.add({{"peer", "q\"\\\n\xff"}}, 2);
  out.gauge("unused", "Help.");
  EXPECT_EQ(text_of(std::move(out)),
            "# HELP a Help.\n# TYPE a gauge\n"
            R"(a{peer="q\"\\\\n\\xff"} 3)"
            "\n");
}

TEST(NodeMetrics, ANetworkWithDroppedFramesKeepsItsName) {
  NodeFacts facts;
  for (size_t i = 0; i < 2 * kMaxNamed; ++i) {
    facts.dropped_frames.networks["a" + std::to_string(i)]["spoofed_ip"] = 0;
  }
  facts.dropped_frames.networks["z"]["spoofed_ip"] = 3;
  Families out;
  add_node_metrics(facts, out);
  const std::string text = text_of(std::move(out));
  EXPECT_THAT(text, HasSubstr("{network=\"z\",reason=\"spoofed_ip\"} 3\n"));
  EXPECT_EQ(series_count(text, "shoal_network_drops_total"), kMaxNamed + 1);
}

TEST(MetricFamilies, BucketsAreCumulative) {
  worker::PlaneStats stats;
  stats.add_pass("host", std::chrono::milliseconds(1), false);
  stats.add_pass("host", std::chrono::milliseconds(2), true);
  stats.add_pass("host", std::chrono::minutes(1), false);
  Families out;
  add_reconcile_metrics(stats.reconcilers(), out);
  const std::string text = text_of(std::move(out));
  EXPECT_THAT(text, HasSubstr("_bucket{reconciler=\"host\",le=\"0.001\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("_bucket{reconciler=\"host\",le=\"10\"} 2\n"));
  EXPECT_THAT(text, HasSubstr("_bucket{reconciler=\"host\",le=\"+Inf\"} 3\n"));
  EXPECT_THAT(text, HasSubstr("_count{reconciler=\"host\"} 3\n"));
  EXPECT_THAT(text, HasSubstr("repairs_total{reconciler=\"host\"} 1\n"));
}

TEST(MetricFamilies, TroubledServicesAndSubnetsKeepTheirNames) {
  manager::ManagerMetrics metrics;
  manager::ClusterMetrics& cluster = metrics.cluster.emplace();
  for (size_t i = 0; i < kMaxNamed + 4; ++i) {
    cluster.services.push_back({"s" + std::to_string(i), 2, 2});
    cluster.subnets.push_back({"n" + std::to_string(i), {.size = 10, .used = 1}});
  }
  cluster.services.push_back({"short", 3, 1});
  cluster.subnets.push_back({"full", {.size = 6, .used = 6}});
  Families out;
  add_manager_metrics(metrics, out);
  const std::string text = text_of(std::move(out));
  EXPECT_EQ(series_count(text, "shoal_service_running_replicas"), kMaxNamed + 1);
  EXPECT_THAT(text, HasSubstr("running_replicas{service=\"short\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("running_replicas{service=\"_other\"} 10\n"));
  EXPECT_THAT(text, HasSubstr("shoal_folded_objects{kind=\"service\"} 5\n"));
  EXPECT_EQ(series_count(text, "shoal_ipam_addresses"), kMaxNamed + 1);
  EXPECT_THAT(text, HasSubstr("used{network=\"full\""));
  EXPECT_THAT(text, HasSubstr("addresses{network=\"_other\",subnet=\"_other\"} 50\n"));
}

TEST(MetricFamilies, RelayedPathsKeepTheirNames) {
  SiteFacts facts{.behind_nat = true};
  for (size_t i = 0; i < 2 * kMaxNamed; ++i) {
    const std::string number = std::to_string(i);
    const NodeId peer = *NodeId::parse(std::string(25 - number.size(), 'a') + number);
    facts.hostnames[peer] = "h" + number;
    facts.tunnels.paths.push_back({.peer = peer, .route = worker::TunnelRoute::kDirect});
  }
  worker::TunnelPath& last = facts.tunnels.paths.back();
  last.route = worker::TunnelRoute::kRelayed;
  last.relay = facts.tunnels.paths.front().peer;
  last.round_trip = std::chrono::milliseconds(250);
  Families out;
  add_site_metrics(facts, out);
  const std::string text = text_of(std::move(out));
  EXPECT_THAT(text, HasSubstr("\nshoal_node_behind_nat 1\n"));
  EXPECT_THAT(text, HasSubstr("shoal_tunnel_paths{route=\"direct\"} 199\n"));
  EXPECT_THAT(text, HasSubstr("round_trip_seconds{peer=\"h199\",relay=\"h0\"} 0.25\n"));
  EXPECT_EQ(series_count(text, "shoal_tunnel_round_trip_seconds"), kMaxNamed);
}

TEST(MetricFamilies, FaultyPathsKeepTheirNames) {
  worker::PathSnapshot snapshot{.hostname = "self"};
  for (size_t i = 0; i < 2 * kMaxNamed; ++i) {
    snapshot.paths.push_back({.hostname = "h" + std::to_string(i),
                              .port = "4789/udp",
                              .state = worker::PathState::kHealthy});
  }
  const auto text = [&] {
    Families out;
    add_path_metrics(snapshot, out);
    return text_of(std::move(out));
  };
  EXPECT_THAT(text(), Not(HasSubstr("shoal_path_faults")));
  EXPECT_EQ(series_count(text(), "shoal_path_round_trip_seconds"), kMaxNamed);
  snapshot.paths.back().state = worker::PathState::kBroken;
  snapshot.paths.back().direction = worker::PathDirection::kInbound;
  EXPECT_THAT(text(), HasSubstr(R"({node="self",peer="h199",transport="vxlan",port="4789/udp",)"
                                R"(direction="inbound",code="path-broken"} 1)"));
  for (worker::PathStatus& path : snapshot.paths) path.state = worker::PathState::kBroken;
  EXPECT_EQ(series_count(text(), "shoal_path_faults"), kMaxNamed + 2);  // two folded directions
}

TEST(TrafficMeterTest, TotalsNeverFall) {
  TrafficMeter meter;
  const auto total_after = [&](const std::vector<InterfaceSample>& samples) {
    meter.update(samples, {"net"}, {"web"});
    EXPECT_EQ(meter.services().by_name.at("web"), meter.networks().by_name.at("net"));
    return meter.networks().by_name.at("net").received;
  };
  EXPECT_EQ(total_after({received("a", "net", 100), received("b", "net", 10)}), 110U);
  EXPECT_EQ(total_after({received("b", "net", 15)}), 115U) << "a was removed";
  EXPECT_EQ(total_after({{.key = "b", .network = "net"}}), 115U) << "b cannot be read";
  EXPECT_EQ(total_after({received("b", "net", 16)}), 116U);
  EXPECT_EQ(total_after({received("b", "net", 4)}), 120U) << "b was recreated";
  EXPECT_EQ(total_after({}), 120U);
  meter.update({}, {}, {});
  EXPECT_TRUE(meter.networks().by_name.empty() && meter.services().by_name.empty());
}

TEST(TrafficMeterTest, ARestartDoesNotCountOldBytesAgain) {
  TrafficMeter meter;
  for (const uint64_t bytes : {1000, 1007}) {
    InterfaceSample sample = received("a", "net", bytes);
    sample.predates_daemon = true;
    meter.update({sample}, {"net"}, {});
  }
  EXPECT_EQ(meter.networks().by_name.at("net").received, 7U);
}

TEST(TrafficMeterTest, FoldsNamesBeyondTheCapUntilOneIsIdle) {
  TrafficMeter meter;
  std::vector<InterfaceSample> samples;
  std::set<std::string> names;
  for (size_t i = 0; i <= kMaxNamed; ++i) {
    const std::string name = "n" + std::to_string(1000 + i);
    names.insert(name);
    samples.push_back(received(name, name, 5));
  }
  meter.update(samples, names, {});
  samples.back().bytes = ByteCounts{8, 0};
  meter.update(samples, names, {});
  EXPECT_EQ(meter.networks().by_name.size(), kMaxNamed + 1);
  EXPECT_EQ(meter.networks().by_name.at(kOther).received, 8U);
  EXPECT_EQ(meter.networks().folded, 1U);

  samples.erase(samples.begin());
  samples.back().bytes = ByteCounts{9, 0};
  meter.update(samples, names, {});
  EXPECT_EQ(meter.networks().by_name.size(), kMaxNamed);
  EXPECT_EQ(meter.networks().by_name.at(samples.back().network).received, 1U);
  EXPECT_EQ(meter.networks().folded, 0U);
}

}  // namespace
}  // namespace shoal::diagnose::metrics
