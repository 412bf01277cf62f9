#include "worker/service/ingress/ipv4_fallback.h"

#include <algorithm>

#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/types/state.h"

namespace shoal::worker {
namespace {

Result<uint32_t> read_overlay_mtu(const std::string& run_dir, const NetworkId& network) {
  const vxlan::NamespaceFd netns =
      SHOAL_TRY(vxlan::NamespaceFd::open(run_dir + "/netns/" + vxlan::namespace_name(network)));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(netns));
  return SHOAL_TRY(vxlan::get_link(socket, std::string(vxlan::kBridgeName))).mtu;
}

bool is_ipv6_subnet(const Prefix& subnet) { return subnet.ip.is_v6(); }

PublishedService without_ipv6_backends(PublishedService service) {
  for (SharedList<Ip>* ips : {&service.backends, &service.missing, &service.local}) {
    ips->erase_if([](const Ip& ip) { return ip.is_v6(); });
  }
  return service;
}

}  // namespace

IngressState Ipv4Fallback::filter(IngressState state) {
  state_ = std::move(state);
  return filtered();
}

bool Ipv4Fallback::applies() const { return too_narrow_ || !vxlan::kernel_has_ipv6(); }

IngressState Ipv4Fallback::filtered() {
  IngressState out = state_;
  if (!applies() || std::ranges::none_of(out.subnets, is_ipv6_subnet)) return out;
  std::erase_if(out.subnets, is_ipv6_subnet);
  out.neighbours.erase_if([](const auto& neighbor) { return neighbor.first.is_v6(); });
  out.tasks.clear();
  for (IngressTask task : state_.tasks) {
    task.tables.v6.reset();
    out.tasks.push_back(std::move(task));
  }
  const auto [before, after] = PublishedServices::between(unfiltered_, state_.services);
  for (const auto& service : before) services_.erase(service->id);
  for (const auto& service : after) services_.put(without_ipv6_backends(*service));
  unfiltered_ = state_.services;
  out.services = services_;
  return out;
}

bool Ipv4Fallback::review(bool look) {
  crossed_ = false;
  if (!vxlan::kernel_has_ipv6() || std::ranges::none_of(state_.subnets, is_ipv6_subnet)) {
    measured_ = NetworkId();
    health_.clear();
    return std::exchange(too_narrow_, false);
  }
  if (!look && measured_ == state_.network) return false;
  // The network's namespace appears with the first endpoint.
  const Result<uint32_t> mtu = read_overlay_mtu(run_dir_, state_.network);
  if (!mtu) return false;
  const bool changed = too_narrow_ != (*mtu < kMinMtuV6);
  too_narrow_ = *mtu < kMinMtuV6;
  crossed_ = changed && measured_ == state_.network;
  measured_ = state_.network;
  if (too_narrow_) {
    health_.raise({Code::kRoutingMeshIpv4Only,
                   "published ports refuse IPv6 clients, because the underlay leaves an MTU of " +
                       std::to_string(*mtu) + " for the ingress network and IPv6 needs 1280",
                   "raise the MTU between the nodes by " + std::to_string(kMinMtuV6 - *mtu) +
                       " bytes, or recreate the ingress network without --ipv6"});
  } else {
    health_.clear();
  }
  return changed;
}

}  // namespace shoal::worker
