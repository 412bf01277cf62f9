// status: what this node knows of itself and the cluster; see node.h.
#include "base/version/version.h"
#include "diagnose/observe/dropped_frames.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"
#include "node/node.h"
#include "worker/kernel/guard.h"

namespace shoal::node {
namespace {

using Counters = google::protobuf::Map<std::string, uint64_t>;

void add_dns(Counters& out, const worker::dns::DnsCounters& dns) {
  out["dns_queries_total"] = dns.resolver.queries;
  out["dns_local_answers_total"] = dns.resolver.local;
  // Questions that are none, or not for a resolver.
  out["dns_refused_total"] = dns.resolver.refused;
  out["dns_not_forwarded_total"] = dns.resolver.internal + dns.resolver.kept;
  out["dns_forwards_total"] = dns.forwarder.queries;
  out["dns_cache_hits_total"] = dns.forwarder.cache_hits;
  out["dns_hedges_total"] = dns.forwarder.hedged;
  out["dns_forward_failures_total"] = dns.forwarder.failed;
  out["dns_runtime_failures_total"] = dns.forwarder.runtime_failed;
  out["dns_forwards_refused_total"] =
      dns.forwarder.refused_sandbox_bound + dns.forwarder.refused_total_bound;
  out["dns_bad_upstream_answers_total"] =
      dns.forwarder.answers_mismatched + dns.forwarder.answers_malformed;
  out["dns_dropped_total"] = dns.resolver.dropped_not_a_query + dns.listeners.queries_overrun +
                             dns.listeners.replies_unsent + dns.listeners.tcp_protocol_errors +
                             dns.listeners.tcp_connections_refused;
}

void fill_floating_ip(control::FloatingIp& out, const worker::FloatingIpReport& report) {
  const worker::FloatingIpStatus& status = report.status;
  out.set_address(status.address.str());
  out.set_state(worker::to_string(status.state));
  out.set_node_id(status.holder.str());
  out.set_hostname(report.holder_name);
  if (status.user) out.set_mac(status.user->str());
  out.set_interface(status.interface);
  out.mutable_services()->Assign(report.services.begin(), report.services.end());
}

}  // namespace

void Node::status(Done<control::StatusResponse> done) {
  strand_.post([this, done = std::move(done), drops = worker::read_guard_drops()] {
    if (const Status running = require_running(); !running) return done(running.error());
    control::StatusResponse out;
    fill_status(out);
    if (host_view_ != nullptr) {
      for (const auto& [name, value] :
           diagnose::status_counters(diagnose::name_dropped_frames(drops, *host_view_))) {
        (*out.mutable_counters())[name] = value;
      }
    }
    done(std::move(out));
  });
}

std::string Node::summary() {
  return strand_.call([this]() -> std::string {
    if (!view_) return "Not part of a cluster";
    const bool is_manager = view_->role == manager::Role::kManager;
    const std::string role =
        std::string(is_manager ? "Manager" : "Worker") + " in cluster " + view_->cluster.str();
    if (locked_view_) return role + " (locked: run `shoal unlock`)";
    const bool connected = worker_view_ != nullptr && worker_view_->session().reachable();
    return connected ? role : role + " (not connected to a leader)";
  });
}

void Node::fill_status(control::StatusResponse& out) const {
  out.set_version(shoal::version());
  common::NodeDescription& engine = *out.mutable_engine();
  engine.mutable_engine_labels()->insert(engine_labels_view_.begin(), engine_labels_view_.end());
  *engine.mutable_generic_resources() = manager::wire::to_wire(config_.node_generic_resources);
  std::vector<HealthWarning> warnings = health_warnings();
  // The leader's warnings are current only while the session lasts.
  if (worker_view_ != nullptr && worker_view_->session().reachable()) {
    if (const auto& cluster = worker_view_->worker().cluster()) {
      warnings.insert(warnings.end(), cluster->warnings.begin(), cluster->warnings.end());
    }
  }
  for (const HealthWarning& warning : warnings) {
    out.add_warnings(warning.text());
    *out.add_health() = manager::wire::to_wire(warning);
  }
  if (local_view_ != nullptr) {
    auto& counters = *out.mutable_counters();
    counters["local_networks"] = local_view_->book().networks().size();
    counters["local_endpoints"] = local_view_->endpoints({}).size();
    add_dns(counters, host_view_->dns_counters());
  }
  if (view_) {
    out.set_cluster_id(view_->cluster.str());
    out.mutable_node()->set_id(view_->node.str());
  }
  if (worker_view_ == nullptr) {
    // Who leaves has an identity until all is cleared away.
    out.set_membership(view_ ? control::StatusResponse::PENDING
                             : control::StatusResponse::INACTIVE);
    return;
  }
  const worker::Worker& worker = worker_view_->worker();
  const worker::WorkerSnapshot snapshot = worker.snapshot();
  const bool active = view_ && worker_view_->session().reachable();
  out.set_membership(active ? control::StatusResponse::ACTIVE : control::StatusResponse::PENDING);
  if (snapshot.cluster) {
    out.set_cluster_id(snapshot.cluster->cluster_id.str());
    *out.mutable_node() = manager::wire::to_wire(snapshot.cluster->node);
    out.set_encrypt_by_default(snapshot.cluster->encrypt_by_default);
  }
  fill_managers(out);
  for (const gossip::MemberInfo& member : snapshot.members) {
    control::StatusResponse::Member& item = *out.add_members();
    item.set_node_id(member.id.str());
    const auto known = worker.catalogue().nodes().find(member.id);
    if (known != worker.catalogue().nodes().end()) {
      item.set_hostname(known->second.description.hostname);
    }
    item.set_gossip_address(member.address.str());
    item.set_state(std::string(gossip::to_string(member.state)));
  }
  for (const worker::FloatingIpReport& report : worker_view_->floating_ips()) {
    fill_floating_ip(*out.add_floating_ips(), report);
  }
  out.set_networks(static_cast<uint32_t>(snapshot.networks));
  out.set_endpoints(static_cast<uint32_t>(snapshot.endpoints));
  if (locked_view_) out.set_membership(control::StatusResponse::LOCKED);
  fill_raft(out);
  for (const auto& [name, value] : snapshot.counters) (*out.mutable_counters())[name] = value;
  (*out.mutable_counters())["worker_peer_endpoints"] = snapshot.peers;
}

void Node::fill_managers(control::StatusResponse& out) const {
  const auto& cluster = worker_view_->worker().cluster();
  if (!cluster) return;
  const std::optional<HostPort> session = worker_view_->session().manager();
  for (const manager::Node& node : cluster->managers) {
    control::StatusResponse::Manager& item = *out.add_managers();
    item.set_node_id(node.id.str());
    // A manager behind NAT reaches itself on loopback.
    const bool local = session && session->ip.is_loopback() && node.id == cluster->node.id;
    const bool connected = local || (node.addresses.control && session == node.addresses.control);
    if (node.addresses.control) item.set_address(node.addresses.control->str());
    item.set_connected(connected);
    // Only the leader keeps sessions; a manager knows better.
    item.set_leader(manager_view_ != nullptr ? manager_view_->status().leader == node.id
                                             : connected);
  }
}

void Node::fill_raft(control::StatusResponse& out) const {
  if (manager_view_ == nullptr) return;
  const manager::ManagerStatus status = manager_view_->status();
  control::StatusResponse::Raft& raft = *out.mutable_raft();
  raft.set_raft_id(status.raft_id);
  raft.set_leader_id(status.leader_raft_id);
  raft.set_term(status.term);
  raft.set_commit_index(status.commit_index);
  raft.set_applied_index(status.applied_index);
  (*out.mutable_counters())["cluster_port_connections_refused_total"] =
      manager_part_view_->connections_refused();
  for (const auto& [name, value] : status.counters) (*out.mutable_counters())[name] = value;
}

}  // namespace shoal::node
