#include "vxlan/filter/client_aliases.h"

namespace shoal::vxlan {

std::vector<nft::Rule> add_client_aliases(const ReturnTables& task, nft::Table& table) {
  using namespace nft;
  // Every request renews its entry. Conntrack keeps an idle TCP connection for five days.
  constexpr uint32_t kTimeoutMs = 5 * 24 * 3'600'000;
  constexpr uint32_t kMaxAliases = 1024;
  constexpr uint32_t kBroadcast = 3;  // RTN_BROADCAST
  std::vector<Rule> arrivals;
  Chain unalias{"unalias", Hook{kFilter, kPostrouting, 2 * kSrcnat}};
  for (const std::optional<Ip>& address : {task.v4, task.v6}) {
    if (!address) continue;
    const Family family = address->family();
    const Prefix space =
        address->is_v4() ? Prefix{Ip::v4({240, 0, 0, 0}), 4} : Prefix{Ip::v6({1, 0}), 16};
    const Ip kept_bits = Ip::from_number(family, space.size() - 1);
    const Blended alias{saddr(family), kept_bits, space.ip};
    // The map's key lacks the alias's prefix, because nft cannot reload a key that sets IPv6 bits.
    const Blended key{saddr(family), kept_bits, Ip::from_number(family, 0)};
    const Set map{.name = address->is_v4() ? "aliased4" : "aliased6",
                  .key = {saddr(family)},
                  .value = {saddr(family)},
                  .timeout_ms = kTimeoutMs,
                  .max_size = kMaxAliases};
    arrivals.push_back(Rule()
                           .family(family)
                           .is(kIifname, task.ifname)
                           .one_of(kSaddrType, {kLocal, kBroadcast})
                           .update_map(key, map.name)
                           .set_from(saddr(family), alias));
    const Mapped client{.key = {daddr(family)}, .map = map.name, .mask = kept_bits};
    unalias.rules.push_back(Rule()
                                .within(daddr(family), space)
                                .is(kOifname, task.ifname)
                                .set_from(daddr(family), client));
    table.sets.push_back(map);
  }
  table.chains.push_back(std::move(unalias));
  return arrivals;
}

}  // namespace shoal::vxlan
