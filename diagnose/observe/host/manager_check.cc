// Probes the path to one manager as far as a host without a session can; see checks.h.
#include <stop_token>

#include "base/codec/unicode.h"
#include "base/runtime/thread_start.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/observe/live_swarm.h"
#include "model/security/x509.h"
#include "vxlan/crypt/node_tunnel.h"

namespace shoal::diagnose::host_check {
namespace {

// A connection may open only with the second SYN, and the handshake must still have its chance.
constexpr std::chrono::milliseconds kHandshakeGrace{400};
constexpr size_t kMaxHandshakeError = 256;

void shake_hands(const NodeView& view, const AgentContext& node, Moment deadline,
                 ManagerFacts& facts) {
  const std::stop_source timeout;
  WallTime before;
  WallTime after;
  auto call = concurrently([&] {
    before = node.clock.wall();
    Result<ManagerProbe> probe = node.probe_manager(facts.address, timeout.get_token());
    after = node.clock.wall();
    return probe;
  });
  if (call.wait_until(deadline) == std::future_status::timeout) timeout.request_stop();
  const Result<ManagerProbe> probe = call.get();
  if (!probe) {
    const Error& error = probe.error();
    facts.handshake_error =
        timeout.stop_requested()
            ? deadline_exceeded("the TLS handshake or the first request timed out")
            : Error{error.code, escape_line(utf8_prefix(error.message, kMaxHandshakeError))};
    return;
  }
  const Result<manager::CertificateInfo> shown = manager::read_certificate(probe->certificate);
  if (!shown) {
    facts.handshake_error = unavailable("its certificate is not that of a Shoal node");
    return;
  }
  facts.other_cluster = view.member && shown->claims.cluster.str() != view.cluster_id;
  // The manager read its clock between this host's two readings. It may report any number.
  const std::optional<WallTime> now = probe->now;
  if (!now || now->nanoseconds < 0) return;
  facts.offset_error = (after - before) / 2;
  facts.offset = *now - (before + facts.offset_error);
}

Outcome check_address(const NodeView& view, const ManagerTarget& target, const HostPort& address,
                      const AgentContext& node, Moment deadline) {
  ManagerFacts facts{target.hostname.empty() ? address.ip.str() : target.hostname, address};
  facts.gossip_port_known = target.gossip_port.has_value();
  const NodePorts likely = default_ports(address.port == kPortsBesideSwarm.cluster);
  const HostPort gossip{address.ip, target.gossip_port.value_or(likely.gossip)};
  auto gossip_probe = concurrently([&] { return probe_tcp(gossip, deadline); });
  auto echo_probe = concurrently([&] { return probe_path_mtu(address.ip, deadline); });
  facts.cluster = probe_tcp(address, deadline);
  if (facts.cluster.reaction == Reaction::kAccepted) {
    shake_hands(view, node, deadline + kHandshakeGrace, facts);
  }
  // Datagrams go only to a host that has shown itself to be a manager.
  if (facts.cluster.reaction == Reaction::kAccepted && !facts.handshake_error) {
    std::vector<std::future<PortFacts>> probes;
    for (const uint16_t port : {gossip.port, view.data_path_port, vxlan::kTunnelPort}) {
      if (port == view.data_path_port && !view.uses_vxlan) continue;
      probes.push_back(concurrently([&, port] { return probe_udp({address.ip, port}, deadline); }));
    }
    for (auto& probe : probes) facts.udp.push_back(probe.get());
  }
  facts.gossip = gossip_probe.get();
  facts.echo = echo_probe.get();
  if (const Result<Ip> source = address_towards(address)) {
    facts.source = *source;
    const auto explain = [&](PortFacts& port) {
      // Silence is normal for UDP, and this host's firewall makes send() fail.
      const bool failed = port.tcp ? port.may_be_blocked() : port.reaction == Reaction::kProhibited;
      if (failed) find_local_rule(*source, address.ip, port);
    };
    explain(facts.cluster);
    explain(facts.gossip);
    std::ranges::for_each(facts.udp, explain);
  }
  if (const auto hop = next_hop(address.ip)) facts.neighbor_unresolved = is_unresolved(*hop);
  return judge_manager(view.host, facts, view.member);
}

bool has_error(const Outcome& outcome) {
  return std::ranges::count(outcome.findings, diagnose::Finding::ERROR,
                            &diagnose::Finding::severity) > 0;
}

}  // namespace

Outcome check_manager(const NodeView& view, const ManagerTarget& target, const AgentContext& node,
                      Moment deadline) {
  const Result<std::vector<HostPort>> addresses =
      resolve_remote(target.address, kDefaultClusterPort);
  if (!addresses) return unresolved_manager(view.host, target.address, addresses.error().message);
  // Without time for a probe, silence would look like a blocked port.
  if (deadline - std::chrono::steady_clock::now() < 2 * kHandshakeGrace) {
    return incomplete(view.host, "manager", "resolving " + target.address + " took too long");
  }
  // `join` needs only one of a name's addresses. This tries the best one of each family.
  const HostPort& best = addresses->front();
  const auto other = std::ranges::find_if(
      *addresses, [&best](const HostPort& each) { return each.ip.family() != best.ip.family(); });
  std::future<Outcome> fallback;
  if (other != addresses->end()) {
    fallback = concurrently([&] { return check_address(view, target, *other, node, deadline); });
  }
  Outcome out = check_address(view, target, best, node, deadline);
  if (!fallback.valid() || !has_error(out)) return out;
  Outcome second = fallback.get();
  return has_error(second) ? out : second;
}

}  // namespace shoal::diagnose::host_check
