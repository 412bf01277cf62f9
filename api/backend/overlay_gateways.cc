#include "api/backend/overlay_gateways.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "api/backend/parts.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/strand.h"
#include "base/types/format.h"
#include "model/overlay_client.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/plan/endpoint_mtu.h"
#include "worker/assembly/worker.h"
#include "worker/kernel/client_link.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::api {
namespace {

constexpr char kGatewayDirectory[] = "/gateways";

std::vector<UsedPrefix> nodes_within(const worker::Catalogue& catalogue,
                                     const std::vector<Prefix>& subnets) {
  std::vector<UsedPrefix> out;
  for (const auto& [id, node] : catalogue.nodes()) {
    const auto add = [&](const Ip& ip) {
      const auto contains = [&ip](const Prefix& subnet) { return subnet.contains(ip); };
      if (std::ranges::none_of(subnets, contains)) return;
      out.push_back({{ip, static_cast<uint8_t>(ip.bits())}, "node " + node.description.hostname});
    };
    if (node.addresses.control) add(node.addresses.control->ip);
    if (node.addresses.gossip) add(node.addresses.gossip->ip);
    if (node.addresses.data_path) add(*node.addresses.data_path);
  }
  return out;
}

}  // namespace

Status remove_gateway_namespaces(const std::string& run_dir, const std::set<std::string>& kept) {
  const std::string directory = run_dir + kGatewayDirectory;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    const std::string path = at->path().string();
    if (!kept.contains(path)) SHOAL_TRY(vxlan::delete_namespace(path));
  }
  std::filesystem::remove(directory, error);  // It fails unless the directory is empty.
  return ok_status();
}

// The numbers must differ from an earlier daemon's, whose endpoints may still name their paths.
OverlayGateways::OverlayGateways(ExternalContext context, worker::ContainerNetworks networks)
    : context_(std::move(context)),
      calls_(std::move(networks), context_.parts.stopping),
      next_number_(static_cast<uint64_t>(context_.clock.wall().nanoseconds)) {}

bool OverlayGateways::is_stopping() const { return context_.parts.stopping.stop_requested(); }

std::string OverlayGateways::netns_of(uint64_t number) const {
  const std::filesystem::path directory = context_.run_dir + kGatewayDirectory;
  return (directory / std::to_string(number)).string();
}

Result<worker::Attached> OverlayGateways::attach(const std::string& netns,
                                                 const std::string& network,
                                                 const std::string& kind, const std::string& name,
                                                 std::optional<worker::LeaseClaim> claim,
                                                 rpc::Deadline deadline) const {
  // The attach reports a network that is unknown here, or waits for a new one.
  if (const auto found = calls_.find_network(network); found && found->driver != "overlay") {
    return invalid_argument(format("network {} has the driver {}: expected an attachable overlay",
                                   found->name, found->driver));
  }
  if (!vxlan::NamespaceFd::open(netns)) {
    SHOAL_TRY(make_directories(context_.run_dir + kGatewayDirectory));
    SHOAL_TRY(vxlan::delete_namespace(netns));
    SHOAL_TRY(vxlan::create_namespace(netns));
  }
  control::AttachRequest request;
  request.set_network(network);
  request.set_netns(netns);
  request.set_ifname(worker::kGatewayUplink);
  request.mutable_spec()->set_name(name);
  (*request.mutable_spec()->mutable_driver_options())[manager::kClientOption] = kind;
  return calls_.lease(std::move(request), std::move(claim), deadline);
}

Result<Gateway> OverlayGateways::open(const std::string& network, const std::string& name,
                                      rpc::Deadline deadline) const {
  Gateway gateway{netns_of(next_number())};
  const Result<worker::Attached> attached =
      attach(gateway.netns, network, manager::kVpnClient, name, std::nullopt, deadline);
  if (!attached) {
    close(gateway);
    return attached.error();
  }
  gateway.endpoint = attached->endpoint;
  return gateway;
}

Result<GatewayView> OverlayGateways::read_view(const EndpointId& id) const {
  SHOAL_TRY(context_.parts.require_running());
  worker::Worker* const overlays = context_.parts.worker;
  if (overlays == nullptr && !context_.parts.in_cluster) return not_found(no_cluster().message);
  if (overlays == nullptr) return unavailable("the overlay driver is restarting");
  const worker::Sandboxes& sandboxes = overlays->sandboxes();
  const worker::SandboxEndpoint* const own = sandboxes.table().find(id);
  if (own == nullptr || !own->attached() || own->leaving || own->suspended) {
    return not_found("the endpoint was disconnected from the network");
  }
  const manager::Endpoint& endpoint = own->record.endpoint;
  const auto network = overlays->catalogue().networks().find(endpoint.network_id);
  if (network == overlays->catalogue().networks().end()) {
    return unavailable("this node has not received the network from the managers yet");
  }
  GatewayView view;
  view.network_id = endpoint.network_id;
  view.network_name = network->second->spec.name;
  for (const manager::Subnet& subnet : network->second->subnets) {
    const auto is_of_family = [&subnet](const Prefix& address) {
      return address.ip.family() == subnet.prefix.ip.family();
    };
    if (std::ranges::any_of(endpoint.addresses, is_of_family)) {
      view.subnets.push_back(subnet.prefix);
    }
  }
  view.dns_port = sandboxes.resolvers().port(own->record.space);
  for (const Prefix& address : endpoint.addresses) {
    if (address.ip.is_v4()) view.names.server = address.ip;
  }
  view.names.records = sandboxes.resolvers().client_records(endpoint.network_id);
  view.hidden_nodes = nodes_within(overlays->catalogue(), view.subnets);
  return view;
}

Result<GatewayView> OverlayGateways::describe(const Gateway& gateway) const {
  GatewayView view =
      SHOAL_TRY(context_.strand.call([&] { return read_view(gateway.endpoint.id); }));
  // The MTU follows the paths to the other nodes.
  const vxlan::NamespaceFd netns = SHOAL_TRY(vxlan::NamespaceFd::open(gateway.netns));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(netns));
  const Result<vxlan::Link> link = vxlan::get_link(socket, std::string(worker::kGatewayUplink));
  if (!link) return unavailable(link.error().message);
  view.mtu = link->mtu;
  if (view.mtu < vxlan::kMinLinkMtuV6) {
    std::erase_if(view.subnets, [](const Prefix& subnet) { return subnet.ip.is_v6(); });
  }
  return view;
}

Status OverlayGateways::route(const Gateway& gateway) const {
  const GatewayView view = SHOAL_TRY(describe(gateway));
  const vxlan::NamespaceFd netns = SHOAL_TRY(vxlan::NamespaceFd::open(gateway.netns));
  return worker::route_gateway(netns, view.subnets, view.dns_port);
}

void OverlayGateways::close(const Gateway& gateway) const {
  // If these fail, the driver finds the namespace gone, and releases the lease by itself.
  if (!gateway.endpoint.id.empty()) {
    (void)calls_.release({gateway.endpoint.id});
    (void)calls_.park({gateway.endpoint.id});
  }
  if (const Status deleted = vxlan::delete_namespace(gateway.netns); !deleted) {
    log::warn("gateway", "cannot remove a namespace error={}", deleted.error().message);
  }
}

}  // namespace shoal::api
