#include "vxlan/filter/host_table.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "vxlan/filter/direct_rules.h"
#include "vxlan/filter/ingress_table.h"

namespace shoal::vxlan {
namespace {

using Rules = std::vector<nft::Rule>;

bool any_bridge(const HostTable& table, bool BridgeRules::*kind) {
  return std::any_of(table.bridges.begin(), table.bridges.end(),
                     [&](const BridgeRules& rules) { return rules.*kind; });
}

void add_bridge_sets(const HostTable& table, std::vector<nft::Set>& out) {
  using namespace nft;
  Set bridges{"bridges", {kIifname}};
  Set internal{"internal", {kIifname}};
  Set deaf{"deaf", {kIifname}};
  Set within{"within", {kIifname, kOifname}};
  Set masquerade4{.name = "masquerade4", .key = {kIpSaddr}, .interval = true};
  Set masquerade6{.name = "masquerade6", .key = {kIp6Saddr}, .interval = true};
  Set home4{.name = "home4", .key = {kOifname, kIpSaddr}, .interval = true};
  Set home6{.name = "home6", .key = {kOifname, kIp6Saddr}, .interval = true};
  for (const BridgeRules& rules : table.bridges) {
    const auto bridge = [&] { return Fields().ifname(rules.bridge); };
    bridges.add(bridge());
    if (rules.internal) internal.add(bridge());
    if (rules.deaf) deaf.add(bridge());
    if (rules.icc) within.add(bridge().ifname(rules.bridge));
    for (const Prefix& subnet : rules.subnets) {
      (subnet.ip.is_v4() ? home4 : home6)
          .add_interval(bridge().ip(subnet.first()), bridge().ip(subnet.last()));
    }
    for (const Prefix& source : rules.masquerade) {
      (source.ip.is_v4() ? masquerade4 : masquerade6)
          .add_interval(Fields().ip(source.first()), Fields().ip(source.last()));
    }
  }
  out.insert(out.end(), {bridges, internal});
  if (!deaf.elements.empty()) out.push_back(deaf);
  out.insert(out.end(), {within, masquerade4, masquerade6, home4, home6});
}

void add_foreign_sets(const HostTable& table, std::vector<nft::Set>& out) {
  using namespace nft;
  if (table.foreign_bridges.empty()) return;
  Set switched{"switched", {kIifname, kOifname}};
  Set runtimes{"runtimes", {kIifname}};
  for (const std::string& name : table.foreign_bridges) {
    // nft could not reload a saved ruleset that contains such a name.
    if (name.find_first_of("\"\\*") != name.npos) continue;
    switched.add(Fields().ifname(name).ifname(name));
    if (table.runtime_bridges.contains(name)) runtimes.add(Fields().ifname(name));
  }
  out.insert(out.end(), {switched, runtimes});
}

constexpr std::array kGuestFamilies = {Family::kV4, Family::kV6};

std::string guest_set(Family family) { return family == Family::kV4 ? "guests4" : "guests6"; }
std::string guest_nat_set(Family family) { return "masqueraded_" + guest_set(family); }

void add_guest_sets(const HostTable& table, std::vector<nft::Set>& out) {
  using namespace nft;
  if (table.guests.empty()) return;
  for (const Family family : kGuestFamilies) {
    Set all{guest_set(family), {kIifname, saddr(family)}};
    Set translated{guest_nat_set(family), {saddr(family)}};
    for (const GuestAddress& guest : table.guests) {
      if (guest.ip.family() != family) continue;
      all.add(Fields().ifname(guest.bridge).ip(guest.ip));
      if (guest.masquerade) translated.add(Fields().ip(guest.ip));
    }
    out.insert(out.end(), {all, translated});
  }
}

nft::Rule to_guest(nft::Rule rule, Family family) {
  return rule.in({nft::kOifname, nft::daddr(family)}, guest_set(family));
}

// The guard lets a guest do what an endpoint of a bridge may do.
void admit_guests(const HostTable& table, Rules& out) {
  using namespace nft;
  if (table.guests.empty()) return;
  for (const Family family : kGuestFamilies) {
    out.push_back(Rule()
                      .has(kCtState, kNew | kEstablished | kRelated)
                      .in({kIifname, saddr(family)}, guest_set(family))
                      .not_in({kOifname}, "bridges")
                      .accept());
    out.push_back(to_guest(Rule().has(kCtState, kEstablished | kRelated), family).accept());
    out.push_back(to_guest(Rule().has(kCtStatus, kDnatted), family).accept());
  }
}

// A guest would answer the client of a published port directly, or through the LAN's router.
void masquerade_guests(const HostTable& table, Rules& inbound, Rules& out) {
  using namespace nft;
  if (table.guests.empty()) return;
  for (const Family family : kGuestFamilies) {
    inbound.push_back(to_guest(Rule().has(kCtStatus, kDnatted), family).masquerade());
    out.push_back(Rule()
                      .in({saddr(family)}, guest_nat_set(family))
                      .not_in({kOifname, saddr(family)}, guest_set(family))
                      .not_in({kOifname}, "bridges")
                      .is_not(kOifname, kIngressLink)
                      .masquerade());
  }
}

// Beside bridges, ports that services publish need the host to forward.
void add_guards(const HostTable& table, Rules& out) {
  using namespace nft;
  if (!table.guard_v4 && !table.guard_v6) return;
  out.push_back(Rule().is(kIifname, kIngressLink).has(kCtState, kEstablished | kRelated).accept());
  admit_guests(table, out);
  if (!table.foreign_bridges.empty()) {
    out.push_back(Rule().in({kIifname, kOifname}, "switched").accept());
    out.push_back(Rule().in({kIifname}, "runtimes").not_in({kOifname}, "bridges").accept());
    out.push_back(
        Rule().in({kOifname}, "runtimes").has(kCtState, kEstablished | kRelated).accept());
    out.push_back(Rule().in({kOifname}, "runtimes").has(kCtStatus, kDnatted).accept());
  }
  for (const Family family : {Family::kV4, Family::kV6}) {
    if (!(family == Family::kV4 ? table.guard_v4 : table.guard_v6)) continue;
    const auto unrelated = [&](Rule rule) {
      return rule.family(family).not_in({kIifname}, "bridges").not_in({kOifname}, "bridges");
    };
    out.push_back(
        unrelated(Rule().has(kCtState, kNew).is_not(kIifname, kIngressLink)).count(kGuardCounter));
    out.push_back(unrelated(Rule()).drop());
  }
}

// A look into a set of names is the dearest of these tests. Most packets are of connections that
// are led by ingress, or established, and are done with before the first; they may be, because
// - whatever concerns an internal bridge was judged before, where there is one;
// - nothing below drops what leaves by the ingress' link, which is no bridge of ours;
// - nothing below the guard drops what is established.
nft::Chain forward_chain(const HostTable& table) {
  using namespace nft;
  const Rule within = Rule().in({kIifname, kOifname}, "within").accept();
  const bool icc = any_bridge(table, &BridgeRules::icc);
  const bool internal = any_bridge(table, &BridgeRules::internal);
  Rules rules;
  if (internal) {
    if (icc) rules.push_back(within);
    rules.push_back(Rule().in({kIifname}, "internal").drop());
    rules.push_back(Rule().in({kOifname}, "internal").drop());
  }
  rules.push_back(Rule().is(kOifname, kIngressLink).accept());
  add_guards(table, rules);
  rules.push_back(Rule().has(kCtState, kEstablished | kRelated).accept());
  if (icc && !internal) rules.push_back(within);
  rules.push_back(Rule().has(kCtState, kInvalid).protocol(kTcp).jump("invalid"));
  rules.push_back(Rule().in({kOifname}, "bridges").has(kCtStatus, kDnatted).accept());
  add_direct_rules(table, rules);
  rules.push_back(Rule().in({kIifname}, "bridges").in({kOifname}, "bridges").drop());
  rules.push_back(Rule().in({kOifname}, "bridges").drop());
  return {"forward", Hook{kFilter, kForward, 0}, rules};
}

// The kernel answers a segment that has no socket with a reset without ACK. That reset is invalid
// too, unless connection tracking accepted the segment. Resets of closed ports and of sockets have
// the ACK flag, and pass. Dropping all invalid packets would break asymmetric routes, and
// nf_conntrack_tcp_be_liberal would loosen the host's own firewall.
void add_invalid_chains(std::vector<nft::Chain>& out) {
  using namespace nft;
  const auto reset = [](Rule rule) {
    return rule.protocol(kTcp).masked(kTcpFlags, kReset | kAck, kReset);
  };
  out.push_back({"invalid",
                 {},
                 {Rule().is(kIifname, kIngressLink).drop(),
                  Rule().in({kIpSaddr}, "masquerade4").not_in({kOifname}, "bridges").drop(),
                  Rule().in({kIp6Saddr}, "masquerade6").not_in({kOifname}, "bridges").drop(),
                  reset(Rule()).in({kOifname}, "bridges").drop()}});
  out.push_back(
      {"output", Hook{kFilter, kOutput, 0}, {reset(Rule().has(kCtState, kInvalid)).drop()}});
}

void add_mss_chains(std::vector<nft::Chain>& out) {
  using namespace nft;
  out.push_back(
      {"clamp",
       {},
       {Rule().in({kIifname, kOifname}, "within").leave(),
        Rule().in({kIifname}, "bridges").clamp_mss(), Rule().in({kOifname}, "bridges").clamp_mss(),
        Rule().is(kIifname, kIngressLink).clamp_mss(),
        Rule().is(kOifname, kIngressLink).clamp_mss()}});
  out.push_back({"mss",
                 Hook{kFilter, kForward, kMangle},
                 {Rule().protocol(kTcp).has(kTcpFlags, kSyn).go_to("clamp")}});
}

nft::Chain loopback_chain() {
  using namespace nft;
  return {"loopback",
          Hook{kFilter, kPrerouting, kRaw},
          {Rule().within(kIpSaddr, loopback_subnet()).in({kIifname}, "bridges").drop(),
           Rule().within(kIpDaddr, loopback_subnet()).in({kIifname}, "bridges").drop()}};
}

// Not earlier: with br_netfilter, frames from one endpoint to another pass prerouting too.
nft::Chain deaf_chain() {
  using namespace nft;
  return {"input", Hook{kFilter, kInput, 0}, {Rule().in({kIifname}, "deaf").drop()}};
}

// Of nat only the first packet of a connection comes here.
void add_postrouting_chains(const HostTable& table, std::vector<nft::Chain>& out) {
  using namespace nft;
  out.push_back({"led",
                 {},
                 {Rule().in({kOifname, kIpSaddr}, "home4").masquerade(),
                  Rule().in({kOifname, kIp6Saddr}, "home6").masquerade(),
                  Rule().is(kSaddrType, kLocal).masquerade()}});
  Rules inbound = {Rule().has(kCtStatus, kDnatted).in({kOifname}, "bridges").go_to("led"),
                   Rule().is(kOifname, kIngressLink).go_to("outgoing")};
  Rules rules;
  masquerade_guests(table, inbound, rules);
  add_source_rules(table, rules);
  rules.push_back(Rule().in({kIpSaddr}, "masquerade4").not_in({kOifname}, "bridges").masquerade());
  rules.push_back(Rule().in({kIp6Saddr}, "masquerade6").not_in({kOifname}, "bridges").masquerade());
  out.push_back({"outgoing", {}, rules});
  // The replies of a published port depend on these translations, so no other rule may come first.
  out.push_back({"return_path", Hook{kNat, kPostrouting, kSrcnat - 1}, inbound});
  out.push_back({"postrouting", Hook{kNat, kPostrouting, kLastNat}, {Rule().go_to("outgoing")}});
}

// Keeps one entry of each family in the endpoints' sets. The rules depend only on whether a set is
// empty, so two tables with equal outlines have the same rules.
HostTable outline_of(const HostTable& table) {
  HostTable out{.bridges = table.bridges,
                .accepted = table.accepted,
                .replies = {table.replies.marks, table.replies.uplinks, {}},
                .guard_v4 = table.guard_v4,
                .guard_v6 = table.guard_v6,
                .routing_mesh = table.routing_mesh,
                .foreign_bridges = table.foreign_bridges,
                .runtime_bridges = table.runtime_bridges,
                .guests = table.guests};
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Ip any = Ip::from_number(family, 0);
    const auto in_family = [&](const Ip& ip) { return ip.family() == family; };
    if (std::ranges::any_of(table.open, in_family, &OpenPorts::ip)) out.open.push_back({any});
    if (std::ranges::any_of(table.replies.other_subnets, in_family,
                            &std::pair<Ip, Prefix>::first)) {
      out.replies.other_subnets.emplace(any, Prefix{any, 0});
    }
  }
  return out;
}

// Returns the elements of the endpoints' sets that `table` has and `other` lacks.
std::vector<MapElement> elements_only_in(const HostTable& table, const HostTable& other) {
  static constexpr std::array<std::string_view, 4> kSets = {"open4", "open6", "other_subnets4",
                                                            "other_subnets6"};
  HostTable rest = outline_of(table);
  rest.open.clear();
  std::ranges::set_difference(merged_ports(table.open), merged_ports(other.open),
                              std::back_inserter(rest.open));
  auto& subnets = rest.replies.other_subnets;
  subnets.clear();
  std::ranges::set_difference(table.replies.other_subnets, other.replies.other_subnets,
                              std::inserter(subnets, subnets.end()));
  std::vector<MapElement> out;
  if (rest.open.empty() && subnets.empty()) return out;
  nft::Transaction transaction = render_host_table(rest);
  for (nft::Table& rendered : transaction.added) {
    for (nft::Set& set : rendered.sets) {
      const auto name = std::ranges::find(kSets, set.name);
      if (name == kSets.end()) continue;
      for (MapElement& element : set.elements) out.emplace_back(std::move(element)).map = *name;
    }
  }
  return out;
}

}  // namespace

std::optional<HostTableChange> diff_host_tables(const HostTable& before, const HostTable& after) {
  if (outline_of(before) != outline_of(after)) return std::nullopt;
  return HostTableChange{elements_only_in(before, after), elements_only_in(after, before)};
}

bool is_needed(const HostTable& table) {
  return !table.bridges.empty() || table.replies.marks || table.guard_v4 || table.guard_v6 ||
         table.routing_mesh || !table.guests.empty();
}

nft::Transaction render_host_table(const HostTable& table) {
  nft::Table out{{TableFamily::kInet, kHostTable}};
  if (!is_needed(table)) return nft::Transaction::removing(out.id);
  if (table.guard_v4 || table.guard_v6) out.counters.emplace_back(kGuardCounter);
  add_bridge_sets(table, out.sets);
  add_direct_sets(table, out.sets);
  add_foreign_sets(table, out.sets);
  add_guest_sets(table, out.sets);
  out.chains = {forward_chain(table), loopback_chain()};
  if (any_bridge(table, &BridgeRules::deaf)) out.chains.push_back(deaf_chain());
  add_postrouting_chains(table, out.chains);
  add_reply_routing(table.replies, table.bridges, out);
  add_mss_chains(out.chains);
  add_invalid_chains(out.chains);
  return nft::Transaction::replacing(std::move(out));
}

nft::Table render_user_table() {
  return {.id = {TableFamily::kInet, kUserTable},
          .chains = {{"forward", nft::Hook{nft::kFilter, nft::kForward, -1}}}};
}

}  // namespace shoal::vxlan
