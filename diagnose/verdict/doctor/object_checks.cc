#include "diagnose/verdict/doctor/object_checks.h"

#include <map>
#include <set>

#include "base/types/format.h"
#include "base/types/ip.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr double kNearlyFull = 0.9;

struct AddressUse {
  Words subnets;
  uint64_t size = 0;
  uint64_t used = 0;

  bool nearly_full() const {
    return static_cast<double>(used) >= kNearlyFull * static_cast<double>(size);
  }
  std::string text() const { return std::to_string(used) + " of " + std::to_string(size); }
};

// The usage covers the whole subnet, but automatic addresses come only from the range.
AddressUse use_of_range(const control::InspectNetworkResponse& network,
                        const common::Subnet& subnet, const Prefix& whole, const Prefix& range) {
  std::set<Ip> reserved{whole.first()};
  if (whole.ip.is_v4()) reserved.insert(whole.last());
  if (const auto gateway = Ip::parse(subnet.gateway())) reserved.insert(*gateway);
  for (const auto& [name, address] : subnet.aux_addresses()) {
    if (const auto ip = Ip::parse(address)) reserved.insert(*ip);
  }
  AddressUse use{.subnets = {"the range " + subnet.ip_range()}};
  use.size = static_cast<uint64_t>(std::min<unsigned __int128>(range.size(), UINT32_MAX)) -
             static_cast<uint64_t>(
                 std::ranges::count_if(reserved, [&](const Ip& ip) { return range.contains(ip); }));
  for (const common::Endpoint& endpoint : network.endpoints()) {
    for (const std::string& address : endpoint.addresses()) {
      const auto parsed = Prefix::parse(address);
      if (parsed && range.contains(parsed->ip)) ++use.used;
    }
  }
  return use;
}

AddressUse use_of_subnet(const control::InspectNetworkResponse& network,
                         const common::SubnetUsage& usage, const Prefix& whole) {
  for (const common::Subnet& subnet : network.network().subnets()) {
    const auto range = Prefix::parse(subnet.ip_range());
    if (range && subnet.subnet() == usage.subnet()) {
      return use_of_range(network, subnet, whole, *range);
    }
  }
  // A full subnet reuses quarantined addresses, so these count as free.
  return {{usage.subnet()}, std::min<uint64_t>(usage.size(), UINT32_MAX), usage.used()};
}

std::string full_subnet_remedy(const common::Network& network) {
  const std::string reference = reference_to(network.spec().name(), network.id());
  if (network.spec().driver() == "overlay") {
    return format(
        "Choose an unused subnet, and add it with `shoal network update --subnet-add SUBNET {}`",
        reference);
  }
  return "Remove endpoints that are not needed (`shoal network inspect " + reference +
         "` lists them), or recreate the network with a larger --subnet";
}

}  // namespace

Findings judge_subnets(const control::InspectNetworkResponse& network) {
  std::map<Family, AddressUse> families;
  for (const common::SubnetUsage& usage : network.usage()) {
    const auto whole = Prefix::parse(usage.subnet());
    if (!whole) continue;
    const AddressUse use = use_of_subnet(network, usage, *whole);
    AddressUse& total = families[whole->ip.family()];
    total.subnets.push_back(use.subnets.front());
    total.size += use.size;
    total.used += use.used;
  }
  const std::string& name = network.network().spec().name();
  Findings findings;
  for (const auto& [family, use] : families) {
    if (use.size == 0 || !use.nearly_full()) continue;
    const bool full = use.used >= use.size;
    const std::string kind = family == Family::kV4 ? "IPv4" : "IPv6";
    diagnose::FindingText text =
        as_sentences({"Network \"" + name + "\" has " +
                          (full ? "no free " + kind + " address"
                                : "used " + use.text() + " " + kind + " addresses"),
                      full_subnet_remedy(network.network()),
                      {use.text() + " addresses in " + listed(use.subnets) + " are in use"}});
    findings.push_back(full ? diagnose::error_finding(Code::kSubnetFull, std::move(text))
                            : diagnose::warning_finding(Code::kSubnetFull, std::move(text)));
  }
  return findings;
}

Findings judge_pools(const control::InspectClusterResponse& cluster,
                     const control::ListNetworksResponse& networks) {
  constexpr uint32_t kBits = 32;
  if (cluster.mask_length_v4() == 0 || cluster.mask_length_v4() > kBits) return {};
  const uint32_t host_bits = kBits - cluster.mask_length_v4();
  AddressUse use;  // in subnets of the default size
  for (const std::string& text : cluster.address_pools()) {
    const auto pool = Prefix::parse(text);
    if (!pool || !pool->ip.is_v4()) continue;
    use.subnets.push_back(text);
    use.size += static_cast<uint64_t>(pool->size() >> host_bits);
    std::set<uint64_t> partly_used;
    for (const common::Network& network : networks.networks()) {
      if (network.spec().driver() != "overlay") continue;
      for (const common::Subnet& each : network.subnets()) {
        const auto subnet = Prefix::parse(each.subnet());
        if (!subnet || !subnet->ip.is_v4() || !pool->overlaps(*subnet)) continue;
        use.used += static_cast<uint64_t>(std::min(subnet->size(), pool->size()) >> host_bits);
        if (subnet->length <= cluster.mask_length_v4()) continue;
        partly_used.insert(static_cast<uint64_t>(subnet->ip.number() >> host_bits));
      }
    }
    use.used += partly_used.size();
  }
  if (use.size == 0 || !use.nearly_full()) return {};
  return {diagnose::make_finding(
      Code::kPoolFull,
      as_sentences({std::string("The cluster's address pools have room for ") +
                        (use.used >= use.size ? "no further network"
                                              : "only " + counted(use.size - use.used, "network")),
                    "Remove unused networks (`shoal network ls` lists them), or give new networks "
                    "a --subnet outside the pools",
                    {use.text() + " subnets of size /" + std::to_string(cluster.mask_length_v4()) +
                     " in " + listed(use.subnets) + " are in use"}}))};
}

}  // namespace shoal::diagnose::doctor
