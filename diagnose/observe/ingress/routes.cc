#include <algorithm>

#include "base/runtime/strand.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/flows/policy_hops.h"
#include "diagnose/observe/flows/policy_view.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/observe/ingress/port_rules.h"
#include "worker/host/local/published.h"

namespace shoal::diagnose {
namespace {

using agent::Catalog;
using agent::TracePublishedPortRequest;
using agent::TracePublishedPortResponse;

constexpr int kMaxListedPorts = 16;

void add_catalog_service(const manager::ServiceView& view, Catalog::Service& out) {
  out.set_id(view.id.str());
  out.set_name(view.name);
  for (const Ip& address : view.floating) out.add_floating_ips(address.str());
  for (const manager::ServiceView::Network& network : view.networks) {
    Catalog::ServiceNetwork& added = *out.add_networks();
    added.set_id(network.id.str());
    for (const std::string& alias : network.aliases) added.add_aliases(alias);
    for (const Ip& vip : network.vips) added.add_vips(vip.str());
  }
  for (const manager::ServiceView::Backend& backend : view.backends) {
    if (backend.withdrawn) continue;
    Catalog::Backend& added = *out.add_backends();
    added.set_task_id(backend.task.str());
    added.set_node_id(backend.node.str());
    for (const auto& [network, addresses] : backend.addresses) {
      for (const Ip& address : addresses) added.add_addresses(address.str());
    }
  }
  for (const manager::ServicePort& port : view.ports) {
    Catalog::Port& added = *out.add_ports();
    added.set_published(port.published);
    added.set_target(port.target);
    added.set_protocol(std::string(manager::to_string(port.protocol)));
    if (port.address) added.set_address(port.address->str());
  }
}

void fill_catalog(const worker::Worker& worker, Catalog& out) {
  if (const auto& cluster = worker.cluster()) out.set_node_id(cluster->node.id.str());
  for (const auto& [id, node] : worker.catalogue().nodes()) {
    Catalog::Node& added = *out.add_nodes();
    added.set_id(id.str());
    added.set_hostname(node.description.hostname);
    if (const auto& gossip = node.addresses.gossip) {
      added.set_address(gossip->ip.str());
      added.set_gossip_port(gossip->port);
    }
    if (const auto& vtep = node.addresses.data_path) added.set_data_path_address(vtep->str());
  }
  for (const auto& [id, network] : worker.catalogue().networks()) {
    Catalog::Network& added = *out.add_networks();
    added.set_id(id.str());
    added.set_name(network->spec.name);
    added.set_attachable(network->spec.attachable);
    added.set_ingress(network->spec.ingress);
  }
  for (const auto& [id, view] : worker.catalogue().services()) {
    add_catalog_service(*view, *out.add_services());
  }
}

// Adds what the daemon intends to publish, which explains a port that the kernel does not forward.
void add_publications(const RunningParts& parts, const InboundFlow& flow,
                      TracePublishedPortResponse& out) {
  std::vector<manager::Endpoint> endpoints;
  if (parts.worker != nullptr) {
    endpoints =
        parts.worker->worker().sandboxes().table().attached_endpoints(worker::Scope::kOverlay);
    for (const std::string& text : parts.worker->ingress_problems()) out.add_mesh_problems(text);
  }
  if (parts.host != nullptr) {
    std::ranges::move(parts.host->networks().endpoints({}), std::back_inserter(endpoints));
  }
  for (const manager::Endpoint& endpoint : endpoints) {
    for (const worker::PortBinding& binding : worker::bindings_of(endpoint)) {
      if (binding.protocol == flow.protocol && binding.host.first <= flow.to.port &&
          flow.to.port <= binding.host.last) {
        out.set_publisher(endpoint.spec.name);
        out.add_publisher_addresses(binding.host_ip.str());
        const std::string host = binding.host_ip.str();
        if (host == out.address() ||
            (binding.host_ip.is_unspecified() && out.publisher_id().empty())) {
          out.set_publisher_id(endpoint.id.str());
        }
      } else if (out.other_ports_size() < kMaxListedPorts) {
        out.add_other_ports(binding.str());
      }
    }
  }
}

// The other hops would examine the interface of the capturing route, such as a VPN's.
void explain_captured_backend(const std::vector<host_check::NetworkSubnet>& bridges,
                              TracePublishedPortResponse& out) {
  if (out.backends().empty() || out.routing_mesh()) return;
  const Result<Ip> backend = Ip::parse(out.backends(0).address());
  if (!backend) return;
  const std::string host = read_hostname();
  std::optional<Finding> captured = host_check::find_capturing_route(host, bridges, *backend);
  if (!captured) return;
  out.clear_hops();
  *out.add_hops() = host_check::overlap_hop("route", host, std::move(*captured));
}

// The replies of a published port take a detour around the bridge (vxlan/filter/reply_routing.h),
// unless the client has the bridge's own address.
void add_return_route(std::vector<host_check::NetworkSubnet> bridges, const Ip& client,
                      TracePublishedPortResponse& out) {
  if (client.str() == out.address()) return;
  std::erase_if(bridges, [&](const host_check::NetworkSubnet& bridge) {
    return !out.backends().empty() && bridge.taken.front() != client;
  });
  const std::string host = read_hostname();
  std::optional<Finding> hidden = host_check::find_hidden_client(host, bridges, client);
  if (hidden) *out.add_hops() = host_check::overlap_hop("return route", host, std::move(*hidden));
}

Result<TracePublishedPortResponse> trace_published_port(const AgentContext& node,
                                                        const TracePublishedPortRequest& request) {
  TracePublishedPortResponse out;
  if (request.part() == TracePublishedPortRequest::CATALOG) {
    out.mutable_catalog()->set_hostname(read_hostname());
    node.strand.call([&] {
      ObservedWorker* const part = node.parts().worker;
      if (part != nullptr) fill_catalog(part->worker(), *out.mutable_catalog());
      out.mutable_catalog()->set_uses_policy(uses_policy(node.parts()));
    });
    return out;
  }
  if (request.port() == 0 || request.port() > UINT16_MAX) {
    return invalid_argument("invalid port " + std::to_string(request.port()));
  }
  InboundFlow flow;
  flow.to.port = static_cast<uint16_t>(request.port());
  if (request.udp()) flow.protocol = manager::Protocol::kUdp;
  if (!request.address().empty()) flow.to.ip = SHOAL_TRY(Ip::parse(request.address()));
  if (!request.client_address().empty()) {
    flow.client = SHOAL_TRY(Ip::parse(request.client_address()));
  }
  if (request.part() == TracePublishedPortRequest::CONNECT) {
    if (request.udp() || flow.to.ip.is_unspecified()) {
      return invalid_argument("a test connection needs an address and a TCP port");
    }
    *out.mutable_connect() = connect_from_host(flow.to);
    return out;
  }
  if (request.part() != TracePublishedPortRequest::RULES) {
    return unimplemented("this node's shoald is too old for the request");
  }
  SHOAL_TRY(trace_port_rules(flow, read_hostname(), out));
  if (!out.address_is_local()) return out;
  std::vector<host_check::NetworkSubnet> bridges;
  node.strand.call([&] {
    add_publications(node.parts(), flow, out);
    add_published_policy(node.parts(), request, out);
    ObservedHost* const host = node.parts().host;
    if (host != nullptr) bridges = host_check::bridge_subnets(host->networks().book());
  });
  explain_captured_backend(bridges, out);
  if (flow.client) add_return_route(std::move(bridges), *flow.client, out);
  return out;
}

}  // namespace

void add_ingress_trace_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  routes.add(rpc::kTracePublishedPort,
             [node](const TracePublishedPortRequest& request, api::Caller&) {
               return trace_published_port(node, request);
             });
}

}  // namespace shoal::diagnose
