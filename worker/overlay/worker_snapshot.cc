// What `status` and the metrics say of a worker; see worker.h.
#include <algorithm>

#include "worker/overlay/worker.h"

namespace shoal::worker {

std::vector<std::string> Worker::warnings() const {
  std::vector<std::string> out;
  if (!gossip_error_.empty()) out.push_back("cannot start gossip: " + gossip_error_);
  for (const auto* problems : {&kernel_problems_, &balance_problems_}) {
    out.insert(out.end(), problems->begin(), problems->end());
  }
  return out;
}

WorkerSnapshot Worker::snapshot() const {
  WorkerSnapshot out;
  out.cluster = cluster_;
  if (gossip_) out.members = gossip_->members();
  out.networks = catalogue_.networks().size();
  out.endpoints = static_cast<size_t>(
      std::ranges::count_if(locals(), [](const auto& item) { return item.second.attached(); }));
  out.peers = peers_.size();
  out.releases = leases_.pending_releases();
  out.warnings = warnings();
  const Sandboxes::Counters& operations = ports_.sandboxes.counters(Scope::kOverlay);
  out.counters = {{"worker_attaches_total", operations.attaches},
                  {"worker_attach_failures_total", operations.attach_failures},
                  {"worker_detaches_total", operations.detaches},
                  {"worker_orphans_released_total", orphans_},
                  {"worker_bad_records_total", bad_records_}};
  for (const auto& [reason, count] : drops_) {
    out.counters["encrypted_dropped_" + reason + "_total"] = count;
  }
  if (gossip_) {
    const gossip::Counters counters = gossip_->counters();
    out.counters["gossip_packets_sent_total"] = counters.packets_sent;
    out.counters["gossip_packets_received_total"] = counters.packets_received;
    out.counters["gossip_suspicions_total"] = counters.suspicions;
    out.counters["gossip_failures_total"] = counters.failures;
    out.counters["gossip_stalls_total"] = counters.stalls;
    out.counters["gossip_suspicions_lapsed_total"] = counters.suspicions_lapsed;
    out.counters["gossip_isolations_total"] = counters.isolations;
    out.counters["gossip_entries_refused_total"] = counters.entries_refused;
    out.counters["gossip_members_digest"] = counters.members_digest;
    out.counters["gossip_tables_digest"] = counters.tables_digest;
    for (size_t i = 1; i < counters.dropped.size(); ++i) {
      const std::string reason(gossip::to_string(static_cast<gossip::DropReason>(i)));
      out.counters["gossip_dropped_" + reason + "_total"] = counters.dropped[i];
    }
  }
  return out;
}

}  // namespace shoal::worker
