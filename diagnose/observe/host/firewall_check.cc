// Asks what the host's other firewalls would do with Shoal's traffic; see checks.h.
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/codec/unicode.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/verdict/host/firewall_verdict.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/filter/foreign_check.h"
#include "worker/host/local/book.h"
#include "worker/host/local/predefined.h"
#include "worker/kernel/port_filter.h"

namespace shoal::diagnose::host_check {
namespace {

using vxlan::FirewallQuery;
using vxlan::SamplePacket;

// These bound the time of a check. The health warning samples more peers.
constexpr size_t kMaxFirewallPeers = 32;
constexpr size_t kMaxFirewallLinks = 8;
constexpr size_t kMaxClosedPortNotes = 16;

// The way on which packets of other nodes reach this host.
struct Inlet {
  std::string link;
  Ip local;
  std::optional<Ip> peer;  // Without one, a packet counts as dropped only if every source's is.
};

struct PortNeed {
  uint16_t port = 0;
  bool tcp = false;
  bool data_path = false;
  bool untracked = false;

  std::string name() const { return std::to_string(port) + (tcp ? "/tcp" : "/udp"); }
};

std::vector<PortNeed> needed_ports(const NodeView& view) {
  std::vector<PortNeed> out;
  if (!view.member || view.manager) out.push_back({view.listen.port, true});
  out.push_back({view.gossip_port, true});
  out.push_back({view.gossip_port, false});
  // Shoal exempts VXLAN from connection tracking.
  if (view.uses_vxlan) out.push_back({view.data_path_port, false, true, true});
  if (!view.member || view.encrypts) out.push_back({vxlan::kTunnelPort, false, true});
  if (view.uses_esp) out.push_back({vxlan::kEspPort, false, true, true});
  return out;
}

std::optional<Inlet> inlet_from(const Ip& peer, const Ip& preferred,
                                const std::vector<InterfaceAddress>& addresses) {
  const std::optional<NextHop> hop = next_hop(peer);
  const Result<Ip> routed = address_towards({peer, kDefaultClusterPort});
  if (!hop || !routed) return std::nullopt;
  // Behind NAT, packets do not carry the advertised address when they arrive.
  const bool assigned = preferred.family() == peer.family() &&
                        std::ranges::count(addresses, preferred, &InterfaceAddress::address) > 0;
  return Inlet{hop->link, assigned ? preferred : *routed, peer};
}

// Returns one address of each interface that `init` might choose, IPv4 if the host has any.
std::vector<Inlet> possible_inlets(const std::vector<InterfaceAddress>& addresses) {
  std::vector<Inlet> out;
  for (const Family family : {Family::kV4, Family::kV6}) {
    for (const auto& [link, ip] : addresses) {
      if (ip.family() != family || ip.is_loopback() || ip.is_link_local()) continue;
      if (out.size() == kMaxFirewallLinks || std::ranges::count(out, link, &Inlet::link)) continue;
      out.push_back({link, ip});
    }
    if (!out.empty()) break;
  }
  return out;
}

class InputCheck {
 public:
  InputCheck(const NodeView& view, const std::vector<Ip>& managers) : view_(view) {
    const Result<std::vector<InterfaceAddress>> addresses = interface_addresses();
    if (!addresses) return;
    std::vector<PeerAddresses> peers = view.peers;
    if (!view.member) {
      for (const Ip& manager : managers) peers.push_back({manager, manager});
    }
    peers.resize(std::min(peers.size(), kMaxFirewallPeers));
    for (const PeerAddresses& peer : peers) {
      add(inlet_from(peer.cluster, view.advertise, *addresses), false);
      add(inlet_from(peer.data_path, view.data_path, *addresses), true);
    }
    if (view.member || !queries_.empty()) return;
    guessing_ = true;
    for (const Inlet& inlet : possible_inlets(*addresses)) {
      for (const bool data_path : {false, true}) add(inlet, data_path);
    }
  }

  Result<std::optional<diagnose::Finding>> run() const {
    std::optional<diagnose::Finding> out;
    if (queries_.empty()) return out;
    const auto drops = SHOAL_TRY(vxlan::find_firewall_drops(queries_));
    std::vector<DroppedPort> dropped;
    for (const PortNeed& need : needed_ports(view_)) {
      const std::optional<size_t> index = dropped_query(need, drops);
      if (!index) continue;
      dropped.push_back(
          {need.name(), queries_[*index].packet, drops[*index].value_or(vxlan::FirewallDrop())});
    }
    if (dropped.empty()) return out;
    out = judge_dropped_ports(view_.host, view_.member, dropped,
                              remedy_for_all_ports(dropped.front().packet));
    return out;
  }

 private:
  void add(const std::optional<Inlet>& inlet, bool data_path) {
    if (!inlet) return;
    for (const PortNeed& need : needed_ports(view_)) {
      if (need.data_path != data_path) continue;
      SamplePacket packet{inlet->local.family(), inlet->link,  "",
                          inlet->peer,           inlet->local, need.port};
      packet.protocol = need.tcp ? IPPROTO_TCP : IPPROTO_UDP;
      if (need.tcp) packet.tcp_flags = TH_SYN;
      if (need.untracked) packet.state = SamplePacket::State::kUntracked;
      queries_.push_back({FirewallQuery::Path::kInput, std::move(packet)});
    }
  }

  // While the interface is a guess, a port counts as dropped only if it is dropped on all of them.
  std::optional<size_t> dropped_query(
      const PortNeed& need, const std::vector<std::optional<vxlan::FirewallDrop>>& drops) const {
    std::optional<size_t> first;
    for (size_t i = 0; i < std::min(queries_.size(), drops.size()); ++i) {
      const SamplePacket& packet = queries_[i].packet;
      if (packet.port != need.port || (packet.protocol == IPPROTO_TCP) != need.tcp) continue;
      const std::optional<vxlan::FirewallDrop>& drop = drops[i];
      const bool dropped = drop && drop->certain;
      if (!dropped && guessing_) return std::nullopt;
      if (dropped && !first) first = i;
    }
    return first;
  }

  // The health warning's advice opens all ports at once. It knows only the input hook.
  std::string remedy_for_all_ports(const SamplePacket& example) const {
    const Ip local = example.destination.value_or(Ip());
    vxlan::FirewallNeeds needs;
    needs.cluster = {local,
                     {example.source.value_or(local)},
                     view_.gossip_port,
                     view_.data_path_port,
                     !view_.member || view_.manager ? view_.listen.port : uint16_t{0}};
    for (const PeerAddresses& peer : view_.peers) needs.cluster.peers.insert(peer.cluster);
    needs.cluster.routers = view_.needs.cluster.routers;
    needs.cluster.vxlan = view_.uses_vxlan;
    needs.cluster.tunnel = !view_.member || view_.encrypts;
    needs.cluster.esp = view_.uses_esp;
    const auto advice = vxlan::check_foreign_firewalls(needs);
    if (!advice) return "";
    const std::optional<HealthWarning>& warning = *advice;
    return warning ? as_sentence(warning->remedy) : "";
  }

  const NodeView& view_;
  std::vector<FirewallQuery> queries_;
  bool guessing_ = false;
};

Result<std::optional<diagnose::Finding>> check_forward_rules(const NodeView& view) {
  vxlan::FirewallNeeds needs{view.needs.links};
  needs.cluster.local = view.needs.cluster.local;
  const bool planned = needs.links.empty();
  if (planned && !view.default_bridge.empty()) {
    needs.links.push_back({std::string(worker::kDefaultBridgeInterface), {}, view.default_bridge});
  } else if (planned && !view.local_pools.empty()) {
    needs.links.push_back({std::string(worker::kGwbridgeName), {}, {view.local_pools.front()}});
  }
  const std::optional<HealthWarning> warning = SHOAL_TRY(vxlan::check_foreign_firewalls(needs));
  std::optional<diagnose::Finding> out;
  // CheckHost reports a bypass through the health warning.
  if (!warning || warning->code == Code::kFirewallBypassesDocker) return out;
  out = judge_dropped_forwarding(view.host, planned, *warning);
  return out;
}

}  // namespace

Outcome check_firewall(const NodeView& view, const std::vector<Ip>& managers) {
  Outcome out;
  for (const auto& found : {InputCheck(view, managers).run(), check_forward_rules(view)}) {
    if (!found) {
      out.findings.push_back(
          incomplete(view.host, "firewall", escape_line(found.error().message)).findings.front());
      out.detail = "not checked completely";
    } else if (const std::optional<diagnose::Finding>& finding = *found) {
      out.findings.push_back(*finding);
      out.detail = "another firewall drops Shoal's traffic";
    }
  }
  if (out.findings.empty()) out.detail = "no rule drops Shoal's traffic";
  const std::shared_ptr<worker::PortFilter> filter = worker::PortFilter::current();
  if (filter == nullptr) return out;
  for (const vxlan::ClosedPort& port : filter->closed_ports()) {
    if (out.findings.size() >= kMaxClosedPortNotes) break;
    out.findings.push_back(judge_closed_port(view.host, port));
  }
  return out;
}

void find_local_rule(const Ip& source, const Ip& destination, PortFacts& port) {
  const std::optional<NextHop> hop = next_hop(destination);
  if (!hop) return;
  SamplePacket request{source.family(), "", hop->link, source, destination, port.port};
  request.protocol = port.tcp ? IPPROTO_TCP : IPPROTO_UDP;
  if (port.tcp) request.tcp_flags = TH_SYN;
  std::vector<FirewallQuery> queries = {{FirewallQuery::Path::kOutput, request}};
  if (port.tcp) {
    SamplePacket reply{source.family(), hop->link, "", destination, source};
    reply.protocol = IPPROTO_TCP;
    reply.state = SamplePacket::State::kEstablished;
    reply.source_port = port.port;
    reply.tcp_flags = TH_SYN | TH_ACK;
    queries.push_back({FirewallQuery::Path::kInput, std::move(reply)});
  }
  const auto drops = vxlan::find_firewall_drops(queries);
  if (!drops) return;
  for (const std::optional<vxlan::FirewallDrop>& drop : *drops) {
    if (!drop || !drop->certain) continue;
    port.local_rule = escape_line(drop->rule);
    port.drops_replies = &drop != &drops->front();
    port.local_remedy = as_sentence(escape_line(drop->remedy));
    return;
  }
}

}  // namespace shoal::diagnose::host_check
