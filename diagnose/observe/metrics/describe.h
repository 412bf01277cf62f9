// Defines Shoal's metrics, which docs/reference/metrics.md lists. These functions do no IO.
//
// A state with a fixed set of values has a series for each value, even at zero, so that rates and
// dashboards work from the first scrape.
#pragma once

#include "diagnose/observe/metrics/facts.h"
#include "diagnose/observe/metrics/families.h"
#include "diagnose/observe/metrics/traffic_meter.h"
#include "worker/kernel/plane_stats.h"

namespace shoal::diagnose {
struct FlowTotals;
}

namespace shoal::diagnose::metrics {

void add_manager_metrics(manager::ManagerMetrics metrics, Families& out);

// Adds the node's identity, certificate, warnings and DNS.
void add_node_metrics(const NodeFacts& facts, Families& out);
void add_worker_metrics(const WorkerFacts& facts, const worker::TunnelTotals& tunnel,
                        Families& out);
void add_path_metrics(worker::PathSnapshot snapshot, Families& out);
void add_site_metrics(SiteFacts facts, Families& out);
void add_flow_metrics(FlowTotals totals, Families& out);
void add_reconcile_metrics(const worker::PlaneStats::Reconcilers& reconcilers, Families& out);
void add_traffic_metrics(const TrafficMeter& meter, Families& out);

}  // namespace shoal::diagnose::metrics
