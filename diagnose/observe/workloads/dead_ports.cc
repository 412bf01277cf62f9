#include "diagnose/observe/workloads/dead_ports.h"

#include "diagnose/observe/host.h"
#include "diagnose/observe/trace/listeners.h"
#include "diagnose/verdict/trace/published_ports.h"
#include "worker/host/publish/publish.h"

namespace shoal::diagnose {
namespace {

// A project's task DNATs its published TCP ports to the address of its own name.
bool forwards_to_own_name(const containers::ContainerSpec& spec) {
  return !spec.networks().empty() && !spec.networks(0).spec().names().links().empty();
}

// A host port is forwarded to a task's gateway endpoint, and not to those of the managers.
std::vector<Ip> task_overlay_addresses(const containers::Container& container) {
  std::vector<Ip> out;
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    const auto is_it = [&](const auto& each) { return each.endpoint_id() == endpoint.id(); };
    if (std::ranges::none_of(container.spec().networks(), is_it)) continue;
    for (const std::string& text : endpoint.addresses()) {
      if (const Result<Ip> ip = Ip::parse(text.substr(0, text.find('/')))) out.push_back(*ip);
    }
  }
  return out;
}

void add_host_ports(const containers::Container& container, PublishingContainer& out) {
  const std::vector<Ip> overlay_addresses = task_overlay_addresses(container);
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    for (const std::string& text : endpoint.ports()) {
      const Result<worker::PortBinding> binding = worker::parse_port_binding(text);
      if (!binding || binding->protocol == PortProtocol::kSctp) continue;
      const bool to_own_name =
          binding->protocol == PortProtocol::kTcp && forwards_to_own_name(container.spec());
      const PortRange& targets = binding->port;
      const int offset = binding->is_routed() ? 0 : binding->host.first - targets.first;
      for (int target = targets.first; target <= targets.last; ++target) {
        out.ports.push_back({.published = static_cast<uint16_t>(target + offset),
                             .target = static_cast<uint16_t>(target),
                             .udp = binding->protocol == PortProtocol::kUdp,
                             .optional = container.spec().publish_all(),
                             .bypassed = to_own_name ? std::vector<Ip>() : overlay_addresses});
      }
    }
  }
}

// Runs on the strand. Returns false for a task that gets no traffic, because it starts or stops.
bool add_mesh_ports(const RunningParts& parts, const containers::ContainerSpec& spec,
                    PublishingContainer& out) {
  const auto service_id = spec.labels().find("com.docker.swarm.service.id");
  const auto task_id = spec.labels().find("com.docker.swarm.task.id");
  if (parts.worker == nullptr || service_id == spec.labels().end() ||
      task_id == spec.labels().end())
    return true;
  const worker::Catalogue& catalogue = parts.worker->worker().catalogue();
  const auto service = catalogue.services().find(manager::ServiceId(service_id->second));
  if (service == catalogue.services().end()) return false;
  const auto backend = service->second->backends.find(manager::TaskId(task_id->second));
  if (backend == service->second->backends.end()) return false;
  const bool to_own_name = forwards_to_own_name(spec);
  for (const auto& [id, addresses] : backend->addresses) {
    const auto network = catalogue.networks().find(id);
    if (network == catalogue.networks().end() || !network->second->spec.ingress) continue;
    for (const manager::ServicePort& port : service->second->ports) {
      if (port.protocol == manager::Protocol::kSctp) continue;
      const bool udp = port.protocol == manager::Protocol::kUdp;
      out.ports.push_back(
          {port.published, port.target, udp, to_own_name && !udp ? std::vector<Ip>() : addresses});
    }
  }
  return true;
}

bool may_forward_packets(const containers::ContainerSpec& spec) {
  return spec.privileged() || std::ranges::any_of(spec.cap_add(), [](const std::string& name) {
           return name == "ALL" || name.ends_with("NET_ADMIN");
         });
}

}  // namespace

Status add_dead_ports(const AgentContext& node, const containers::Container& container,
                      const vxlan::NamespaceFd& netns, agent::Symptoms& out) {
  const containers::ContainerStatus& status = container.status();
  PublishingContainer facts;
  const bool gets_traffic = out.service().empty() ? !status.stopped() : node.strand.call([&] {
    return add_mesh_ports(node.parts(), container.spec(), facts);
  });
  add_host_ports(container, facts);
  if (!gets_traffic || facts.ports.empty()) return ok_status();
  facts.host = read_hostname();
  facts.service = out.service();
  facts.name = facts.service.empty() ? out.name() : out.name().substr(0, out.name().rfind('.'));
  facts.uptime = node.clock.wall() - WallTime{status.started_at()};
  facts.excused = status.health() == "starting" || may_forward_packets(container.spec());
  std::vector<agent::ListeningSocket> sockets;
  const auto read = [&]() -> Status {
    sockets = SHOAL_TRY(list_listeners(false));
    const auto is_udp = [](const PublishingContainer::Port& port) { return port.udp; };
    if (std::ranges::none_of(facts.ports, is_udp)) return ok_status();
    if (const auto udp = list_listeners(true)) {
      sockets.insert(sockets.end(), udp->begin(), udp->end());
    } else {  // The kernel lacks udp_diag.
      std::erase_if(facts.ports, is_udp);
    }
    return ok_status();
  };
  SHOAL_TRY(vxlan::run_in_namespace(netns, read));
  for (Finding& finding : judge_published_ports(facts, sockets))
    *out.add_dead_ports() = std::move(finding);
  return ok_status();
}

}  // namespace shoal::diagnose
