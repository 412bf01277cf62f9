#include "vxlan/filter/firewall_table.h"

#include <set>

#include "base/types/format.h"

namespace shoal::vxlan {
namespace {

// nft can load a rule that reads a connection's port only after a match on the protocol.
nft::Rule connection_in(Family family) {
  return nft::Rule().family(family).one_of(nft::kL4proto, {nft::kTcp, nft::kUdp, nft::kSctp});
}

struct FirewallSets {
  std::string_view guests, everywhere, at;
};

FirewallSets firewall_sets(Family family) {
  if (family == Family::kV4) return {"guests4", "port4", "at4"};
  return {"guests6", "port6", "at6"};
}

void add_published_sets(Family family, nft::Table& table, nft::Chain& published) {
  using namespace nft;
  const auto [guests, everywhere, at] = firewall_sets(family);
  table.sets.push_back({std::string(guests), {kIifname, saddr(family)}});
  table.sets.push_back(
      {.name = std::string(everywhere), .key = {kCtProtocol, kDport}, .interval = true});
  table.sets.push_back(
      {.name = std::string(at), .key = {daddr(family), kCtProtocol, kDport}, .interval = true});
  const Key tuple{original_daddr(family), kCtProtocol, kCtOriginalDport};
  published.rules.push_back(
      Rule().family(family).in({kIifname, original_saddr(family)}, guests).accept());
  published.rules.push_back(
      connection_in(family).in({kCtProtocol, kCtOriginalDport}, everywhere).go_to("judge"));
  published.rules.push_back(connection_in(family).in(tuple, at).go_to("judge"));
}

void add_closed_chain(const std::string& name, const std::vector<ClosedRange>& ranges,
                      nft::Table& table) {
  using namespace nft;
  Chain chain{name};
  for (const Family family : {Family::kV4, Family::kV6}) {
    Set set{.name = name + (family == Family::kV4 ? "_4" : "_6"),
            .key = {saddr(family), daddr(family), kCtProtocol, kDport},
            .interval = true};
    for (const ClosedRange& each : ranges) {
      if (each.first_source.family() != family) continue;
      const auto key = [&](const Ip& source, const Ip& destination, uint16_t port) {
        return Fields().ip(source).ip(destination).protocol(each.protocol).port(port);
      };
      set.add_interval(key(each.first_source, each.first_destination, each.first_port),
                       key(each.last_source, each.last_destination, each.last_port));
    }
    const Key tuple{original_saddr(family), original_daddr(family), kCtProtocol, kCtOriginalDport};
    chain.rules.push_back(connection_in(family).in(tuple, set.name).drop());
    table.sets.push_back(std::move(set));
  }
  table.chains.push_back(std::move(chain));
}

}  // namespace

MapElement firewall_table_marker() { return MapElement::make("own", Fields().ifname("lo")); }

std::vector<MapElement> firewall_elements(const PortSpans& ports, const OwnWorkloads& own) {
  std::set<MapElement> out = {firewall_table_marker()};
  for (const std::string& name : own.bridges)
    out.insert(MapElement::make("own", Fields().ifname(name)));
  for (const GuestAddress& guest : own.guests) {
    out.insert(MapElement::make(firewall_sets(guest.ip.family()).guests,
                                Fields().ifname(guest.bridge).ip(guest.ip)));
  }
  for (const PortSpan& each : ports) {
    const bool any = each.address.is_unspecified();
    const auto key = [&](uint16_t port) {
      Fields fields;
      if (!any) fields.ip(each.address);
      return Bytes(fields.protocol(each.protocol).port(port).bytes());
    };
    const FirewallSets sets = firewall_sets(each.address.family());
    out.insert(MapElement{any ? sets.everywhere : sets.at, key(each.first), key(each.last), {}});
  }
  return {out.begin(), out.end()};
}

nft::Table render_firewall_table(const InputVerdict& verdict, const PortSpans& ports,
                                 const OwnWorkloads& own) {
  using namespace nft;
  Table table{kFirewallTable};
  table.sets.push_back({"own", {kIifname}});
  Chain published{"published", {}, {Rule().in({kIifname}, "own").accept()}};
  for (const Family family : {Family::kV4, Family::kV6})
    add_published_sets(family, table, published);
  const std::vector<MapElement> elements = firewall_elements(ports, own);
  for (Set& set : table.sets) set.add_own(elements);
  Chain judge{"judge"};
  // The key "" is the first, so its rule becomes the last.
  for (const auto& [link, ranges] : verdict.closed) {
    const std::string name = format("closed{}", judge.rules.size());
    add_closed_chain(name, ranges, table);
    Rule rule;
    if (!link.empty()) rule.is(kIifname, link);
    judge.rules.insert(judge.rules.begin(), rule.go_to(name));
  }
  // This precedes the policy tables, which would record a dropped connection as passed.
  const Chain forward{"forward",
                      Hook{kFilter, kForward, kMangle - 20},
                      {Rule().has(kCtState, kNew).has(kCtStatus, kDnatted).go_to(published.name)}};
  table.chains.insert(table.chains.end(), {judge, published, forward});
  return table;
}

}  // namespace shoal::vxlan
