// Answers GetMetrics. Nothing is collected between two scrapes.
#include <memory>
#include <mutex>

#include "base/ports/ports.h"
#include "base/runtime/strand.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/flows/recorder.h"
#include "diagnose/observe/metrics/describe.h"
#include "diagnose/observe/metrics/procfs.h"
#include "worker/kernel/guard.h"

namespace shoal::diagnose {
namespace metrics {
namespace {

class Collector {
 public:
  Collector(const AgentContext& node, FlowRecorder& flows)
      : node_(node), flows_(flows), started_(node.clock.wall()) {}

  diagnose::GetMetricsResponse collect() {
    const std::lock_guard lock(mutex_);
    const worker::GuardDrops drops = worker::read_guard_drops();
    NodeFacts facts = node_.strand.call([&] { return gather_facts(node_, drops); });
    meter_.update(sample_interfaces(facts, started_), facts.networks, facts.services);
    const worker::PlaneStats& planes = worker::PlaneStats::of_process();
    Families out;
    add_node_metrics(facts, out);
    if (facts.manager) add_manager_metrics(std::move(*facts.manager), out);
    if (facts.worker) add_worker_metrics(*facts.worker, planes.tunnel(), out);
    add_reconcile_metrics(planes.reconcilers(), out);
    add_traffic_metrics(meter_, out);
    add_flow_metrics(flows_.totals(), out);
    add_process_metrics(started_, out);
    return std::move(out).finish();
  }

 private:
  const AgentContext node_;
  FlowRecorder& flows_;
  const WallTime started_;
  // Scrapes run one at a time. The meter needs its samples in order, and a flood of scrapes then
  // queues only one job on the strand.
  std::mutex mutex_;
  TrafficMeter meter_;
};

}  // namespace
}  // namespace metrics

void add_metrics_routes(api::BlockingRoutes& routes, const AgentContext& node,
                        FlowRecorder& flows) {
  routes.add(rpc::kGetMetrics, [collector = std::make_shared<metrics::Collector>(node, flows)](
                                   const auto&, api::Caller&) {
    return Result<diagnose::GetMetricsResponse>(collector->collect());
  });
}

}  // namespace shoal::diagnose
