#include "vxlan/filter/host_table.h"

#include <algorithm>
#include <set>

#include "vxlan/filter/direct_rules.h"
#include "vxlan/filter/ingress_table.h"

namespace shoal::vxlan {
namespace {

std::string quoted(const std::string& name) { return "\"" + name + "\""; }

// Sorted and without repetitions: the same table is the same text.
std::string set(std::string_view name, std::string_view type, const std::set<std::string>& items) {
  std::string text = "  set " + std::string(name) + " {\n    " + std::string(type) + "\n";
  std::string list;
  for (const std::string& item : items) list += (list.empty() ? "" : ", ") + item;
  if (!list.empty()) text += "    elements = { " + list + " }\n";
  return text + "  }\n";
}

std::string guard(std::string_view family) {
  return "    meta nfproto " + std::string(family) +
         " iifname != @bridges oifname != @bridges drop\n";
}

std::string foreign_sets(const HostTable& table) {
  if (table.foreign_bridges.empty()) return {};
  std::set<std::string> switched;
  std::set<std::string> runtimes;
  for (const std::string& name : table.foreign_bridges) {
    if (name.find_first_of("\"\\*") != name.npos) continue;  // nft cannot say it
    switched.insert(quoted(name) + " . " + quoted(name));
    if (table.runtime_bridges.contains(name)) runtimes.insert(quoted(name));
  }
  return set("switched", "type ifname . ifname", switched) +
         set("runtimes", "type ifname", runtimes);
}

constexpr const char* kForeignRules =
    "    iifname . oifname @switched accept\n"
    "    iifname @runtimes oifname != @bridges accept\n"
    "    oifname @runtimes ct state established,related accept\n"
    "    oifname @runtimes ct status dnat accept\n";

// Beside bridges, ports that services publish need the host to forward.
std::string guards(const HostTable& table) {
  if (!table.guard_v4 && !table.guard_v6) return {};
  return "    iifname \"" + std::string(kIngressLink) + "\" ct state established,related accept\n" +
         (table.foreign_bridges.empty() ? "" : kForeignRules) +
         (table.guard_v4 ? guard("ipv4") : "") + (table.guard_v6 ? guard("ipv6") : "");
}

// A look into a set of names is the dearest of these tests. Most packets are of connections that
// are led by ingress, or established, and are done with before the first; they may be, because
// - whatever concerns an internal bridge was judged before, where there is one;
// - nothing below drops what leaves by the ingress' link, which is no bridge of ours;
// - nothing below the guard drops what is established.
std::string forward_chain(const HostTable& table) {
  const auto any = [&](bool BridgeRules::*kind) {
    return std::any_of(table.bridges.begin(), table.bridges.end(),
                       [&](const BridgeRules& rules) { return rules.*kind; });
  };
  const std::string within = any(&BridgeRules::icc) ? "    iifname . oifname @within accept\n" : "";
  const bool internal = any(&BridgeRules::internal);
  return "  chain forward {\n"
         "    type filter hook forward priority filter; policy accept;\n" +
         (internal ? within + "    iifname @internal drop\n    oifname @internal drop\n" : "") +
         "    oifname \"" + std::string(kIngressLink) + "\" accept\n" + guards(table) +
         "    ct state established,related accept\n" + (internal ? "" : within) +
         "    oifname @bridges ct status dnat accept\n" + direct_rules(table) +
         "    iifname @bridges oifname @bridges drop\n"
         "    oifname @bridges drop\n"
         "  }\n";
}

// Of nat only the first packet of a connection comes here.
std::string postrouting_chains(const HostTable& table) {
  return "  chain led {\n"
         "    oifname . ip saddr @home4 masquerade\n"
         "    oifname . ip6 saddr @home6 masquerade\n"
         "    fib saddr type local masquerade\n"
         "  }\n"
         "  chain postrouting {\n"
         "    type nat hook postrouting priority srcnat; policy accept;\n"
         "    ct status dnat oifname @bridges goto led\n" +
         source_rules(table) +
         "    ip saddr @masquerade4 oifname != @bridges masquerade\n"
         "    ip6 saddr @masquerade6 oifname != @bridges masquerade\n"
         "  }\n";
}

// Not earlier: with br_netfilter, frames from one endpoint to another pass prerouting too.
constexpr const char* kDeafChain =
    "  chain input {\n"
    "    type filter hook input priority filter; policy accept;\n"
    "    iifname @deaf drop\n"
    "  }\n";

}  // namespace

bool is_needed(const HostTable& table) {
  return !table.bridges.empty() || table.guard_v4 || table.guard_v6;
}

std::string render_host_table(const HostTable& table) {
  const std::string name = "table inet " + std::string(kHostTable);
  // Named first, so that removing it is no error when it is not there.
  const std::string removal = name + "\ndelete " + name + "\n";
  if (!is_needed(table)) return removal;
  std::set<std::string> bridges;
  std::set<std::string> internal;
  std::set<std::string> deaf;
  std::set<std::string> within;
  std::set<std::string> masquerade_v4;
  std::set<std::string> masquerade_v6;
  std::set<std::string> home_v4;
  std::set<std::string> home_v6;
  for (const BridgeRules& rules : table.bridges) {
    const std::string bridge = quoted(rules.bridge);
    bridges.insert(bridge);
    if (rules.internal) internal.insert(bridge);
    if (rules.deaf) deaf.insert(bridge);
    if (rules.icc) within.insert(bridge + " . " + bridge);
    for (const Prefix& subnet : rules.subnets) {
      (subnet.ip.is_v4() ? home_v4 : home_v6).insert(bridge + " . " + subnet.network().str());
    }
    for (const Prefix& source : rules.masquerade) {
      (source.ip.is_v4() ? masquerade_v4 : masquerade_v6).insert(source.network().str());
    }
  }
  return removal + name + " {\n" + set("bridges", "type ifname", bridges) +
         set("internal", "type ifname", internal) +
         (deaf.empty() ? "" : set("deaf", "type ifname", deaf)) +
         set("within", "type ifname . ifname", within) +
         set("masquerade4", "type ipv4_addr; flags interval", masquerade_v4) +
         set("masquerade6", "type ipv6_addr; flags interval", masquerade_v6) +
         set("home4", "type ifname . ipv4_addr; flags interval", home_v4) +
         set("home6", "type ifname . ipv6_addr; flags interval", home_v6) + direct_sets(table) +
         foreign_sets(table) + forward_chain(table) +
         "  chain loopback {\n"
         "    type filter hook prerouting priority raw; policy accept;\n" +
         "    ip saddr 127.0.0.0/8 iifname @bridges drop\n"
         "    ip daddr 127.0.0.0/8 iifname @bridges drop\n"
         "  }\n" +
         (deaf.empty() ? "" : kDeafChain) + postrouting_chains(table) + "}\n";
}

std::string render_user_table() {
  return "table inet " + std::string(kUserTable) +
         " {\n"
         "  chain forward {\n"
         "    type filter hook forward priority -1; policy accept;\n"
         "  }\n}\n";
}

std::string render_user_removal() {
  const std::string table = "inet " + std::string(kUserTable);
  return "delete chain " + table + " forward\ndelete table " + table + "\n";
}

bool is_untouched_user_table(std::string_view listing) {
  const auto bare = [](std::string_view text) {
    std::string out;
    for (const char c : text) {
      if (c != ' ' && c != '\t' && c != '\n') out += c;
    }
    return out;
  };
  return bare(listing) == bare(render_user_table());
}

}  // namespace shoal::vxlan
