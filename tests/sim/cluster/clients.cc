#include "tests/sim/cluster/clients.h"

#include <algorithm>
#include <optional>

namespace shoal::cluster_sim {
namespace {

constexpr uint64_t kPacketsPerRequest = 5;

// Returns the host that the kernel of `from` sends a remote address to.
std::optional<HostIndex> next_hop(Cluster& cluster, HostIndex from, const Ip& address) {
  const std::optional<NodeId> node = cluster.machine(from).kernel.node_of(address);
  return node ? cluster.network().host_of(*node) : std::nullopt;
}

bool serves(Cluster& cluster, HostIndex host, const Ip& address) {
  return std::ranges::any_of(cluster.machine(host).containerd.containers, [&](const auto& each) {
    return each.second.serves(cluster.world().now()) &&
           std::ranges::count(each.second.addresses, address) > 0;
  });
}

}  // namespace

std::string send_request(Cluster& cluster, HostIndex host, uint16_t port) {
  const KernelTables& kernel = cluster.machine(host).kernel;
  if (!kernel.ports.contains(port) || !kernel.ingress_address) return "the port is closed";
  const std::vector<Ip> backends = kernel.backends(port);
  if (backends.empty()) return "the port has no backend";
  return send_request_to(cluster, host, backends[cluster.world().rng().below(backends.size())]);
}

std::string send_request_to(Cluster& cluster, HostIndex host, const Ip& backend) {
  KernelTables& kernel = cluster.machine(host).kernel;
  if (!kernel.ingress_address) return "the port is closed";
  if (serves(cluster, host, backend)) return "";
  const std::optional<HostIndex> target = next_hop(cluster, host, backend);
  if (!target) return "no route to " + backend.str();
  kernel.sent_packets += kPacketsPerRequest;
  const Network& network = cluster.network();
  if (!network.passes(host, *target, kDataPort) || !network.passes(*target, host, kDataPort)) {
    return host_name(*target) + " is unreachable";
  }
  if (!serves(cluster, *target, backend)) return "nothing listens on " + backend.str();
  if (next_hop(cluster, *target, *kernel.ingress_address) != host) {
    return host_name(*target) + " has no route for the reply";
  }
  return "";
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
