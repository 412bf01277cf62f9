#include "vxlan/filter/direct_rules.h"

#include <algorithm>
#include <set>

namespace shoal::vxlan {
namespace {

// Of one family: its names in nftables, and what the bridges ask for.
struct Side {
  Side(const HostTable& table, Family which) : family(which) {
    for (const BridgeRules& rules : table.bridges) {
      const GatewayMode mode = v4() ? rules.mode_v4 : rules.mode_v6;
      const std::string bridge = "\"" + rules.bridge + "\"";
      if (rules.internal) continue;
      if (mode == GatewayMode::kRouted) routed.insert(bridge);
      if (mode == GatewayMode::kNatUnprotected) unprotected.insert(bridge);
      for (const Ip& source : rules.sources) {
        if (source.family() != family) continue;
        for (const Prefix& subnet : rules.masquerade) {
          if (subnet.ip.family() != family) continue;
          sources.insert(subnet.network().str() + " : " + source.str());
        }
      }
    }
    for (const OpenPorts& ports : table.open) {
      if (ports.ip.family() == family) open.push_back(ports);
    }
    std::sort(open.begin(), open.end());
  }

  bool v4() const { return family == Family::kV4; }
  std::string suffix() const { return v4() ? "4" : "6"; }
  std::string address() const { return v4() ? "ipv4_addr" : "ipv6_addr"; }
  std::string match() const { return v4() ? "    meta nfproto ipv4 " : "    meta nfproto ipv6 "; }
  std::string header() const { return v4() ? "ip" : "ip6"; }
  std::string to_open() const {
    // Why not "meta l4proto": ports_table.cc.
    return header() + " daddr . ct protocol . th dport @open" + suffix() + " accept\n";
  }

  Family family;
  std::set<std::string> routed;
  std::set<std::string> unprotected;
  std::set<std::string> sources;
  std::vector<OpenPorts> open;
};

template <typename Items>
std::string set(const char* kind, const std::string& name, const std::string& type,
                const Items& items) {
  if (items.empty()) return {};
  std::string list;
  for (const std::string& item : items) list += (list.empty() ? "" : ", ") + item;
  return std::string("  ") + kind + " " + name + " {\n    type " + type + "\n    elements = { " +
         list + " }\n  }\n";
}

// Without overlaps, which the kernel refuses: a port may be published twice.
std::vector<std::string> elements(const std::vector<OpenPorts>& sorted) {
  std::vector<OpenPorts> merged;
  for (const OpenPorts& next : sorted) {
    const bool joins = !merged.empty() && merged.back().ip == next.ip &&
                       merged.back().protocol == next.protocol &&
                       next.first <= merged.back().last + 1;
    if (joins) {
      merged.back().last = std::max(merged.back().last, next.last);
    } else {
      merged.push_back(next);
    }
  }
  std::vector<std::string> out;
  for (const OpenPorts& ports : merged) {
    out.push_back(ports.ip.str() + " . " + std::to_string(ports.protocol) + " . " +
                  std::to_string(ports.first) +
                  (ports.first == ports.last ? "" : "-" + std::to_string(ports.last)));
  }
  return out;
}

struct Trust {
  explicit Trust(const HostTable& table) {
    for (const BridgeRules& rules : table.bridges) {
      const std::string bridge = "\"" + rules.bridge + "\"";
      if (rules.trusts_all) all.insert(bridge);
      for (const std::string& name : rules.trusted) pairs.insert("\"" + name + "\" . " + bridge);
    }
  }
  std::set<std::string> pairs;
  std::set<std::string> all;
};

}  // namespace

std::string direct_sets(const HostTable& table) {
  const Trust trust(table);
  std::string text = set("set", "trusted", "ifname . ifname", trust.pairs) +
                     set("set", "trusting", "ifname", trust.all);
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Side side(table, family);
    text +=
        set("set", "routed" + side.suffix(), "ifname", side.routed) +
        set("set", "unprotected" + side.suffix(), "ifname", side.unprotected) +
        set("set", "open" + side.suffix(),
            side.address() + " . inet_proto . inet_service; flags interval", elements(side.open)) +
        set("map", "source" + side.suffix(),
            side.address() + " : " + side.address() + "; flags interval", side.sources);
  }
  return text;
}

std::string direct_rules(const HostTable& table) {
  const Trust trust(table);
  std::string text;
  if (table.accepted) {
    text += "    oifname @bridges meta mark & " + std::to_string(table.accepted->mask) +
            " == " + std::to_string(table.accepted->mark) + " accept\n";
  }
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Side side(table, family);
    const std::string routed = side.match() + "oifname @routed" + side.suffix() + " ";
    if (!side.routed.empty())
      text += routed + "meta l4proto " + (side.v4() ? "1" : "58") + " accept\n";
    if (!side.unprotected.empty()) {
      text +=
          side.match() + "iifname != @bridges oifname @unprotected" + side.suffix() + " accept\n";
    }
    if (side.open.empty()) continue;
    if (!side.routed.empty()) text += routed + side.to_open();
    if (!trust.pairs.empty()) text += "    iifname . oifname @trusted " + side.to_open();
    if (!trust.all.empty()) {
      text += "    iifname != @bridges oifname @trusting " + side.to_open();
    }
  }
  return text;
}

std::string source_rules(const HostTable& table) {
  std::string text;
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Side side(table, family);
    if (side.sources.empty()) continue;
    text += side.match() + "oifname != @bridges snat " + side.header() + " to " + side.header() +
            " saddr map @source" + side.suffix() + "\n";
  }
  return text;
}

}  // namespace shoal::vxlan
