#include "vxlan/filter/foreign_advice.h"

#include <algorithm>
#include <utility>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::vxlan {
namespace {

using LinkRole = ForwardedLink::Kind;
using Sentences = std::vector<std::string>;

// This bounds the length of the warning.
constexpr size_t kMaxNamedLinks = 6;
// The names of all of Shoal's interfaces begin like this, unless a user has named a bridge.
constexpr char kFixedStem[] = "shoal";
constexpr char kNetworkStem[] = "br-";
// This chain accepts what leaves Shoal's interfaces, unless it goes to a bridge. Docker's bridges
// are named br-* too, and Docker before 28 relies on the policy to protect unpublished ports.
constexpr char kEgressChain[] = "SHOAL-EGRESS";
// A worker needs the default control port once it is promoted.
constexpr uint16_t kDefaultControlPort = 2377;
constexpr char kIptablesReplies[] = "-m conntrack --ctstate ESTABLISHED,RELATED";
constexpr char kNftablesReplies[] = "ct state established,related";

void add_once(Sentences& out, std::string text) {
  if (std::find(out.begin(), out.end(), text) == out.end()) out.push_back(std::move(text));
}

// An operator pastes the remedy into a root shell, so no name may contain shell syntax.
std::string shell_safe(std::string name) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
  for (char& each : name) {
    if (kPlain.find(each) == std::string_view::npos) each = '_';
  }
  return name;
}

// Returns the subnet of the nearby nodes, with room for nodes that join later, and then the address
// of each other node. One subnet for several sites could be most of the internet.
Sentences cluster_sources(const ClusterTraffic& cluster) {
  const bool v4 = cluster.local.is_v4();
  const Prefix nearby = Prefix{cluster.local, static_cast<uint8_t>(v4 ? 20 : 56)}.network();
  Prefix subnet{cluster.local, static_cast<uint8_t>(v4 ? 24 : 64)};
  for (const Ip& peer : cluster.peers) {
    while (nearby.contains(peer) && !subnet.network().contains(peer)) --subnet.length;
  }
  Sentences out = {subnet.network().str()};
  for (const std::set<Ip>* nodes : {&cluster.peers, &cluster.routers}) {
    for (const Ip& node : *nodes) {
      if (node.is_v4() == v4 && !subnet.network().contains(node)) add_once(out, node.str());
    }
  }
  return out;
}

// These return the words that add a rule directly before `rule`, or else before the policy.
std::string iptables_place(const ForeignDrop& base, const RulePlace& rule) {
  if (rule.chain.empty()) return "-A " + shell_safe(base.chain);
  return "-I " + shell_safe(rule.chain) + " " + std::to_string(rule.position);
}

std::string nftables_place(const ForeignDrop& base, const RulePlace& rule) {
  const std::string table = base.family + " " + shell_safe(base.table);
  if (rule.chain.empty()) return join({"add rule", table, shell_safe(base.chain)}, " ");
  return join(
      {"insert rule", table, shell_safe(rule.chain), "position", std::to_string(rule.handle)}, " ");
}

bool is_bridge_name(const std::string& name) {
  return name.starts_with("docker") || name.starts_with(kNetworkStem);
}

class Remedy {
 public:
  Remedy(const FirewallNeeds& needs, bool legacy_is_default)
      : needs_(needs),
        legacy_is_default_(legacy_is_default),
        sources_(cluster_sources(needs.cluster)) {}

  void add(const ForeignDrop& drop) {
    const bool iptables =
        drop.family != "inet" && (drop.chain == "FORWARD" || drop.chain == "INPUT");
    if (drop.table == "firewalld") {
      add_firewalld(drop);
    } else if (drop.has_ufw && (drop.input || !drop.has_docker)) {
      // ufw's route rules could not keep Docker's bridges closed.
      add_ufw(drop);
    } else if (iptables) {
      add_iptables(drop);
    } else {
      add_nftables(drop);
    }
  }

  // The rules of 0.2.0 are deleted last, so that traffic is not interrupted.
  void replace_bypass(const ForeignDrop& drop) {
    add_iptables(drop);
    const auto remove = [&](const char* rule, const std::string& name) {
      run({"while", program_for(drop), "-D", rule, name, "-j ACCEPT 2>/dev/null; do :; done"});
    };
    Sentences names = patterns('+');
    for (const ForwardedLink& link : needs_.links) {
      if (link.kind == LinkRole::kRoutedBridge) names.push_back(shell_safe(link.name));
    }
    for (const std::string& name : names) {
      for (const char* rule : {"DOCKER-USER -i", "DOCKER-USER -o", "FORWARD -i"})
        remove(rule, name);
    }
  }

  std::string general_text() const {
    std::string out = "run `" + join(commands_, " && ") + join(reloads_, "") + "`";
    if (!saving_.empty()) out += ", and keep the rules after a reboot: " + join(saving_, "; ");
    for (const std::string& note : notes_) out.append(". ").append(note);
    return out;
  }

  std::string text() const {
    if (exact_.empty()) return general_text();
    return general_text() + ". To admit only the current networks, use `" + join(exact_, " && ") +
           "` for the forwarded packets instead";
  }

 private:
  // Returns the names and patterns that match Shoal's present and future interfaces.
  Sentences patterns(char wildcard) const {
    Sentences out = {std::string(kFixedStem) + wildcard, std::string(kNetworkStem) + wildcard};
    for (const ForwardedLink& link : needs_.links) {
      if (link.name.starts_with(kFixedStem) || link.name.starts_with(kNetworkStem)) continue;
      out.push_back(shell_safe(link.name));
    }
    return out;
  }

  // Returns pairs of a protocol and a port.
  std::vector<std::pair<std::string, std::string>> ports() const {
    const uint16_t control = needs_.cluster.control_port;
    std::vector<std::pair<std::string, std::string>> out = {
        {"tcp", std::to_string(control != 0 ? control : kDefaultControlPort)}};
    if (needs_.cluster.vxlan)
      out.emplace_back("udp", std::to_string(needs_.cluster.data_path_port));
    out.emplace_back("udp", std::to_string(kSampleTunnelPort));
    out.emplace_back("udp", std::to_string(kSampleEspPort));
    if (needs_.cluster.gossip_port == 0) return out;
    out.emplace_back("tcp", std::to_string(needs_.cluster.gossip_port));
    out.emplace_back("udp", std::to_string(needs_.cluster.gossip_port));
    return out;
  }

  std::string ports_of(std::string_view protocol) const {
    Sentences out;
    for (const auto& [each, port] : ports()) {
      if (each == protocol) add_once(out, port);
    }
    return join(out, ",");
  }

  void run(const Sentences& words) { add_once(commands_, join(words, " ")); }

  void add_firewalld(const ForeignDrop& drop) {
    add_once(reloads_, " && firewall-cmd --reload");
    Sentences words = {"firewall-cmd --permanent"};
    if (drop.input) {
      for (const std::string& source : sources_) {
        const std::string rule = std::string("--add-rich-rule='rule family=") +
                                 (needs_.cluster.local.is_v4() ? "ipv4" : "ipv6") +
                                 " source address=" + source;
        for (const auto& [protocol, port] : ports()) {
          words.insert(words.end(), {rule, "port port=" + port, "protocol=" + protocol, "accept'"});
        }
        words.insert(words.end(), {rule, "protocol value=esp accept'"});
      }
    } else {
      words.emplace_back("--zone=trusted");
      note_patterns();
      add_once(notes_, "The zone trusted also lets containers reach every port of this host");
      for (const std::string& name : patterns('+')) words.push_back("--add-interface=" + name);
    }
    run(words);
  }

  void add_ufw(const ForeignDrop& drop) {
    if (drop.input) {
      for (const std::string& source : sources_) {
        for (const char* protocol : {"tcp", "udp"}) {
          run({"ufw allow from", source, "to any port", ports_of(protocol), "proto", protocol});
        }
        run({"ufw allow from", source, "to any proto esp"});
      }
      return;
    }
    note_patterns();
    // No command of ufw can tell a published port from any other port of a container.
    const std::string file = drop.family == "ip6" ? "after6.rules" : "after.rules";
    const std::string chain = drop.family == "ip6" ? "ufw6-after-forward" : "ufw-after-forward";
    Sentences words = {"sed -i"};
    const auto accept = [&](const std::string& conditions) {
      words.push_back(format("-e '/^:{0} /a -A {0} -o {1} -j ACCEPT'", chain, conditions));
    };
    for (const std::string& name : patterns('+')) {
      run({"ufw route allow in on", name});
      accept(name + " -m conntrack --ctstate DNAT");
    }
    for (const ForwardedLink& link : needs_.links) {
      if (link.kind == LinkRole::kRoutedBridge) accept(shell_safe(link.name));
    }
    words.push_back("/etc/ufw/" + file);
    run(words);
    add_once(reloads_, " && ufw reload");
  }

  void note_patterns() {
    add_once(notes_,
             "These rules cover future networks too, and any other interface whose name matches");
  }

  void note_place(const ForeignDrop& drop) {
    if (drop.place.chain.empty()) return;
    add_once(notes_, "The new rules override " + describe_rule(drop, drop.place) +
                         ", so do not add them if that rule is meant to block containers");
  }

  std::string program_for(const ForeignDrop& drop) const {
    std::string program = drop.family == "ip6" ? "ip6tables" : "iptables";
    if (drop.legacy || legacy_is_default_) program += drop.legacy ? "-legacy" : "-nft";
    return drop.table == "filter" ? program : program + " -t " + shell_safe(drop.table);
  }

  void add_iptables(const ForeignDrop& drop) {
    const std::string program = program_for(drop);
    // Installing the package iptables-persistent would remove ufw.
    if (drop.has_ufw || drop.ufw_runs) {
      add_once(saving_,
               "add the commands to the start section of /etc/ufw/after.init, and make that file "
               "executable");
    } else {
      add_once(saving_, drop.legacy == legacy_is_default_ && !drop.ufw_installed
                            ? "run `netfilter-persistent save` (package iptables-persistent)"
                            : "add the commands to the script that loads this firewall");
    }
    if (!drop.input) return add_iptables_forward(drop, program);
    const std::string sources = join(sources_, ",");
    for (const char* protocol : {"tcp", "udp"}) {
      run({program, "-I INPUT -s", sources, "-p", protocol, "-m multiport --dports",
           ports_of(protocol), "-j ACCEPT"});
    }
    run({program, "-I INPUT -s", sources, "-p esp -j ACCEPT"});
    run({program, "-I INPUT -s", sources, kIptablesReplies, "-j ACCEPT"});
  }

  void add_iptables_forward(const ForeignDrop& drop, const std::string& program) {
    note_patterns();
    note_place(drop);
    const std::string add = program + " " + iptables_place(drop, drop.place);
    if (drop.place.entry == kDockerUserChain) {  // An ACCEPT here would skip Docker's own rules.
      for (const std::string& name : patterns('+')) {
        for (const char* side : {"-i", "-o"}) run({add, side, name, "-j RETURN"});
      }
      return;
    }
    const auto put = [](Sentences& out, const Sentences& words) {
      add_once(out, join(words, " "));
    };
    const auto create_chain = [&](Sentences& out) {
      put(out, {program, "-N", kEgressChain, "2>/dev/null ||", program, "-F", kEgressChain});
      put(out, {program, "-A", kEgressChain, "-o docker+ -j RETURN"});
      put(out, {program, "-A", kEgressChain, "-o br-+ -j RETURN"});
      put(out, {program, "-A", kEgressChain, "-j ACCEPT"});
    };
    create_chain(commands_);
    for (const std::string& name : patterns('+')) {
      run({add, "-i", name, "-j", kEgressChain});
      if (name != "br-+") run({add, "-o", name, "-j ACCEPT"});
    }
    run({add, "-o br-+ -m conntrack --ctstate ESTABLISHED,RELATED,DNAT -j ACCEPT"});
    // This match loads br_netfilter, so only a host that already uses the module gets it.
    if (drop.bridged) run({add, "-o br-+ -m physdev --physdev-is-bridged -j ACCEPT"});
    for (const ForwardedLink& link : needs_.links) {
      const std::string name = shell_safe(link.name);
      if (link.kind == LinkRole::kRoutedBridge) run({add, "-o", name, "-j ACCEPT"});
      if (needs_.links.size() > kMaxNamedLinks) continue;
      create_chain(exact_);
      put(exact_, {add, "-i", name, "-j", kEgressChain});
      put(exact_, {add, "-o", name, "-j ACCEPT"});
    }
  }

  void add_nftables(const ForeignDrop& drop) {
    Sentences rules;
    if (drop.input) {
      const std::string from =
          (needs_.cluster.local.is_v4() ? "ip saddr " : "ip6 saddr ") +
          (sources_.size() == 1 ? sources_[0] : "{ " + join(sources_, ", ") + " }");
      for (const char* protocol : {"tcp", "udp"}) {
        rules.push_back(join({from, protocol, "dport {", ports_of(protocol), "}"}, " "));
      }
      rules.push_back(from + " meta l4proto esp");
      rules.push_back(from + " " + kNftablesReplies);
    } else {
      // Docker's rules are in another table, where they still apply.
      note_patterns();
      note_place(drop);
      for (const std::string& name : patterns('*')) {
        for (const char* way : {"iifname", "oifname"}) rules.push_back(way + (" \"" + name + "\""));
      }
    }
    const std::string add = "nft '" + nftables_place(drop, drop.place);
    for (const std::string& rule : rules) run({add, rule, "accept'"});
    add_once(saving_,
             "add the same rules at the same place in /etc/nftables.conf, or in the file that "
             "defines the chain");
  }

  const FirewallNeeds& needs_;
  const bool legacy_is_default_;
  const Sentences sources_;
  Sentences commands_;
  Sentences saving_;
  Sentences exact_;
  Sentences notes_;
  Sentences reloads_;
};

std::string first_names(const std::set<std::string>& links) {
  Sentences names(links.begin(), links.end());
  if (names.size() <= kMaxNamedLinks) return join(names, ", ");
  names.resize(kMaxNamedLinks);
  return join(names, ", ") + " and others";
}

// Returns the iptables command for the table, or nothing if iptables does not manage the table.
std::string iptables_command(const ForeignDrop& base, bool legacy_is_default) {
  const std::set<std::string> tables = {"filter", "mangle", "raw"};
  const std::set<std::string> chains = {"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"};
  if (base.family != "ip" && base.family != "ip6") return {};
  if (!tables.contains(base.table) || !chains.contains(base.chain)) return {};
  std::string program = base.family == "ip6" ? "ip6tables" : "iptables";
  if (base.legacy || legacy_is_default) program += base.legacy ? "-legacy" : "-nft";
  return base.table == "filter" ? program : program + " -t " + base.table;
}

std::string admitting_command(const ForeignDrop& base, const RulePlace& rule,
                              const FirewallQuery& query, const std::string& iptables) {
  const SamplePacket& packet = query.packet;
  if (base.input && packet.port && query.command_prefix.empty()) {
    // A port that one host needs must not be opened to all.
    if (packet.source && *packet.source != outside_sample(packet.family)) {
      const std::string number = std::to_string(*packet.port);
      const std::string protocol = packet.protocol == kSampleTcp ? "tcp" : "udp";
      const std::string source = packet.source->str();
      if (base.has_ufw) {
        return "ufw prepend allow from " + source + " to any port " + number + " proto " + protocol;
      }
      if (base.table == "firewalld") {
        return std::string("firewall-cmd --permanent --add-rich-rule='rule family=") +
               (packet.source->is_v4() ? "ipv4" : "ipv6") + " source address=" + source +
               " port port=" + number + " protocol=" + protocol +
               " accept' && firewall-cmd --reload";
      }
    }
    const std::string port =
        std::to_string(*packet.port) + (packet.protocol == kSampleTcp ? "/tcp" : "/udp");
    if (base.has_ufw) return "ufw prepend allow " + port;
    if (base.table == "firewalld") {
      return "firewall-cmd --permanent --add-port=" + port + " && firewall-cmd --reload";
    }
  }
  // An ACCEPT in DOCKER-USER would skip Docker's own rules.
  const char* const verdict = rule.entry == kDockerUserChain ? "-j RETURN" : "-j ACCEPT";
  const auto admit = [&](const SamplePacket& flow, bool replies) {
    const bool nft = iptables.empty();
    Sentences words = {nft ? "nft" : iptables,
                       nft ? nftables_place(base, rule) : iptables_place(base, rule),
                       flow_conditions(flow, !nft)};
    if (replies) words.emplace_back(nft ? kNftablesReplies : kIptablesReplies);
    words.emplace_back(nft ? "accept" : verdict);
    return join(words, " ");
  };
  // At the forward hook, the replies pass the same chain.
  if (query.link.empty() || packet.state != SamplePacket::State::kNew) return admit(packet, false);
  SamplePacket reply = packet;
  std::swap(reply.source, reply.destination);
  if (reply.destination == outside_sample(reply.family)) reply.destination.reset();
  reply.source_port = std::exchange(reply.port, std::nullopt);
  return admit(packet, false) + " && " + query.command_prefix + admit(reply, true);
}

}  // namespace

std::string describe_rule(const ForeignDrop& base, const RulePlace& rule) {
  std::string out = "the drop policy of chain " + shell_safe(base.chain);
  if (!rule.chain.empty()) {
    out = "rule " + std::to_string(rule.position) +
          (base.legacy ? "" : " (handle " + std::to_string(rule.handle) + ")") + " of chain " +
          shell_safe(rule.chain);
  }
  return out + " in table " + base.family + " " + shell_safe(base.table) +
         (base.legacy ? " of iptables-legacy" : "");
}

std::string advise_on_packet(const ForeignDrop& base, const RulePlace& rule,
                             const FirewallQuery& query, bool legacy_is_default) {
  const std::string iptables = iptables_command(base, legacy_is_default);
  const std::string chain = shell_safe(rule.chain.empty() ? base.chain : rule.chain);
  const std::string show =
      query.command_prefix +
      (iptables.empty() ? join({"nft -a list table", base.family, shell_safe(base.table)}, " ")
                        : join({iptables, "-L", chain, "-nv --line-numbers"}, " "));
  const SamplePacket& packet = query.packet;
  const bool to_other_bridge = base.has_docker && !query.link.empty() && packet.out != query.link &&
                               is_bridge_name(packet.out) && !packet.dnat &&
                               packet.state == SamplePacket::State::kNew;
  if ((to_other_bridge && rule.chain.empty()) ||
      (rule.chain.starts_with("DOCKER") && rule.chain != kDockerUserChain)) {
    return "Docker isolates its networks on purpose (see `" + show +
           "`): publish the port and connect to the host, or put both containers on one network";
  }
  // A rule may be aimed at this very flow, so only a policy gets the advice for all of Shoal.
  const bool managed = (base.has_ufw && !base.has_docker) || base.table == "firewalld";
  if (!query.link.empty() && (rule.chain.empty() || managed)) {
    const FirewallNeeds needs{.links = {{.name = query.link}}};
    Remedy remedy(needs, legacy_is_default);
    ForeignDrop drop = base;
    drop.bridged = packet.in == packet.out;
    remedy.add(drop);
    return remedy.general_text();
  }
  return "check the rules with `" + show + "`, and " +
         (rule.chain.empty() ? "" : "delete the rule or ") + "admit this traffic with `" +
         query.command_prefix + admitting_command(base, rule, query, iptables) + "`";
}

std::string advise_on_ports(const ForeignDrop& base, const RulePlace& rule, uint8_t protocol,
                            bool legacy_is_default) {
  const std::string_view name = protocol_name(protocol);
  if (base.input && base.table == "firewalld") {
    return format("firewall-cmd --permanent --add-port=%-/{} && firewall-cmd --reload", name);
  }
  const bool by_ufw =
      rule.chain.empty() || (rule.chain.starts_with("ufw") && !rule.chain.contains("before"));
  if (base.input && base.has_ufw && by_ufw && protocol != kSampleSctp) {
    if (!rule.chain.contains("user")) return format("ufw allow %:/{}", name);
    // The first command precedes a wider rule. The second replaces a rule for just these ports.
    return format("ufw prepend allow %:/{0} && ufw allow %:/{0}", name);
  }
  const std::string iptables = iptables_command(base, legacy_is_default);
  if (iptables.empty())
    return format("nft {} {} dport %- accept", nftables_place(base, rule), name);
  return format("{} {} -p {} --dport %: -j ACCEPT", iptables, iptables_place(base, rule), name);
}

std::optional<HealthWarning> advise(std::span<const ForeignDrop> drops, const FirewallNeeds& needs,
                                    bool legacy_is_default) {
  Sentences tables;
  std::set<std::string> forwarded;
  bool input = false;
  std::set<std::string> ports;
  Remedy remedy(needs, legacy_is_default);
  for (const ForeignDrop& drop : drops) {
    remedy.add(drop);
    if (drop.links.empty()) continue;
    add_once(tables, "table " + drop.family + " " + shell_safe(drop.table) +
                         (drop.legacy ? " of iptables-legacy" : ""));
    input = input || drop.input;
    ports.insert(drop.ports.begin(), drop.ports.end());
    if (!drop.input) forwarded.insert(drop.links.begin(), drop.links.end());
  }
  if (tables.empty()) return std::nullopt;
  Sentences losses;
  if (!forwarded.empty()) {
    losses.push_back("forwarded packets for " + first_names(forwarded) +
                     ", so containers lose external connectivity or published ports");
  }
  if (input) {
    losses.push_back((ports.empty() ? "replies" : join(ports, ", ")) + " from other nodes");
    if (ports == std::set{std::to_string(kSampleTunnelPort) + "/udp"}) {
      losses.back() += ", so encrypted overlay traffic may stall briefly or take a slower path";
    }
  }
  return HealthWarning{
      Code::kFirewallDropsTraffic,
      "the host firewall (" + join(tables, ", ") + ") drops " + join(losses, ", and it drops "),
      remedy.text()};
}

HealthWarning advise_on_bypass(std::span<const ForeignDrop> chains, const FirewallNeeds& needs,
                               bool legacy_is_default) {
  Remedy remedy(needs, legacy_is_default);
  for (const ForeignDrop& chain : chains) remedy.replace_bypass(chain);
  return {Code::kFirewallBypassesDocker,
          "an iptables rule accepts all packets from the interfaces shoal+, so containers can "
          "bypass DOCKER-USER and reach Docker's isolated networks; Shoal 0.2.0 advised such rules",
          remedy.general_text()};
}

}  // namespace shoal::vxlan
