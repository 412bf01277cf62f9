#include "worker/overlay/reconcile/placement.h"

#include <algorithm>

#include "model/nat.h"
#include "worker/overlay/reconcile/guarded.h"
#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

Status check_endpoint(const LocalEndpoint& endpoint, const OverlaySettings& settings,
                      const std::set<ClaimKey>& taken) {
  if (endpoint.mac.is_zero()) return invalid_argument("the endpoint has no MAC address");
  if (taken.contains(vxlan::port_name(endpoint.id))) {
    return already_exists("two endpoint IDs begin with the same " +
                          std::to_string(vxlan::kPortIdLength) + " characters");
  }
  if (taken.contains(endpoint.mac)) {
    return already_exists("MAC address " + endpoint.mac.str() + " is used by two endpoints");
  }
  if (settings.mtu < kMinMtuV4) {
    return invalid_argument("the underlay's MTU leaves " + std::to_string(settings.mtu) +
                            " bytes for the network, but IPv4 needs " + std::to_string(kMinMtuV4));
  }
  for (const Prefix& address : endpoint.addresses) {
    if (taken.contains(address.ip)) {
      return already_exists("address " + address.ip.str() + " is used by two endpoints");
    }
    const bool needs_ipv6 =
        address.ip.is_v6() && !settings.network.ingress && !endpoint.established;
    if (needs_ipv6 && !settings.no_ipv6.empty()) return invalid_argument(settings.no_ipv6);
  }
  return ok_status();
}

// Returns why the endpoint cannot be reached, or nothing.
std::string check_remote(const RemoteEndpoint& remote, const OverlaySettings& settings) {
  const Ip& local = settings.local;
  // A relay connects the families if either node is known by its virtual address.
  const bool relayed = manager::is_virtual(remote.vtep) || manager::is_virtual(settings.vtep);
  if (remote.vtep.family() != local.family() && !relayed) {
    return "its node uses a different address family than this node (" + local.str() + ")";
  }
  if (remote.vtep.is_unspecified() || remote.vtep.is_multicast()) {
    return "its node's address is invalid";
  }
  if (remote.mac.is_zero() || (remote.mac.bytes()[0] & 1) != 0) return "its MAC address is invalid";
  return {};
}

}  // namespace

std::vector<ClaimKey> claim_keys(const LocalEndpoint& endpoint) {
  std::vector<ClaimKey> keys = {endpoint.mac, vxlan::port_name(endpoint.id)};
  for (const auto* addresses : {&endpoint.addresses, &endpoint.link_local}) {
    for (const Prefix& address : *addresses) keys.emplace_back(address.ip);
  }
  return keys;
}

std::vector<ClaimKey> claim_keys(const RemoteEndpoint& remote) {
  std::vector<ClaimKey> keys(remote.ips.begin(), remote.ips.end());
  keys.emplace_back(remote.mac);
  if (std::ranges::any_of(remote.ips, &Ip::is_v6)) keys.emplace_back(link_local_of(remote.mac));
  return keys;
}

OverlayPlacement place(const LocalEndpoint& endpoint, const OverlaySettings& settings,
                       std::set<ClaimKey>& taken) {
  OverlayPlacement out;
  out.entries.guarded = {guard_member(endpoint)};
  const Status checked = check_endpoint(endpoint, settings, taken);
  if (!checked.ok()) {
    out.errors = {checked.error()};
    return out;
  }
  out.accepted = true;
  for (ClaimKey& key : claim_keys(endpoint)) {
    if (!endpoint.gate || !std::holds_alternative<std::string>(key)) taken.insert(std::move(key));
  }
  return out;
}

OverlayPlacement place(const RemoteEndpoint& remote, const OverlaySettings& settings,
                       const TunnelKeys& keys, std::set<ClaimKey>& taken) {
  const OverlayNetwork& network = settings.network;
  OverlayPlacement out;
  OverlayEntries& entries = out.entries;
  if (network.lan.spoof_check) entries.guarded = guard_members(remote);
  if (remote.vtep == settings.vtep) return out;  // ours: a table that is behind
  const auto refuse = [&](const std::string& why) {
    out.errors.push_back(invalid_argument("the endpoint with MAC " + remote.mac.str() + " at " +
                                          remote.vtep.str() + " on network " + network.name +
                                          " is ignored: " + why));
  };
  std::string invalid = check_remote(remote, settings);
  if (invalid.empty() && !taken.insert(remote.mac).second) {
    invalid = "another endpoint has that MAC address";
  }
  if (!invalid.empty()) {
    refuse(invalid);
    return out;
  }
  const auto key = keys.find({remote.node, remote.vtep});
  out.keyless = network.encrypted && key == keys.end();
  if (out.keyless) return out;
  out.accepted = true;
  // A standby tunnel has its table before the bridge sends it the first frame.
  if (accepts(network, PathTransport::kTunnel) && key != keys.end()) {
    entries.tunnel_hosts.emplace_back(remote.mac, key->second);
  }
  std::string answering = uplink_name(network, transport_of(network));
  if (transport_of(network) == PathTransport::kTunnel) {
    entries.fdb.push_back({answering, remote.mac, {}});
    answering = vxlan::kBridgeName;
  } else {
    entries.fdb.push_back({answering, remote.mac, remote.vtep});
  }
  const bool ipv6 = settings.no_ipv6.empty();
  for (const Ip& ip : remote.ips) {
    if (ip.is_v6() && !ipv6) continue;
    if (!taken.insert(ip).second) {
      // Nobody gives link-local ones: the first is found by it.
      if (!ip.is_link_local()) refuse("another endpoint has the address " + ip.str());
      continue;
    }
    // Nothing sends ARP or ND on the ingress network: the host has its own entries for the tasks,
    // and they reply to the MAC that a connection came from.
    if (!network.ingress) entries.neighs.push_back({answering, ip, remote.mac});
  }
  // Multicast to ff02::/16 comes from the sender's link-local address, and replies go there.
  if (replicates(network) && ipv6 && std::ranges::any_of(remote.ips, &Ip::is_v6)) {
    const Ip link_local = link_local_of(remote.mac);
    if (taken.insert(link_local).second) {
      entries.neighs.push_back({answering, link_local, remote.mac});
    }
  }
  return out;
}

vxlan::DesiredEndpoint desired_endpoint(const LocalEndpoint& endpoint,
                                        const OverlaySettings& settings) {
  vxlan::DesiredEndpoint desired;
  desired.id = endpoint.id;
  desired.network = endpoint.network;
  desired.ifname = endpoint.ifname;
  desired.mac = endpoint.mac;
  desired.mtu = settings.mtu;
  if (accepts(settings.network, PathTransport::kTunnel)) {
    desired.gso_max_size = tunnel_gso_size(settings.mtu);
  }
  desired.addresses = endpoint.addresses;
  desired.addresses.insert(desired.addresses.end(), endpoint.link_local.begin(),
                           endpoint.link_local.end());
  if (!settings.no_ipv6.empty()) {
    std::erase_if(desired.addresses, [](const Prefix& address) { return address.ip.is_v6(); });
  }
  // A task only replies on the ingress network, so a route would just hide these addresses from it.
  if (!settings.network.ingress) desired.subnets = settings.network.subnets;
  desired.sysctls = endpoint.sysctls;
  share_routes(endpoint.siblings, desired);
  return desired;
}

}  // namespace shoal::worker
