#include "node/status/status.h"

#include "base/version/version.h"
#include "model/wire/common_wire.h"
#include "model/wire/health_wire.h"

namespace shoal::node {
namespace {

using Counters = google::protobuf::Map<std::string, uint64_t>;

void add_dns(Counters& out, const worker::dns::DnsCounters& dns) {
  out["dns_queries_total"] = dns.resolver.queries;
  out["dns_local_answers_total"] = dns.resolver.local;
  // These are malformed queries, or queries that a resolver does not answer.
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

void fill_managers(const Context& c, control::StatusResponse& out) {
  const auto& cluster = c.worker->worker().cluster();
  if (!cluster) return;
  const std::optional<HostPort> session = c.worker->session().manager();
  const std::optional<HostPort> forwarded_to = c.worker->session().forwarded_to();
  for (const manager::Node& node : cluster->managers) {
    control::StatusResponse::Manager& item = *out.add_managers();
    item.set_node_id(node.id.str());
    // A manager behind NAT reaches itself on loopback.
    const bool local = session && session->ip.is_loopback() && node.id == cluster->node.id;
    const bool connected = local || (node.addresses.control && session == node.addresses.control);
    if (node.addresses.control) item.set_address(node.addresses.control->str());
    item.set_connected(connected);
    // A worker infers the leader from its session.
    const bool leads = forwarded_to ? forwarded_to == node.addresses.control : connected;
    item.set_leader(c.manager ? c.manager->manager().status().leader == node.id : leads);
  }
}

void fill_cluster_version(const worker::Worker& worker, control::StatusResponse& out) {
  const uint32_t version = worker.cluster()->cluster_version;
  out.set_cluster_version(std::string(manager::release_name(version)));
  out.set_encryption_waits_for(worker.cluster()->encryption_waits_for);
  if (version >= manager::state_version()) return;
  std::vector<const manager::Node*> nodes;
  for (const auto& [id, node] : worker.catalogue().nodes()) nodes.push_back(&node);
  for (const std::string& name : manager::outdated_nodes(nodes, manager::state_version())) {
    out.add_outdated_nodes(name);
  }
}

void fill_raft(const Context& c, control::StatusResponse& out) {
  if (!c.manager) return;
  const manager::ManagerStatus status = c.manager->manager().status();
  control::StatusResponse::Raft& raft = *out.mutable_raft();
  raft.set_raft_id(status.raft_id);
  raft.set_leader_id(status.leader_raft_id);
  raft.set_term(status.term);
  raft.set_commit_index(status.commit_index);
  raft.set_applied_index(status.applied_index);
  (*out.mutable_counters())["cluster_port_connections_refused_total"] =
      c.manager->connections_refused();
  for (const auto& [name, value] : status.counters) (*out.mutable_counters())[name] = value;
}

}  // namespace

std::string status_line(const Context& c) {
  const std::optional<Identity>& self = c.member.identity();
  if (!self) return "Not part of a cluster";
  const bool is_manager = self->role == manager::Role::kManager;
  const std::string role =
      std::string(is_manager ? "Manager" : "Worker") + " in cluster " + self->cluster.str();
  if (c.member.locked()) return role + " (locked: run `shoal unlock`)";
  const bool connected = c.worker && c.worker->session().reachable();
  return connected ? role : role + " (not connected to a leader)";
}

control::StatusResponse describe_status(const Context& c) {
  const std::optional<Identity>& self = c.member.identity();
  control::StatusResponse out;
  out.set_version(shoal::version());
  common::NodeDescription& engine = *out.mutable_engine();
  engine.mutable_engine_labels()->insert(c.description.engine_labels.begin(),
                                         c.description.engine_labels.end());
  *engine.mutable_generic_resources() = manager::wire::to_wire(c.config.node_generic_resources);
  std::vector<HealthWarning> warnings = health_warnings(c);
  // The leader's warnings are current only while the session lasts.
  if (c.worker && c.worker->session().reachable()) {
    if (const auto& cluster = c.worker->worker().cluster()) {
      warnings.insert(warnings.end(), cluster->warnings.begin(), cluster->warnings.end());
    }
  }
  for (const HealthWarning& warning : warnings) {
    out.add_warnings(warning.text());
    *out.add_health() = manager::wire::to_wire(warning);
  }
  if (c.host) {
    auto& counters = *out.mutable_counters();
    counters["local_networks"] = c.host->networks().book().networks().size();
    counters["local_endpoints"] = c.host->networks().endpoints({}).size();
    add_dns(counters, c.host->dns_counters());
  }
  if (self) {
    out.set_cluster_id(self->cluster.str());
    out.mutable_node()->set_id(self->node.str());
  }
  if (!c.worker) {
    // A node that leaves keeps its identity until the cleanup has ended.
    out.set_membership(self ? control::StatusResponse::PENDING : control::StatusResponse::INACTIVE);
    return out;
  }
  const worker::Worker& worker = c.worker->worker();
  const worker::WorkerSnapshot snapshot = worker.snapshot();
  const bool active = self && c.worker->session().reachable();
  out.set_membership(active ? control::StatusResponse::ACTIVE : control::StatusResponse::PENDING);
  if (snapshot.cluster) {
    out.set_cluster_id(snapshot.cluster->cluster_id.str());
    *out.mutable_node() = manager::wire::to_wire(snapshot.cluster->node);
    out.set_encrypt_by_default(snapshot.cluster->encrypt_by_default);
  }
  if (worker.cluster()) fill_cluster_version(worker, out);
  fill_managers(c, out);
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
  for (const worker::FloatingIpReport& report : c.worker->floating_ips()) {
    fill_floating_ip(*out.add_floating_ips(), report);
  }
  out.set_networks(static_cast<uint32_t>(snapshot.networks));
  out.set_endpoints(static_cast<uint32_t>(snapshot.endpoints));
  if (c.member.locked()) out.set_membership(control::StatusResponse::LOCKED);
  fill_raft(c, out);
  for (const auto& [name, value] : snapshot.counters) (*out.mutable_counters())[name] = value;
  (*out.mutable_counters())["worker_peer_endpoints"] = snapshot.peers;
  return out;
}

worker::OwnManager own_manager(const Context& c) {
  if (!c.manager)
    return {c.member.locked() && manager::Manager::has_successor(c.paths.manager_dir())};
  const manager::ManagerStatus status = c.manager->manager().status();
  return {status.generation.has_value(), status.generation, status.paused};
}

bool knows_other_managers(const Context& c) {
  if (c.worker->session().reachable()) return true;
  const Identity& self = c.member.self();
  const auto& cluster = c.worker->worker().cluster();
  if (!cluster) return self.managers.size() > 1;
  return std::ranges::any_of(cluster->managers,
                             [&self](const manager::Node& node) { return node.id != self.node; });
}

}  // namespace shoal::node
