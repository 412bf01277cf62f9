#include "worker/host/local/needed_addresses.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "model/ipam/node_addresses.h"
#include "worker/dns/policy/resolv_conf.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxResolvConfBytes = size_t{64} << 10;
constexpr char kResolvedUpstreams[] = "/run/systemd/resolve/resolv.conf";

void add_servers_of(const std::string& path, std::vector<Ip>& out) {
  const Result<std::string> text = read_file(path, kMaxResolvConfBytes);
  if (!text) return;
  for (const dns::UpstreamAddress& server : dns::upstreams_of_resolv_conf(*text)) {
    out.push_back(server.socket.ip);
  }
}

}  // namespace

std::vector<Ip> read_name_servers(const std::string& resolv_conf,
                                  const std::vector<ZonedIp>& configured) {
  const Ip resolved_stub = Ip::v4({127, 0, 0, 53});
  // A configuration that was written for Docker means the default bridge by this address.
  const Ip default_bridge = Ip::v4({172, 17, 0, 1});
  std::vector<Ip> out;
  add_servers_of(resolv_conf, out);
  if (std::ranges::count(out, resolved_stub) != 0) add_servers_of(kResolvedUpstreams, out);
  for (const ZonedIp& server : configured) {
    if (server.ip != default_bridge) out.push_back(server.ip);
  }
  std::erase_if(out, [](const Ip& ip) { return ip.is_loopback() || ip.is_link_local(); });
  return out;
}

bool is_on_own_bridge(const Book& book, const Ip& address) {
  for (const manager::Network* network : book.networks()) {
    if (network->spec.driver != "bridge") continue;
    for (const manager::Subnet& subnet : network->subnets) {
      if (!subnet.prefix.contains(address)) continue;
      const auto holds = [&address](const manager::Endpoint* endpoint) {
        return std::ranges::count(endpoint->addresses, address, &Prefix::ip) != 0;
      };
      return subnet.gateway == address ||
             std::ranges::any_of(book.endpoints_of(network->id), holds);
    }
  }
  return false;
}

std::vector<Prefix> outside_name_servers(const LocalPorts& ports, const Book& book) {
  std::vector<Prefix> out;
  if (!ports.name_servers) return out;
  for (const Ip& server : ports.name_servers()) {
    if (!is_on_own_bridge(book, server)) out.push_back(manager::host_route_to(server));
  }
  return out;
}

std::vector<Prefix> needed_addresses(const LocalPorts& ports, const Book& book,
                                     const WorkloadPolicies& policies) {
  std::vector<Prefix> out = outside_name_servers(ports, book);
  if (policies.catalogue() == nullptr) return out;
  for (const auto& [id, node] : policies.catalogue()->nodes()) {
    for (const Ip& address : manager::underlay_addresses(node.addresses)) {
      out.push_back(manager::host_route_to(address));
    }
  }
  return out;
}

}  // namespace shoal::worker
