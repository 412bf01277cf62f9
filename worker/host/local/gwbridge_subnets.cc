// This file chooses the subnets of the gateway bridge. See gwbridge.h.
#include <algorithm>
#include <array>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "model/ipam/subnet_index.h"
#include "worker/host/local/gwbridge.h"
#include "worker/host/local/needed_addresses.h"

namespace shoal::worker {
namespace {

// These are the options of docker_gwbridge. The interface has a prefix of its own, so that those of
// the overlays are always eth0, eth1 and so on.
manager::NetworkSpec spec_of(const Gwbridge::Settings& settings) {
  manager::NetworkSpec spec;
  spec.name = kGwbridgeName;
  spec.driver = "bridge";
  spec.ipv6 = settings.ipv6;
  spec.options = {{"com.docker.network.bridge.name", std::string(kGwbridgeName)},
                  {"com.docker.network.bridge.enable_icc", "false"},
                  {"com.docker.network.bridge.enable_ip_masquerade", "true"},
                  {"com.docker.network.container_iface_prefix", "gw"}};
  for (const Prefix& subnet : settings.subnets) {
    if (subnet.ip.is_v6() && !settings.kernel_ipv6) continue;
    spec.ipv6 = spec.ipv6 || subnet.ip.is_v6();
    spec.subnets.emplace_back().subnet = subnet;
  }
  return spec;
}

}  // namespace

std::vector<Prefix> Gwbridge::ranges_to_avoid(const std::vector<Prefix>& routes) const {
  std::vector<Prefix> avoid = needed_addresses(ports_, home_.book(), home_.policies);
  std::ranges::copy(ports_.cluster_subnets(), std::back_inserter(avoid));
  std::ranges::copy(routes, std::back_inserter(avoid));
  return avoid;
}

Status Gwbridge::check_pools(const std::vector<Prefix>& routes) const {
  if (!network_.empty() || home_.book().has_room_for(spec_of(settings_), ranges_to_avoid(routes))) {
    return ok_status();
  }
  return resource_exhausted(
      format("the address pools of this host have no subnet left for {}, which connects overlays "
             "to the outside: set gwbridge-subnets or larger default-address-pools in shoald's "
             "configuration, and reload it",
             kGwbridgeName));
}

void Gwbridge::check_subnet(const NamespaceRef& space, const std::function<void(Status)>& done) {
  if (!network_.empty() || home_.way_out(space_key(space)) != nullptr) return done(ok_status());
  ports_.kernel.host_routes(
      lifetime_.guard([this, done](const Result<std::vector<Prefix>>& routes) {
        // A bridge that is being removed still has its route.
        done(routes && !removing_ ? check_pools(*routes) : ok_status());
      }));
}

Result<NetworkId> Gwbridge::create_network(const std::vector<Prefix>& routes) {
  std::vector<Prefix> others = ports_.cluster_subnets();
  others.insert(others.end(), routes.begin(), routes.end());
  for (const Prefix& subnet : settings_.subnets) {
    for (const Prefix& taken : others) {
      if (!manager::route_takes_addresses(taken) || !taken.overlaps(subnet)) continue;
      return conflict("the configured subnet " + subnet.str() + " overlaps " + taken.str() +
                      ", which is a host route or a cluster network: change gwbridge-subnets, or "
                      "remove it to have a subnet allocated");
    }
  }
  SHOAL_TRY(check_pools(routes));
  std::array<uint8_t, 16> random;
  ports_.rng.fill(random);
  const manager::Network network = SHOAL_TRY(
      home_.book().create(spec_of(settings_), NetworkId::from_random(random), ports_.clock.wall(),
                          ranges_to_avoid(routes), Book::Maker::kDaemon));
  log::info("gwbridge", "created network={} subnet={}", network.id.str(),
            network.subnets.front().prefix.str());
  return network.id;
}

}  // namespace shoal::worker
