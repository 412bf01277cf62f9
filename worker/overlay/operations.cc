#include "worker/overlay/operations.h"

#include <algorithm>

#include "base/types/number.h"
#include "model/container/compose_names.h"
#include "model/container/project.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {
namespace {

constexpr char kMtuOption[] = "com.docker.network.driver.mtu";

}  // namespace

EndpointRecord record_of(const Attachment& attachment, const Ip& vtep) {
  EndpointRecord out;
  out.name = attachment.endpoint.spec.name;
  out.aliases = further_names(attachment.endpoint.spec);
  // The tags come first, because a record that is too large loses its last aliases.
  if (manager::has_per_host_name(attachment.endpoint.spec)) {
    out.aliases.emplace(out.aliases.begin(), kPerHostTag);
  }
  if (!attachment.project.empty()) {
    out.aliases.insert(out.aliases.begin(), project_tag(attachment.project));
  }
  for (const Prefix& address : attachment.endpoint.addresses) out.ips.push_back(address.ip);
  for (const Prefix& address : link_local_of(attachment.endpoint.spec)) {
    out.ips.push_back(address.ip);
  }
  // Other nodes then send this node no IPv6 clients of the routing mesh.
  if (!vxlan::kernel_has_ipv6()) std::erase_if(out.ips, [](const Ip& ip) { return ip.is_v6(); });
  out.mac = attachment.endpoint.mac;
  out.vtep = vtep;
  if (attachment.generation) out.rank = {*attachment.generation, attachment.endpoint.version};
  if (!carries_rank(out)) out.rank = {};  // This host must rank it as the others do.
  return out;
}

LocalEndpoint local_endpoint_of(const Attachment& attachment, uint16_t dns_port) {
  const manager::Endpoint& endpoint = attachment.endpoint;
  LocalEndpoint out{.id = endpoint.id,
                    .network = endpoint.network_id,
                    .name = endpoint.spec.name,
                    .ifname = attachment.ifname,
                    .addresses = endpoint.addresses,
                    .mac = endpoint.mac,
                    .space = attachment.space,
                    .dns_port = dns_port,
                    .link_local = link_local_of(endpoint.spec),
                    .gate = attachment.is_gate(),
                    .established = attachment.phase == Attachment::Phase::kAttached,
                    .handed_over = attachment.handed_over};
  // The attach has checked the options.
  auto options = parse_endpoint_options(endpoint.spec.driver_options);
  if (options) out.sysctls = std::move(options->sysctls);
  return out;
}

OverlayNetwork overlay_of(const manager::Network& network) {
  OverlayNetwork out;
  out.id = network.id;
  out.name = network.spec.name;
  out.vni = network.vni;
  for (const manager::Subnet& subnet : network.subnets) {
    out.subnets.push_back(subnet.prefix);
    for (const auto& [name, address] : subnet.aux_addresses) out.floating.push_back(address);
  }
  // The managers have checked the options.
  if (const auto lan = manager::parse_lan_options(network.spec.options)) out.lan = *lan;
  out.driver = network.spec.driver;
  out.internal = network.spec.internal;
  out.ingress = network.spec.ingress;
  out.encrypted = manager::is_encrypted(network.spec);
  out.esp = manager::is_by_esp(network.spec);
  using Stage = manager::NetworkUpdate::Stage;
  const manager::NetworkUpdate& update = network.update;
  if (update.from != update.to &&
      (update.stage == Stage::kCheck || update.stage == Stage::kSwitch)) {
    out.checking = update.stage == Stage::kCheck;
    out.standby = path_transport(out.checking ? update.to : update.from);
    out.update_version = network.version;
  }
  const auto option = network.spec.options.find(kMtuOption);
  if (option != network.spec.options.end()) {
    // The managers checked it; what cannot be read leaves the path's own MTU.
    if (const auto mtu = parse_number<uint32_t>(option->second)) out.underlay_mtu = *mtu;
  }
  return out;
}

std::vector<TunnelHost> tunnel_hosts_of(const std::map<NodeId, manager::Node>& nodes,
                                        const NodeId& self) {
  std::vector<TunnelHost> out;
  const bool virtual_addresses = uses_virtual_addresses(nodes);
  for (const auto& [id, node] : nodes) {
    const std::string& key = node.description.tunnel_key;
    TunnelHost host;
    if (id == self || !node.addresses.data_path || key.size() != host.key.size()) continue;
    host.node = id;
    host.vtep = *node.addresses.data_path;
    host.site = site_of(node, virtual_addresses);
    std::copy(key.begin(), key.end(), host.key.begin());
    out.push_back(host);
  }
  return out;
}

}  // namespace shoal::worker
