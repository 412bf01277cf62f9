#include "diagnose/observe/metrics/describe.h"

#include <algorithm>
#include <limits>

#include "base/version/version.h"
#include "model/security/x509.h"

namespace shoal::diagnose::metrics {
namespace {

void add_certificate(const std::string& certificate, Families& out) {
  if (certificate.empty()) return;
  const Result<manager::CertificateInfo> info = manager::read_certificate(certificate);
  if (!info) return;
  out.gauge("shoal_certificate_issue_timestamp_seconds", "When the node's certificate was issued.")
      .add(info->issued_at.nanoseconds / std::nano::den);
  out.gauge("shoal_certificate_expiry_timestamp_seconds", "When the node's certificate expires.")
      .add(info->not_after.nanoseconds / std::nano::den);
}

void add_dns(const worker::dns::DnsCounters& dns, Families& out) {
  const worker::dns::ForwarderCounters& forwarder = dns.forwarder;
  Family queries = out.counter("shoal_dns_queries_total", "DNS queries of workloads by result.");
  queries.add({{"result", "local"}}, dns.resolver.local);
  queries.add({{"result", "cached"}}, forwarder.cache_hits);
  queries.add({{"result", "forwarded"}},
              forwarder.answered + forwarder.failed + forwarder.runtime_failed);
  queries.add({{"result", "not_forwarded"}}, dns.resolver.internal + dns.resolver.kept);
  queries.add({{"result", "invalid"}}, dns.resolver.refused + dns.resolver.dropped_not_a_query);
  queries.add({{"result", "overloaded"}}, forwarder.refused_sandbox_bound +
                                              forwarder.refused_total_bound +
                                              dns.listeners.queries_overrun);
  out.counter("shoal_dns_upstream_failures_total", "Forwarded queries that no upstream answered.")
      .add(forwarder.failed);
}

void add_dropped_frames(const DroppedFrames& frames, Families& out) {
  Family networks = out.counter("shoal_network_drops_total",
                                "Frames dropped by the spoof check or the multicast rate limit.");
  size_t named = 0;
  // The networks that have drops keep their names.
  for (const bool troubled : {true, false}) {
    for (const auto& [name, by_reason] : frames.networks) {
      const auto dropped = [](const auto& reason) { return reason.second != 0; };
      if (std::ranges::any_of(by_reason, dropped) != troubled) continue;
      const std::string network = ++named <= kMaxNamed ? name : kOther;
      for (const auto& [reason, count] : by_reason) {
        networks.add({{"network", network}, {"reason", reason}}, count);
      }
    }
  }
  Family senders = out.counter("shoal_endpoint_drops_total",
                               "Dropped frames of the endpoints that sent the most of them.");
  for (const DroppedFrames::Sender& sender : frames.senders) {
    for (const auto& [reason, count] :
         {std::pair("spoofed", sender.spoofed), std::pair("multicast_rate", sender.over_rate)}) {
      if (count == 0) continue;
      senders.add({{"network", sender.network}, {"endpoint", sender.endpoint}, {"reason", reason}},
                  count);
    }
  }
}

uint64_t counter_of(const WorkerFacts& facts, const char* name) {
  const auto found = facts.counters.find(name);
  return found == facts.counters.end() ? 0 : found->second;
}

// Adds the counters of `shoal status` that are named PREFIX + REASON + "_total".
void add_by_reason(const WorkerFacts& facts, std::string_view prefix, Family& family) {
  constexpr std::string_view kSuffix = "_total";
  for (const auto& [name, value] : facts.counters) {
    if (!name.starts_with(prefix) || !name.ends_with(kSuffix)) continue;
    const size_t length = name.size() - prefix.size() - kSuffix.size();
    family.add({{"reason", std::string_view(name).substr(prefix.size(), length)}}, value);
  }
}

void add_directions(Family family, uint64_t received, uint64_t sent) {
  family.add({{"direction", "receive"}}, received);
  family.add({{"direction", "transmit"}}, sent);
}

void add_gossip(const WorkerFacts& facts, Families& out) {
  using enum gossip::MemberState;
  Family members = out.gauge("shoal_gossip_members", "Other nodes by their gossip state.");
  for (const auto state : {kAlive, kSuspect, kFailed, kLeft}) {
    members.add({{"state", gossip::to_string(state)}},
                std::ranges::count(facts.members, state, &gossip::MemberInfo::state));
  }
  add_directions(out.counter("shoal_gossip_packets_total", "Gossip datagrams."),
                 counter_of(facts, "gossip_packets_received_total"),
                 counter_of(facts, "gossip_packets_sent_total"));
  Family dropped = out.counter("shoal_gossip_drops_total", "Rejected gossip messages by reason.");
  add_by_reason(facts, "gossip_dropped_", dropped);
}

void add_tunnel(const WorkerFacts& facts, const worker::TunnelTotals& tunnel, Families& out) {
  add_directions(out.counter("shoal_tunnel_packets_total", "Packets of the encrypted tunnel."),
                 tunnel.packets_received, tunnel.packets_sent);
  add_directions(out.counter("shoal_tunnel_bytes_total", "UDP payload of the encrypted tunnel."),
                 tunnel.bytes_received, tunnel.bytes_sent);
  out.counter("shoal_tunnel_handshakes_total", "Handshakes that produced new tunnel or ESP keys.")
      .add(tunnel.handshakes);
  Family dropped =
      out.counter("shoal_tunnel_drops_total", "Dropped packets of encrypted networks by reason.");
  dropped.add({{"reason", "in_clear"}}, 0);
  add_by_reason(facts, "encrypted_dropped_", dropped);
}

std::string_view direction_text(worker::PathDirection direction) {
  constexpr std::string_view kNames[] = {"undetermined", "outbound", "inbound", "both"};
  return kNames[static_cast<size_t>(direction)];
}

void add_bytes(Family family, const char* label, const TrafficMeter::Totals& totals) {
  for (const auto& [name, bytes] : totals.by_name) {
    family.add({{label, name}, {"direction", "receive"}}, bytes.received);
    family.add({{label, name}, {"direction", "transmit"}}, bytes.sent);
  }
}

}  // namespace

void add_node_metrics(const NodeFacts& facts, Families& out) {
  out.gauge("shoal_build_info", "The version of shoald, in labels.")
      .add({{"version", version()}, {"commit", commit()}}, 1);
  out.gauge("shoal_node_info", "The hostname, role and cluster of this node, in labels.")
      .add({{"node", facts.hostname}, {"role", facts.role}, {"cluster_id", facts.cluster_id}}, 1);
  Family warnings = out.gauge("shoal_health_warnings", "Current health warnings by code.");
  for (const HealthWarning& warning : facts.warnings)
    warnings.add({{"code", warning.code.name()}}, 1);
  add_certificate(facts.certificate, out);
  add_dns(facts.dns, out);
  add_dropped_frames(facts.dropped_frames, out);
}

void add_worker_metrics(const WorkerFacts& facts, const worker::TunnelTotals& tunnel,
                        Families& out) {
  out.gauge("shoal_session_up", "1 if this node has a session with the leader.")
      .add(facts.has_session);
  add_gossip(facts, out);
  add_tunnel(facts, tunnel, out);
  add_path_metrics(facts.paths, out);
  add_site_metrics(facts.site, out);
  Family floating = out.gauge("shoal_floating_ip_held", "1 if this node holds the floating IP.");
  for (const auto& [address, held] : facts.floating_ips) floating.add({{"address", address}}, held);
}

void add_path_metrics(worker::PathSnapshot snapshot, Families& out) {
  using enum worker::PathState;
  std::vector<worker::PathStatus>& paths = snapshot.paths;
  Family states = out.gauge("shoal_paths", "Checked paths from this node by state.");
  for (const auto state : {kUnknown, kHealthy, kBroken, kMtuBlackHole, kTcpCorrupted, kLossy}) {
    states.add({{"state", to_string(state)}},
               std::ranges::count(paths, state, &worker::PathStatus::state));
  }
  out.counter("shoal_path_probes_total", "Path probes sent.").add(snapshot.totals.probes_sent);
  out.counter("shoal_path_probes_lost_total", "Path probes without a reply.")
      .add(snapshot.totals.probes_lost);

  // The faulty paths keep their names, so that an alert can name them.
  std::ranges::stable_partition(paths, worker::is_faulty, &worker::PathStatus::state);
  Family faults = out.gauge("shoal_path_faults", "Faulty paths between this node and a peer.");
  Family round_trip = out.gauge("shoal_path_round_trip_seconds", "The last probe's round trip.");
  std::set<std::pair<std::string, worker::PathTransport>> timed;
  for (size_t i = 0; i < paths.size(); ++i) {
    const worker::PathStatus& path = paths[i];
    std::string peer = path.hostname.empty() ? path.address.str() : path.hostname;
    if (i >= kMaxNamed) peer = kOther;
    if (is_faulty(path.state)) {
      faults.add({{"node", snapshot.hostname},
                  {"peer", peer},
                  {"transport", to_string(path.transport)},
                  {"port", path.port},
                  {"direction", direction_text(path.direction)},
                  {"code", to_string(path.state)}},
                 1);
    }
    // A sum of round trips has no meaning, so folded peers and repeated hostnames have none.
    if (path.state == kHealthy && i < kMaxNamed && timed.emplace(peer, path.transport).second) {
      round_trip.add({{"peer", peer}, {"transport", to_string(path.transport)}},
                     std::chrono::duration<double>(path.round_trip).count());
    }
  }
  out.set_folded("path", paths.size() - std::min(paths.size(), kMaxNamed));
}

void add_reconcile_metrics(const worker::PlaneStats::Reconcilers& reconcilers, Families& out) {
  const auto& bounds = worker::ReconcileTotals::kBounds;
  Family durations =
      out.histogram("shoal_reconcile_duration_seconds", "Passes that reconcile kernel state.");
  Family repairs = out.counter("shoal_reconcile_repairs_total",
                               "Passes that repaired kernel state without a new desired state.");
  for (const auto& [name, totals] : reconcilers) {
    repairs.add({{"reconciler", name}}, totals.repairs);
    diagnose::MetricSeries& series = durations.add({{"reconciler", name}}, totals.seconds);
    uint64_t count = 0;
    for (size_t i = 0; i < totals.passes.size(); ++i) {
      count += totals.passes[i];
      diagnose::MetricSeries::Bucket& bucket = *series.add_buckets();
      bucket.set_upper_bound(i < bounds.size() ? bounds[i]
                                               : std::numeric_limits<double>::infinity());
      bucket.set_cumulative_count(count);
    }
  }
}

void add_traffic_metrics(const TrafficMeter& meter, Families& out) {
  add_bytes(out.counter("shoal_network_bytes_total", "Traffic of this node's endpoints."),
            "network", meter.networks());
  add_bytes(out.counter("shoal_service_bytes_total", "Traffic of this node's tasks."), "service",
            meter.services());
  out.set_folded("network_traffic", meter.networks().folded);
  out.set_folded("service_traffic", meter.services().folded);
}

}  // namespace shoal::diagnose::metrics
