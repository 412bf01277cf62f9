#include "vxlan/filter/ports_table.h"

namespace shoal::vxlan {
namespace {

bool keeps_ports(const PortForward& forward) {
  return forward.last > forward.first && forward.first == forward.to_first;
}

std::string_view map_of(const PortForward& forward) {
  const bool any = forward.host.is_unspecified();
  if (forward.host.is_v4()) {
    if (keeps_ports(forward)) return any ? "range4" : "range_at4";
    return any ? "port4" : "at4";
  }
  if (keeps_ports(forward)) return any ? "range6" : "range_at6";
  return any ? "port6" : "at6";
}

Fields key_of(const PortForward& forward, uint16_t port) {
  Fields out;
  if (!forward.host.is_unspecified()) out.ip(forward.host);
  return out.protocol(forward.protocol).port(port);
}

uint16_t plus(uint16_t port, uint32_t offset) { return static_cast<uint16_t>(port + offset); }

Family family_of_map(std::string_view name) {
  return name.back() == '4' ? Family::kV4 : Family::kV6;
}

nft::Set port_map(std::string_view name) {
  using namespace nft;
  const Field address = daddr(family_of_map(name));
  const bool range = name.starts_with("range");
  // In a key of intervals nftables 1.0.6 has the kernel swap the order of the one byte of
  // "meta l4proto", which Linux 7.3 refuses. So nft could not reload a saved ruleset.
  Key key = {range ? kCtProtocol : kL4proto, kDport};
  if (name.find("at") != name.npos) key.insert(key.begin(), address);
  return {.name = std::string(name),
          .key = key,
          .value = range ? Key{address} : Key{address, kDport},
          .interval = range};
}

}  // namespace

std::vector<MapElement> elements_of(const PortForward& forward) {
  const std::string_view map = map_of(forward);
  if (keeps_ports(forward)) {
    return {{map, key_of(forward, forward.first).bytes(), key_of(forward, forward.last).bytes(),
             Fields().ip(forward.to).bytes()}};
  }
  std::vector<MapElement> out;
  for (uint32_t i = 0; i <= uint32_t{forward.last} - forward.first; ++i) {
    out.push_back(MapElement::make(map, key_of(forward, plus(forward.first, i)),
                                   Fields().ip(forward.to).port(plus(forward.to_first, i))));
  }
  return out;
}

std::vector<nft::Chain> published_port_hooks(std::string_view chain) {
  using namespace nft;
  const Rule forged = Rule().is_not(kIifname, "lo").within(kIpDaddr, loopback_subnet()).leave();
  const Rule relayed = Rule().is(kIp6Daddr, Ip::from_number(Family::kV6, 1)).leave();
  const Rule local =
      Rule().one_of(kL4proto, {kTcp, kUdp, kSctp}).is(kDaddrType, kLocal).go_to(chain);
  return {{"prerouting", Hook{kNat, kPrerouting, kLastNat}, {forged, local}},
          {"output", Hook{kNat, kOutput, kLastNat}, {relayed, local}}};
}

nft::Table render_ports_table(std::span<const PortForward> forwards) {
  using namespace nft;
  std::vector<MapElement> elements;
  for (const PortForward& forward : forwards) {
    for (MapElement& each : elements_of(forward)) elements.push_back(std::move(each));
  }
  Table table{{TableFamily::kInet, kPortsTable}};
  Chain lead{"lead"};
  for (const std::string_view name : kPortMaps) {
    Set& map = table.sets.emplace_back(port_map(name));
    map.add_own(elements);
    const Family family = family_of_map(name);
    const Mapped target{map.key, map.name};
    lead.rules.push_back(map.interval ? Rule().dnat(family, target)
                                      : Rule().dnat_with_port(family, target));
  }
  table.chains = published_port_hooks(lead.name);
  table.chains.insert(table.chains.begin(), lead);
  return table;
}

}  // namespace shoal::vxlan
