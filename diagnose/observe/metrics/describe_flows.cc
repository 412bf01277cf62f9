#include <algorithm>

#include "api/view/flow_view.h"
#include "diagnose/observe/flows/recorder.h"
#include "diagnose/observe/metrics/describe.h"

namespace shoal::diagnose::metrics {

void add_flow_metrics(FlowTotals totals, Families& out) {
  using agent::Flow;
  out.gauge("shoal_flow_records", "Flows that this node remembers.").add(totals.records);
  out.counter("shoal_flow_records_dropped_total", "Flows that were forgotten for lack of room.")
      .add(totals.dropped);
  Family connections =
      out.counter("shoal_policy_connections_total", "Connections that network policies judged.");
  // The oldest subjects keep their names, so that a new one moves no counter.
  std::ranges::stable_sort(totals.subjects, {}, &flows::SubjectTotals::since);
  size_t named = 0;
  for (flows::SubjectTotals& subject : totals.subjects) {
    const std::string name =
        ++named <= kMaxNamed ? cli::flow_peer_text(subject.subject.message()) : kOther;
    for (const Flow::Direction direction : subject.recorded) {
      for (const Flow::Verdict verdict : {Flow::ALLOWED, Flow::DENIED, Flow::WOULD_DENY}) {
        connections.add({{"workload", name},
                         {"direction", cli::flow_direction_text(direction)},
                         {"verdict", cli::flow_verdict_text(verdict)}},
                        subject.connections[{direction, verdict}]);
      }
    }
  }
  if (named > kMaxNamed) out.set_folded("policies", named - kMaxNamed);
}

}  // namespace shoal::diagnose::metrics
