#include "vxlan/filter/direct_rules.h"

#include <algorithm>

namespace shoal::vxlan {

std::vector<OpenPorts> merged_ports(std::vector<OpenPorts> all) {
  std::sort(all.begin(), all.end());
  std::vector<OpenPorts> merged;
  for (const OpenPorts& next : all) {
    const bool joins = !merged.empty() && merged.back().ip == next.ip &&
                       merged.back().protocol == next.protocol &&
                       next.first <= merged.back().last + 1;
    if (joins) {
      merged.back().last = std::max(merged.back().last, next.last);
    } else {
      merged.push_back(next);
    }
  }
  return merged;
}

namespace {

// The sets of one family.
struct Side {
  Side(const HostTable& table, Family family) {
    using namespace nft;
    const bool v4 = family == Family::kV4;
    const std::string suffix = v4 ? "4" : "6";
    routed = {"routed" + suffix, {kOifname}};
    unprotected = {"unprotected" + suffix, {kOifname}};
    // Why not "meta l4proto": ports_table.cc.
    open = {.name = "open" + suffix, .key = {daddr(family), kCtProtocol, kDport}, .interval = true};
    sources = {.name = "source" + suffix,
               .key = {saddr(family)},
               .value = {saddr(family)},
               .interval = true};
    for (const BridgeRules& rules : table.bridges) {
      const GatewayMode mode = v4 ? rules.mode_v4 : rules.mode_v6;
      if (rules.internal) continue;
      if (mode == GatewayMode::kRouted) routed.add(Fields().ifname(rules.bridge));
      if (mode == GatewayMode::kNatUnprotected) unprotected.add(Fields().ifname(rules.bridge));
      for (const Ip& source : rules.sources) {
        if (source.family() != family) continue;
        for (const Prefix& subnet : rules.masquerade) {
          if (subnet.ip.family() != family) continue;
          sources.add_interval(Fields().ip(subnet.first()), Fields().ip(subnet.last()),
                               Fields().ip(source));
        }
      }
    }
    for (const OpenPorts& ports : merged_ports(table.open)) {
      if (ports.ip.family() != family) continue;
      const auto key = [&](uint16_t port) {
        return Fields().ip(ports.ip).protocol(ports.protocol).port(port);
      };
      open.add_interval(key(ports.first), key(ports.last));
    }
  }

  nft::Set routed;
  nft::Set unprotected;
  nft::Set open;
  nft::Set sources;
};

struct Trust {
  explicit Trust(const HostTable& table) {
    for (const BridgeRules& rules : table.bridges) {
      if (rules.trusts_all) all.add(Fields().ifname(rules.bridge));
      for (const std::string& name : rules.trusted)
        pairs.add(Fields().ifname(name).ifname(rules.bridge));
    }
  }
  nft::Set pairs{"trusted", {nft::kIifname, nft::kOifname}};
  nft::Set all{"trusting", {nft::kOifname}};
};

bool is_used(const nft::Set& set) { return !set.elements.empty(); }

}  // namespace

void add_direct_sets(const HostTable& table, std::vector<nft::Set>& out) {
  const Trust trust(table);
  const Side v4(table, Family::kV4);
  const Side v6(table, Family::kV6);
  for (const nft::Set* set : {&trust.pairs, &trust.all, &v4.routed, &v4.unprotected, &v4.open,
                              &v4.sources, &v6.routed, &v6.unprotected, &v6.open, &v6.sources}) {
    if (is_used(*set)) out.push_back(*set);
  }
}

void add_direct_rules(const HostTable& table, std::vector<nft::Rule>& out) {
  using namespace nft;
  const Trust trust(table);
  if (table.accepted) {
    out.push_back(Rule()
                      .in({kOifname}, "bridges")
                      .masked(kMark, table.accepted->mask, table.accepted->mark)
                      .accept());
  }
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Side side(table, family);
    const auto routed = [&] { return Rule().family(family).in({kOifname}, side.routed.name); };
    const auto accept_open = [&](Rule rule) {
      out.push_back(rule.in(side.open.key, side.open.name).accept());
    };
    if (is_used(side.routed)) {
      out.push_back(routed().protocol(family == Family::kV4 ? kIcmp : kIcmp6).accept());
    }
    if (is_used(side.unprotected)) {
      out.push_back(Rule()
                        .family(family)
                        .not_in({kIifname}, "bridges")
                        .in({kOifname}, side.unprotected.name)
                        .accept());
    }
    if (!is_used(side.open)) continue;
    if (is_used(side.routed)) accept_open(routed());
    if (is_used(trust.pairs)) accept_open(Rule().in(trust.pairs.key, trust.pairs.name));
    if (is_used(trust.all)) {
      accept_open(Rule().not_in({kIifname}, "bridges").in({kOifname}, trust.all.name));
    }
  }
}

void add_source_rules(const HostTable& table, std::vector<nft::Rule>& out) {
  using namespace nft;
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Set sources = Side(table, family).sources;
    if (!is_used(sources)) continue;
    out.push_back(Rule()
                      .family(family)
                      .not_in({kOifname}, "bridges")
                      .snat(family, Mapped{sources.key, sources.name}));
  }
}

}  // namespace shoal::vxlan
