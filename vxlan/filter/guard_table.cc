#include "vxlan/filter/guard_table.h"

#include <algorithm>

#include "vxlan/model/model.h"

namespace shoal::vxlan {
namespace guard {
namespace {

using namespace nft;

constexpr Field kNetworkNumber = kPriority;

constexpr std::string_view kPorts = "ports";
// These hold the combinations of port, MAC and IP address that need no further check.
constexpr std::string_view kSenders4 = "senders4", kSenders6 = "senders6";
constexpr std::string_view kDataBudget = "data_budget";
constexpr std::string_view kNeighbourBudget = "neighbour_budget";
constexpr std::string_view kGsoBudget = "gso_budget";

// The addresses of one kind: those of each port, and those of all members of each network.
struct Addresses {
  std::string_view own, taken;
  Field field;
};
constexpr Addresses kMacs{"own_macs", "macs", kEtherSaddr};
constexpr Addresses kIps4{"own_ipv4", "ipv4", kIpSaddr};
constexpr Addresses kIps6{"own_ipv6", "ipv6", kIp6Saddr};
constexpr Addresses kTargets{"own_nd_targets", "nd_targets", kNdTarget};
constexpr Addresses kOptions{"own_nd_options", "nd_options", kNdOption};

// The ICMPv6 types of RFC 4861.
constexpr uint32_t kRouterSolicitation = 133, kRouterAdvertisement = 134, kSolicitation = 135,
                   kAdvertisement = 136, kRedirect = 137;
// This is before br_netfilter (0) and the chains of ebtables (-300 and later).
constexpr int32_t kFirst = -400;
// A datagram of 64 kB has 119 fragments at IPv4's smallest MTU.
constexpr uint32_t kMinBurst = 128;
// An overlay answers most ARP and ND locally, so a low limit must not starve them.
constexpr uint32_t kMinNeighbourRate = 100;
// nftables cannot see how many packets a GSO frame holds. With 64, the most that UDP_SEGMENT long
// allowed, a rate per minute of such frames is about that rate per second of packets.
constexpr uint32_t kGsoUnitSeconds = 60, kGsoBurst = 4;

// Appends a MAC as nd_option() reads it from a link-layer address option.
Fields with_option(Fields key, const Mac& mac) {
  std::array<uint8_t, 7> option{1};
  std::ranges::copy(mac.bytes(), option.begin() + 1);
  return key.add(option);
}

bool counts(const GuardRules& rules, std::string_view reason) {
  return reason == kMulticastRate ? rules.multicast_rate != 0 : rules.spoof_check;
}

std::string drop_chain(std::string_view reason) { return "drop_" + std::string(reason); }

Rule with_network(Rule rule = {}) {
  return rule.set_from(kNetworkNumber, Mapped{{kIifname}, std::string(kPorts)});
}

Rule claims(const Addresses& addresses, Field field, std::string_view reason) {
  return Rule()
      .not_in({kIifname, field}, addresses.own)
      .in({kNetworkNumber, field}, addresses.taken)
      .go_to(drop_chain(reason));
}

// Receivers strip any number of tags of VLAN 0, but keep the frames of other VLANs apart. The rules
// cannot see behind a second tag. Newer kernels find IP there, and name ARP without finding it.
Rule stacked_tags(uint32_t second_type) {
  constexpr uint32_t kIdAndNextType = 0x0fff'ffff;
  return Rule()
      .masked(kVlanTag, kIdAndNextType, second_type)
      .none_of(kEtherType, {kEtherIp, kEtherIp6})
      .go_to(drop_chain(kStackedVlan));
}

Rule icmp6() { return Rule().is(kEtherType, kEtherIp6).protocol(kIcmp6); }

void add_neighbour_discovery(Table& table) {
  const std::string drop = drop_chain(kSpoofedNd);
  // Padding must not push a link-layer option beyond the slots that the rules read.
  constexpr uint32_t kMaxLength = 40 + 8 + 8 * kNdOptionSlots;
  const Rule too_long = Rule().outside(kLength, 0, kMaxLength).go_to(drop);
  table.chains.push_back({"solicitation", {}, {too_long, Rule().go_to("nd_options")}});
  table.chains.push_back({"advertisement", {}, {too_long, Rule().go_to("nd_target")}});
  // A first fragment that ends before the target matches neither lookup. br_netfilter could
  // otherwise reassemble it into a message that the receiver accepts.
  table.chains.push_back(
      {"nd_target",
       {},
       {Rule().in({kIifname, kNdTarget}, kTargets.own).go_to("nd_options"),
        Rule().not_in({kNetworkNumber, kNdTarget}, kTargets.taken).go_to("nd_options"),
        Rule().go_to(drop)}});
  Chain options{"nd_options"};
  for (uint8_t slot = 0; slot < kNdOptionSlots; ++slot) {
    options.rules.push_back(claims(kOptions, nd_option(slot), kSpoofedNd));
  }
  table.chains.push_back(std::move(options));
}

void add_spoof_check(Table& table, const GuardRules& rules) {
  const Key sender4{kIifname, kEtherSaddr, kIpSaddr};
  const Key sender6{kIifname, kEtherSaddr, kIp6Saddr};
  table.sets.push_back({std::string(kSenders4), sender4});
  table.sets.push_back({std::string(kSenders6), sender6});
  for (const Addresses& each : {kMacs, kIps4, kIps6, kTargets, kOptions}) {
    table.sets.push_back({std::string(each.own), {kIifname, each.field}});
    table.sets.push_back({std::string(each.taken), {kNetworkNumber, each.field}});
  }
  table.sets.push_back({.name = std::string(kSpoofers), .key = {kIifname}, .counts = true});

  Chain prerouting{"prerouting", Hook{kFilter, kPrerouting, kFirst}};
  if (!rules.uplink.empty()) prerouting.rules.push_back(Rule().is(kIifname, rules.uplink).accept());
  prerouting.rules.push_back(Rule().in(sender4, kSenders4).accept());
  prerouting.rules.push_back(
      Rule().is(kEtherType, kEtherIp6).is_not(kL4proto, kIcmp6).in(sender6, kSenders6).accept());
  prerouting.rules.push_back(with_network().go_to("endpoint"));
  table.chains.push_back(std::move(prerouting));
  // An overlay's bridge learns nothing, and its namespace has no address to deliver to.
  if (rules.uplink.empty()) {
    const Rule reserved = Rule().within(kEtherDaddr, Mac({0x01, 0x80, 0xc2, 0, 0, 0}),
                                        Mac({0xff, 0xff, 0xff, 0xff, 0xff, 0xf0}));
    table.chains.push_back(
        {"input", Hook{kFilter, kInput, kFirst}, {with_network(reserved).go_to("endpoint")}});
  }
  table.chains.push_back({"endpoint", {}, {Rule().jump("check"), Rule().set(kNetworkNumber, 0U)}});

  Chain check{"check",
              {},
              {claims(kMacs, kEtherSaddr, kSpoofedMac), stacked_tags(kEtherVlan),
               stacked_tags(kEtherServiceVlan), claims(kIps4, kIpSaddr, kSpoofedIp),
               claims(kIps6, kIp6Saddr, kSpoofedIp), claims(kMacs, kArpSenderMac, kSpoofedArp),
               claims(kIps4, kArpSenderIp, kSpoofedArp)}};
  check.rules.push_back(icmp6().vmap(kIcmp6Type, {{kRouterSolicitation, "solicitation"},
                                                  {kRouterAdvertisement, "nd_options"},
                                                  {kSolicitation, "solicitation"},
                                                  {kAdvertisement, "advertisement"},
                                                  {kRedirect, "nd_target"}}));
  table.chains.push_back(std::move(check));
  add_neighbour_discovery(table);
}

// Every host answers ARP and ND itself and gossips its listeners, so no other host needs these
// frames. A remote IGMPv2 or MLDv1 report would even silence the local listeners.
void add_host_only(Table& table, const GuardRules& rules) {
  constexpr uint8_t kIgmp = 2;
  constexpr uint32_t kMldQuery = 130, kMldV1Report = 131, kMldDone = 132, kMldV2Report = 143;
  Chain chain{"host_only"};
  chain.rules.push_back(Rule().is(kEtherType, kEtherIp).protocol(kIgmp).drop());
  std::vector<Value> types = {kMldQuery,           kMldV1Report,         kMldDone,
                              kRouterSolicitation, kRouterAdvertisement, kAdvertisement,
                              kMldV2Report};
  // A VXLAN device must see ARP and solicitations to answer them, and never sends them on.
  if (!is_vxlan_name(rules.uplink)) {
    chain.rules.push_back(Rule().is(kEtherType, kEtherArp).drop());
    types.emplace_back(kSolicitation);
  }
  chain.rules.push_back(icmp6().one_of(kIcmp6Type, std::move(types)).drop());
  table.chains.push_back(std::move(chain));
  // The daemon sends announcements and queries from the bridge itself.
  const Mac group_bit({1, 0, 0, 0, 0, 0});
  Rule own = Rule().within(kEtherDaddr, group_bit, group_bit).is(kOifname, rules.uplink);
  table.chains.push_back({"output", Hook{kFilter, kOutput, kFirst}, {own.go_to("host_only")}});
}

void add_rate_limit(Table& table, const GuardRules& rules) {
  const uint32_t rate = rules.multicast_rate;
  const uint32_t burst = std::max(kMinBurst, rate / 4);
  const Rule drop = Rule().go_to(drop_chain(kMulticastRate));
  const auto add_budget = [&](std::string_view set, const std::string& chain, const Limit& limit) {
    table.sets.push_back({.name = std::string(set), .key = {kIifname}, .limit = limit});
    table.chains.push_back(
        {chain, {}, {Rule().in({kIifname}, set).set(kNetworkNumber, 0U).accept(), drop}});
  };
  add_budget(kDataBudget, "limit_data", {rate, 1, burst});
  add_budget(kNeighbourBudget, "limit_neighbour", {std::max(rate, kMinNeighbourRate), 1, burst});
  add_budget(kGsoBudget, "limit_gso", {rate, kGsoUnitSeconds, kGsoBurst});
  table.sets.push_back({.name = std::string(kFlooders), .key = {kIifname}, .counts = true});

  add_host_only(table, rules);
  Rule to_group = Rule().is_not(kPacketType, kOtherHost).is(kOifname, rules.uplink);
  table.chains.push_back(
      {"forward", Hook{kFilter, kForward, kFirst}, {to_group.go_to("to_other_hosts")}});
  table.chains.push_back(
      {"to_other_hosts", {}, {Rule().jump("host_only"), with_network().go_to("multicast")}});
  // TCP has no use for a group address, and one GSO frame of it can hold thousands of segments. A
  // malformed IP header or a second VLAN tag could hide TCP from the rules.
  table.chains.push_back(
      {"multicast",
       {},
       {Rule().is(kEtherType, kEtherArp).go_to("limit_neighbour"),
        icmp6().one_of(kIcmp6Type, {kSolicitation, kAdvertisement}).go_to("limit_neighbour"),
        Rule().is_not(kL4proto, kTcp).go_to("datagram"),
        Rule()
            .none_of(kEtherType, {kEtherIp, kEtherIp6, kEtherVlan, kEtherServiceVlan})
            .go_to("datagram"),
        drop}});
  table.chains.push_back(
      {"datagram",
       {},
       {Rule().outside(kLength, 0, rules.mtu).go_to("limit_gso"), Rule().go_to("limit_data")}});
}

void add_isolation(Table& table) {
  table.sets.push_back({std::string(kIsolatedPorts), {kIifname}});
  const Rule between = Rule()
                           .is_not(kPacketType, kThisHost)
                           .in({kIifname}, kIsolatedPorts)
                           .in({kOifname}, kIsolatedPorts)
                           .drop();
  table.chains.push_back({"isolate", Hook{kFilter, kForward, kFirst}, {between}});
}

}  // namespace
}  // namespace guard

Ip link_local_of(const Mac& mac) {
  const auto& b = mac.bytes();
  return Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, static_cast<uint8_t>(b[0] ^ 2), b[1], b[2], 0xff,
                 0xfe, b[3], b[4], b[5]});
}

nft::Table render_guard_table(const GuardRules& rules) {
  using namespace nft;
  using namespace guard;
  Table table{kGuardTable};
  table.sets.push_back({std::string(kPorts), {kIifname}, {kNetworkNumber}});
  if (rules.spoof_check) add_spoof_check(table, rules);
  if (rules.multicast_rate != 0) add_rate_limit(table, rules);
  if (rules.isolation) add_isolation(table);
  for (const std::string_view reason : kGuardReasons) {
    if (!counts(rules, reason)) continue;
    table.sets.push_back({.name = std::string(reason), .key = {kNetworkNumber}, .counts = true});
    table.chains.push_back(
        {drop_chain(reason),
         {},
         {Rule().in({kNetworkNumber}, reason),
          Rule().in({kIifname}, reason == kMulticastRate ? kFlooders : kSpoofers), Rule().drop()}});
  }
  return table;
}

std::vector<MapElement> guard_elements(const GuardRules& rules, uint32_t network) {
  std::vector<MapElement> out;
  for (const std::string_view reason : kGuardReasons) {
    if (guard::counts(rules, reason))
      out.push_back(MapElement::make(reason, Fields().mark(network)));
  }
  return out;
}

MapElement isolated_element(std::string_view port) {
  return MapElement::make(kIsolatedPorts, Fields().ifname(port));
}

std::vector<MapElement> guard_elements(const GuardRules& rules, uint32_t network,
                                       const GuardMember& member) {
  using namespace guard;
  std::vector<MapElement> out;
  const auto add = [&](std::string_view set, const Fields& key) {
    out.push_back(MapElement::make(set, key));
  };
  const bool local = !member.port.empty();
  const Fields port = Fields().ifname(member.port);
  const Fields number = Fields().mark(network);
  if (local) out.push_back(MapElement::make(kPorts, port, number));
  if (local && rules.multicast_rate != 0) {
    for (const auto set : {kDataBudget, kNeighbourBudget, kGsoBudget, kFlooders}) add(set, port);
  }
  if (!rules.spoof_check) return out;
  if (local) add(kSpoofers, port);

  // `append` adds the address to the first field of a key.
  const auto own = [&](const Addresses& addresses, const auto& append) {
    add(addresses.taken, append(number));
    if (local) add(addresses.own, append(port));
  };
  std::vector<Ip> ips = member.ips;
  if (!member.mac.is_zero()) {
    own(kMacs, [&](Fields key) { return key.mac(member.mac); });
    own(kOptions, [&](const Fields& key) { return with_option(key, member.mac); });
    ips.push_back(link_local_of(member.mac));
  }
  for (const Ip& ip : ips) {
    const auto with_ip = [&](Fields key) { return key.ip(ip); };
    own(ip.is_v4() ? kIps4 : kIps6, with_ip);
    if (ip.is_v6()) own(kTargets, with_ip);
    if (local) add(ip.is_v4() ? kSenders4 : kSenders6, with_ip(Fields(port).mac(member.mac)));
  }
  return out;
}

}  // namespace shoal::vxlan
