#include "manager/control/ingress_subnets.h"

#include <algorithm>
#include <bit>
#include <optional>

#include "model/ipam/subnet_plan.h"

namespace shoal::manager::control {
namespace {

// A /18 has 16 addresses for each of 1,000 nodes.
constexpr int kLargeIngressLength = 18;
// The subnet takes an eighth of a pool at most, unless the current nodes need more.
constexpr int kIngressPoolShareBits = 3;
// These are the node's own, and those of a few global services while they are being updated.
constexpr size_t kIngressAddressesPerNode = 8;

std::optional<Prefix> last_free_ingress_subnet(const Prefix& pool, uint8_t length,
                                               const IntervalSet& taken) {
  const IntervalSet::Number size = Prefix{pool.ip, length}.size();
  for (auto end = pool.last().number() + 1; end > pool.first().number(); end -= size) {
    const Prefix subnet{Ip::from_number(Family::kV4, end - size), length};
    if (!taken.overlapping(end - size, end - 1)) return subnet;
  }
  return std::nullopt;
}

}  // namespace

std::vector<SubnetSpec> choose_ingress_subnets(const Store& store, std::span<const Prefix> avoid) {
  const Cluster& cluster = *store.cluster();
  IntervalSet taken;
  const auto take = [&taken](const Prefix& prefix) {
    if (prefix.ip.is_v4()) taken.insert(prefix.first().number(), prefix.last().number());
  };
  std::ranges::for_each(avoid, take);
  for (const Network* network : store.networks()) {
    for (const Subnet& subnet : network->subnets) take(subnet.prefix);
  }
  const int needed =
      32 - static_cast<int>(std::bit_width(store.nodes().size() * kIngressAddressesPerNode));
  const int usual_length = std::min(cluster.mask_length_v4, kDefaultMaskLengthV4);
  // A subnet size that the user has chosen applies as long as it is large enough.
  const bool has_default_size = cluster.mask_length_v4 == kDefaultMaskLengthV4;
  for (int length = has_default_size ? kLargeIngressLength : needed; length < usual_length;
       ++length) {
    for (const Prefix& pool : cluster.address_pools) {
      if (!pool.ip.is_v4() || length <= pool.length) continue;
      if (length < std::min(pool.length + kIngressPoolShareBits, needed)) continue;
      const auto large = last_free_ingress_subnet(pool, static_cast<uint8_t>(length), taken);
      if (!large) continue;
      std::vector<SubnetSpec> subnets(1);
      subnets.front().subnet = large;
      return subnets;
    }
  }
  return {};
}

}  // namespace shoal::manager::control
