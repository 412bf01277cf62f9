#include "diagnose/observe/metrics/facts.h"

#include <sys/utsname.h>

#include "diagnose/observe/agent.h"
#include "manager/manager.h"
#include "model/nat.h"

namespace shoal::diagnose::metrics {
namespace {

using ServicesByTask = std::map<std::string, std::string, std::less<>>;

void gather_worker(ObservedWorker& part, NodeFacts& out) {
  worker::WorkerSnapshot snapshot = part.worker().snapshot();
  const bool has_session = part.session().reachable();
  if (snapshot.cluster) {
    out.hostname = snapshot.cluster->node.description.hostname;
    // As in `shoal status`, the leader's warnings count only while the session lasts.
    const std::vector<HealthWarning>& warnings = snapshot.cluster->warnings;
    if (has_session) out.warnings.insert(out.warnings.end(), warnings.begin(), warnings.end());
  }
  out.worker = WorkerFacts{has_session, std::move(snapshot.members), std::move(snapshot.counters),
                           part.path_checks()};
  for (const worker::FloatingIpReport& each : part.floating_ips()) {
    out.worker->floating_ips[each.status.address.str()] = each.held_here;
  }
  const worker::Catalogue& catalogue = part.worker().catalogue();
  SiteFacts& site = out.worker->site;
  site.behind_nat = snapshot.cluster && manager::is_behind_nat(snapshot.cluster->node);
  site.tunnels = part.worker().sites().tunnel_paths();
  for (const auto& [id, node] : catalogue.nodes()) site.hostnames[id] = node.description.hostname;
  for (const auto& [id, network] : catalogue.networks()) out.networks.insert(network->spec.name);
  for (const auto& [id, service] : catalogue.services()) out.services.insert(service->name);
}

// A task's endpoint on a local network has no task ID, but its name ends with one.
std::string_view task_of(const manager::Endpoint& endpoint) {
  const std::string_view name = endpoint.spec.name;
  return name.substr(name.rfind('.') + 1);
}

void gather_host(ObservedHost& host, const ServicesByTask& services, NodeFacts& out) {
  out.dns = host.dns_counters();
  for (const manager::Network* network : host.networks().book().networks()) {
    out.networks.insert(network->spec.name);
  }
  for (const worker::Scope scope : {worker::Scope::kOverlay, worker::Scope::kLocal}) {
    for (const auto& [id, endpoint] : host.sandboxes().table().all(scope)) {
      const worker::Attachment& record = endpoint.record;
      if (!endpoint.attached() || record.space.is_host()) continue;
      SandboxFacts& sandbox = out.sandboxes[worker::space_key(record.space)];
      sandbox.netns = record.space;
      sandbox.interfaces.push_back(
          {id.str(), record.ifname, record.network_name, record.endpoint.created_at});
      const auto service = services.find(task_of(record.endpoint));
      if (service != services.end()) sandbox.service = service->second;
    }
  }
}

}  // namespace

NodeFacts gather_facts(const AgentContext& node, const worker::GuardDrops& drops) {
  const RunningParts parts = node.parts();
  NodeFacts out;
  out.warnings = node.warnings();
  if (utsname names{}; uname(&names) == 0) out.hostname = names.nodename;
  if (parts.identity) {
    out.role = parts.identity->role == manager::Role::kManager ? "manager" : "worker";
    out.cluster_id = parts.identity->cluster.str();
    out.certificate = parts.identity->certificate;
  }
  ServicesByTask services;
  if (parts.worker != nullptr) {
    gather_worker(*parts.worker, out);
    for (const auto& [id, task] : parts.worker->worker().catalogue().tasks()) {
      services.emplace(id.str(), task.service_name);
    }
  }
  if (parts.host != nullptr) {
    gather_host(*parts.host, services, out);
    out.dropped_frames = name_dropped_frames(drops, *parts.host);
  }
  if (parts.manager != nullptr) out.manager = parts.manager->metrics();
  return out;
}

}  // namespace shoal::diagnose::metrics
