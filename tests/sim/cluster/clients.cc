#include "tests/sim/cluster/clients.h"

#include <algorithm>
#include <array>
#include <map>

namespace shoal::cluster_sim {
namespace {

constexpr uint64_t kPacketsPerRequest = 5;
constexpr uint64_t kPacketsOfRetries = 50;

bool serves(Cluster& cluster, HostIndex host, const Ip& address) {
  return std::ranges::any_of(cluster.machine(host).containerd.containers, [&](const auto& each) {
    return !each.second.is_standalone() && each.second.serves(cluster.world().now()) &&
           std::ranges::count(each.second.addresses, address) > 0;
  });
}

// Whether the host's overlay sends the packets for `address` to where the peer really is.
bool has_route(Cluster& cluster, HostIndex host, HostIndex peer, const NetworkId& network,
               const Ip& address) {
  const Machine& own = cluster.machine(host);
  const Machine& other = cluster.machine(peer);
  const worker::RemoteEndpoint* const route = own.kernel.route_to(network, address);
  if (route == nullptr || route->node != other.node.id) return false;
  const HostPort real{cluster.network().address_of(peer), own.kernel.vtep.port};
  if (other.kernel.vtep != real) return false;
  if (!own.kernel.is_encrypted(network)) return route->vtep == real.ip;
  // The tunnel also tries a claimed address, where its handshake then succeeds.
  const worker::TunnelHost& known = own.data_plane.tunnel_peers.at(other.node.id);
  return known.vtep == real.ip || known.claimed_vtep == real.ip;
}

}  // namespace

std::string describe(Way way) {
  constexpr std::array kTexts = {"the mesh", "a virtual IP", "round-robin DNS", "DNS"};
  return kTexts.at(static_cast<size_t>(way));
}

std::string describe(Delivery delivery) {
  constexpr std::array kTexts = {"the task answers",
                                 "the port or name leads nowhere",
                                 "there is no route",
                                 "the tunnel lacks a key",
                                 "one host drops the other's transport",
                                 "the host is unreachable",
                                 "no task of the service listens",
                                 "the reply has no route"};
  return kTexts.at(static_cast<size_t>(delivery));
}

Client client_outside(Cluster& cluster, HostIndex host) {
  const KernelTables& kernel = cluster.machine(host).kernel;
  return {host, kernel.ingress_network, kernel.ingress_address};
}

std::vector<Client> clients_inside(Cluster& cluster, HostIndex host) {
  const KernelTables& kernel = cluster.machine(host).kernel;
  std::map<NetworkId, std::vector<const worker::LocalEndpoint*>> attached;
  const auto& networks = cluster.catalogue(host)->networks();
  for (const auto& [id, endpoint] : kernel.local) {
    const auto network = networks.find(endpoint.network);
    if (network != networks.end() && !network->second->spec.ingress)
      attached[endpoint.network].push_back(&endpoint);
  }
  const auto turn = static_cast<size_t>((cluster.world().now() - Instant()) / 1min);
  std::vector<Client> clients;
  clients.reserve(attached.size());
  for (const auto& [network, endpoints] : attached) {
    const worker::LocalEndpoint& chosen = *endpoints[turn % endpoints.size()];
    clients.push_back({host, network, chosen.addresses.front().ip, &chosen.space});
  }
  return clients;
}

std::vector<Way> ways_to(const manager::Service& service, const Client& client) {
  if (client.space == nullptr)
    return service.has_ingress() ? std::vector{Way::kMesh} : std::vector<Way>();
  if (std::ranges::count(service.spec.task.networks, client.network,
                         &manager::NetworkUse::network) == 0)
    return {};
  const bool vip = service.spec.endpoint_mode == manager::EndpointMode::kVip;
  return {vip ? Way::kVirtualIp : Way::kRoundRobin, Way::kTaskList};
}

std::vector<Ip> destinations(Cluster& cluster, const Client& client,
                             const manager::Service& service, Way way) {
  const Machine& machine = cluster.machine(client.host);
  if (way == Way::kMesh) return machine.kernel.backends(service.ports.front().published);
  const std::string name = (way == Way::kTaskList ? "tasks." : "") + service.spec.name;
  std::vector<Ip> answer = machine.data_plane.resolve(*client.space, name);
  if (way != Way::kVirtualIp || answer.empty()) return answer;
  const std::vector<Ip>* const backends = machine.kernel.backends(*client.space, answer.front());
  return backends == nullptr ? std::vector<Ip>() : *backends;
}

bool has_key(const Machine& own, const Machine& peer) {
  const auto found = own.data_plane.tunnel_peers.find(peer.node.id);
  return found != own.data_plane.tunnel_peers.end() &&
         as_text(found->second.key) == peer.node.description.tunnel_key;
}

Delivery deliver(Cluster& cluster, const Client& client, const Ip& address) {
  if (!client.address) return Delivery::kNoAddress;
  if (serves(cluster, client.host, address)) return Delivery::kAnswered;
  const Machine& own = cluster.machine(client.host);
  const Network& network = cluster.network();
  const std::optional<NodeId> node = own.kernel.node_of(client.network, address);
  const std::optional<HostIndex> target = node ? network.host_of(*node) : std::nullopt;
  if (!target) return Delivery::kNoRoute;
  const Machine& peer = cluster.machine(*target);
  // During an update of the network, the reply may travel by another transport than the request.
  const bool there = own.kernel.is_encrypted(client.network);
  const bool back = peer.kernel.overlays.contains(client.network)
                        ? peer.kernel.is_encrypted(client.network)
                        : there;
  if (!network.passes(client.host, *target, there ? kTunnelPort : kDataPort) ||
      !network.passes(*target, client.host, back ? kTunnelPort : kDataPort))
    return Delivery::kUnreachable;
  if (!serves(cluster, *target, address)) return Delivery::kRefused;
  if (own.kernel.disagrees_with(peer.kernel, client.network)) return Delivery::kWrongTransport;
  if ((there || back) && (!has_key(own, peer) || !has_key(peer, own))) return Delivery::kNoKey;
  if (!has_route(cluster, client.host, *target, client.network, address)) return Delivery::kNoRoute;
  return has_route(cluster, *target, client.host, client.network, *client.address)
             ? Delivery::kAnswered
             : Delivery::kNoReturnRoute;
}

std::pair<HostIndex, const worker::LocalEndpoint*> receiver_of(Cluster& cluster, HostIndex host,
                                                               const NetworkId& network,
                                                               const Ip& address) {
  const auto interface_on = [&](HostIndex at) -> const worker::LocalEndpoint* {
    for (const auto& [id, each] : cluster.machine(at).kernel.local) {
      if (each.network == network && each.addresses.front().ip == address) return &each;
    }
    return nullptr;
  };
  if (const worker::LocalEndpoint* const own = interface_on(host)) return {host, own};
  const KernelTables& kernel = cluster.machine(host).kernel;
  const std::optional<NodeId> node = kernel.node_of(network, address);
  const std::optional<HostIndex> target = node ? cluster.network().host_of(*node) : std::nullopt;
  const worker::LocalEndpoint* const found = target ? interface_on(*target) : nullptr;
  if (found == nullptr) return {host, nullptr};
  // An interface ignores frames for the MAC of its address's previous owner.
  for (const worker::RemoteEndpoint& remote : kernel.remote) {
    if (remote.network == network && remote.ips.front() == address && remote.mac == found->mac)
      return {*target, found};
  }
  return {host, nullptr};
}

void retry(Cluster& cluster, const Client& client, Delivery delivery) {
  if (delivery == Delivery::kUnreachable)
    cluster.machine(client.host).kernel.sent_packets += kPacketsOfRetries;
}

std::string send_request(Cluster& cluster, HostIndex host, uint16_t port) {
  const KernelTables& kernel = cluster.machine(host).kernel;
  if (!kernel.ports.contains(port) || !kernel.ingress_address) return "the port is closed";
  const std::vector<Ip> backends = kernel.backends(port);
  if (backends.empty()) return "the port has no backend";
  return send_request_to(cluster, host, backends[cluster.world().rng().below(backends.size())]);
}

std::string send_request_to(Cluster& cluster, HostIndex host, const Ip& backend) {
  if (!serves(cluster, host, backend))
    cluster.machine(host).kernel.sent_packets += kPacketsPerRequest;
  const Delivery delivery = deliver(cluster, client_outside(cluster, host), backend);
  return delivery == Delivery::kAnswered ? "" : describe(delivery) + " (" + backend.str() + ")";
}

Load::Load(Cluster& cluster, HostIndex host, uint16_t port) {
  cluster.world().every(100ms, [&cluster, host, port, log = log_] {
    ++log->sent;
    const std::string failure = send_request(cluster, host, port);
    if (failure.empty()) return;
    log->failures.push_back(cluster.world().now());
    cluster.world().trace("client", host_name(host) + ":" + std::to_string(port) + " " + failure);
  });
}

size_t Load::failed_since(Instant since) const {
  return static_cast<size_t>(log_->failures.end() -
                             std::ranges::lower_bound(log_->failures, since));
}

}  // namespace shoal::cluster_sim
