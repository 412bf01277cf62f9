#include "diagnose/verdict/why/verdict.h"

#include <algorithm>

#include "diagnose/verdict/why/loss.h"

namespace shoal::diagnose::why {
namespace {

using agent::Path;
using agent::ProbeResult;

bool is_answered(const ProbeResult& probe) { return probe.outcome() == ProbeResult::ANSWERED; }
bool is_sent(const ProbeResult& probe) { return probe.outcome() != ProbeResult::NOT_SENT; }
bool is_failed(const Hop& hop) { return hop.result() == Hop::FAILED; }
bool is_firewall(const Hop& hop) { return hop.name().ends_with("firewall"); }
bool is_peer_entry(const Hop& hop) {
  return hop.name().ends_with("neighbor") || hop.name().ends_with("fdb");
}

bool is_key(const Hop& hop) { return hop.name() == "encryption"; }

bool lacks(const Leg& leg, bool (*is_wanted)(const Hop&)) {
  const auto failed = [&](const Hop& hop) { return is_failed(hop) && is_wanted(hop); };
  return leg.crosses_underlay &&
         (std::ranges::any_of(leg.trace.hops(), failed) ||
          (leg.arrival && std::ranges::any_of(leg.arrival->hops(), failed)));
}

class Judge {
 public:
  explicit Judge(const Leg& leg)
      : leg_(leg),
        trace_(leg.trace),
        tcp_(trace_.flow().port() != 0 && !trace_.flow().udp()),
        probe_(tcp_ ? trace_.connect() : trace_.ping()),
        refused_(tcp_ && probe_.outcome() == ProbeResult::REFUSED),
        answers_(is_answered(trace_.ping()) || is_answered(trace_.connect()) || refused_),
        where_(flow_text(trace_.flow())) {}

  Report run() {
    if (leg_.stopped || (leg_.if_silent && !answers_)) {
      Report out;
      Hop hop = leg_.stopped.value_or(leg_.if_silent.value_or(Hop()));
      // A node that seems to be down may have lost its address, or only its link to this node.
      if (const Finding* const cause = link_cause(); !leg_.stopped && cause != nullptr) {
        hop = at_node(failed_hop("underlay", *cause), leg_.source_node);
      }
      add_hop(out, std::move(hop));
      if (!leg_.stopped && is_sent(probe_)) add_hop(out, probe_hop(out.cause()));
      return out;
    }
    hops_.assign(trace_.hops().begin(), trace_.hops().end());
    if (leg_.crosses_underlay) hops_.push_back(at_node(underlay_hop(), leg_.source_node));
    if (auto hop = loss_hop(leg_)) hops_.push_back(at_node(std::move(*hop), leg_.source_node));
    if (auto hop = mtu_hop()) hops_.push_back(at_node(std::move(*hop), leg_.source_node));
    if (auto hop = checksum_hop()) hops_.push_back(at_node(std::move(*hop), leg_.source_node));
    if (leg_.arrival) {
      hops_.insert(hops_.end(), leg_.arrival->hops().begin(), leg_.arrival->hops().end());
    } else if (!leg_.unexamined.empty()) {
      hops_.push_back(at_node(skipped_hop("listener", leg_.unexamined), leg_.target_node));
    }
    for (Hop& hop : hops_) {
      if (is_failed(hop) && is_disproved(hop)) overrule(hop);
    }
    const std::optional<Finding> cause = find_cause();
    Report out;
    for (Hop& hop : hops_) *out.add_hops() = std::move(hop);
    if (is_sent(probe_)) *out.add_hops() = probe_hop(cause);
    if (cause) *out.mutable_cause() = *cause;
    if (const std::optional<Finding>& fault = leg_.application; fault && !cause) {
      if (fault->severity() == Finding::ERROR) {
        add_hop(out, at_node(failed_hop("application", *fault), leg_.target_node));
      } else {
        add_warning(out, *fault);
      }
    }
    return out;
  }

 private:
  Path::State path_state() const { return leg_.path ? leg_.path->path().state() : Path::UNKNOWN; }
  std::string between() const { return "between " + leg_.source_node + " and " + leg_.target_node; }
  std::vector<std::string> nodes() const {
    if (!leg_.crosses_underlay) return {leg_.source_node};
    return {leg_.source_node, leg_.target_node};
  }

  const Finding* link_cause() const {
    if (!leg_.link || !leg_.link->cause) return nullptr;
    const bool encrypted = leg_.path && leg_.path->path().transport() != "vxlan";
    const Finding& cause = *leg_.link->cause;
    return encrypted && cause.code() == Code::kSourceFilterDrops ? nullptr : &cause;
  }

  Finding blocked_port(const agent::PathCheck& check) const {
    const Path& path = check.path();
    if (path.direction() == Path::UNDETERMINED || path.behind_nat() || path.dropped_here() ||
        path.dropped_by_peer()) {
      return check.finding();
    }
    if (path.direction() == Path::BOTH && leg_.node_silent) {
      Finding broken = check.finding();
      broken.add_evidence(
          leg_.target_node +
          " does not answer the managers either, so more than one port is affected.");
      broken.set_remedy("Check that " + leg_.target_node + " is up, and that " + leg_.source_node +
                        " reaches " + path.peer_address() + " at all. Then run `shoal doctor`.");
      return broken;
    }
    // One port is to blame only if others pass.
    if (!leg_.link || leg_.link->open.empty()) return check.finding();
    if (leg_.link->open.contains(path.port())) {
      Finding broken = check.finding();
      broken.add_evidence("Plain datagrams to " + path.port() + " pass, so the port is open.");
      broken.set_remedy(
          "The cause may be a filter that looks inside the packets, a fault that comes and goes, "
          "or the state of either host. Read `shoal status` on both hosts, and try again.");
      return leg_.link->loss.value_or(broken);
    }
    // The port was probed, and loss may explain its silence.
    if (leg_.link->loss && leg_.link->ports.contains(agent::DATA_PATH_UDP) &&
        path.transport() != "esp" && !leg_.link->blocked.contains(path.port())) {
      return check.finding();
    }
    const bool inbound = path.direction() == Path::INBOUND;
    const std::string& sender = inbound ? leg_.target_node : leg_.source_node;
    const std::string& receiver = inbound ? leg_.source_node : leg_.target_node;
    const std::string way = path.direction() == Path::BOTH ? between() + " in both directions"
                                                           : "from " + sender + " to " + receiver;
    std::vector<std::string> evidence(check.finding().evidence().begin(),
                                      check.finding().evidence().end());
    evidence.push_back("Probes pass on " + list_text(leg_.link->open) + ".");
    return error_finding(
        Code::kPortBlocked,
        {.summary = path.port() + " is blocked " + way + ".",
         .remedy = "Allow " + path.port() + " " + way +
                   " in the hosts' firewalls, and in every router or security group between them.",
         .evidence = evidence,
         .nodes = {sender, receiver}});
  }

  Hop underlay_hop() const {
    if (const Finding* const cause = link_cause()) return failed_hop("underlay", *cause);
    if (!leg_.path) return skipped_hop("underlay", leg_.path_unknown);
    const Path& path = leg_.path->path();
    if (path.state() == Path::UNKNOWN) return skipped_hop("underlay", path.detail());
    if (path.state() == Path::BROKEN) return failed_hop("underlay", blocked_port(*leg_.path));
    std::string detail = (path.over_tcp() ? "the tunnel" : path.port()) + " passes " + between() +
                         " in both directions";
    if (path.behind_nat()) detail += ", across NAT";
    if (!path.relay().empty()) detail += ", relayed by " + path.relay();
    if (path.over_tcp()) detail += ", over TCP because " + path.port() + " is blocked";
    return passed_hop("underlay", detail);
  }

  std::optional<Hop> mtu_hop() const {
    const ProbeResult& large = trace_.full_size_ping();
    const std::string size = std::to_string(large.size()) + " bytes";
    if (is_answered(large)) {
      const uint32_t lowered = leg_.path ? leg_.path->path().lowered_underlay_mtu() : 0;
      return passed_hop("mtu", "packets of " + size + " pass" +
                                   (lowered == 0 ? ""
                                                 : "; Shoal has adapted to an underlay MTU of " +
                                                       std::to_string(lowered)));
    }
    if (leg_.path && path_state() == Path::MTU_BLACK_HOLE) {
      return failed_hop("mtu", leg_.path->finding());
    }
    if (large.outcome() == ProbeResult::TOO_BIG) {
      return passed_hop("mtu", "the path carries less than " + size + ", and ICMP reports it");
    }
    // The destination drops the ping by its own choice, which its hop explains.
    if (leg_.arrival && leg_.arrival->mtu() < large.size() &&
        std::ranges::count(leg_.arrival->hops(), "workload mtu", &Hop::name) != 0) {
      return std::nullopt;
    }
    if (is_answered(trace_.ping()) && large.outcome() == ProbeResult::TIMED_OUT) {
      if (loss_explains(leg_, large))
        return skipped_hop("mtu", "loss may have taken the large pings");
      return failed_hop("mtu", is_external() ? large_pings_lost(size) : black_hole(size));
    }
    if (path_state() == Path::HEALTHY)
      return passed_hop("mtu", "full-size probes pass " + between());
    return std::nullopt;
  }

  bool is_external() const { return leg_.target_node.empty(); }

  Finding large_pings_lost(const std::string& size) const {
    const std::string& address = trace_.flow().address();
    return make_finding(
        Code::kLargePingsLost,
        {.summary =
             address + ", which is no workload, answers small pings but none of " + size + ".",
         .remedy =
             "If large transfers work, the destination only ignores large pings. If they hang, "
             "the path has an MTU black hole: allow ICMP \"fragmentation needed\" and "
             "\"packet too big\" on it, or lower the MTU of the network.",
         .evidence = {"No ICMP error arrived.",
                      "No hop beyond " + leg_.source_node + " can be examined."},
         .nodes = nodes()});
  }

  Finding black_hole(const std::string& size) const {
    const std::string& address = trace_.flow().address();
    return error_finding(
        Code::kMtuBlackHole,
        {.summary = "Packets of " + size + " are lost between " + leg_.source_node + " and " +
                    (leg_.crosses_underlay ? leg_.target_node : address) +
                    " without an ICMP error, so large transfers hang.",
         .remedy = "Allow ICMP \"fragmentation needed\" and \"packet too big\" on the path, or "
                   "recreate the network with a smaller `--opt com.docker.network.driver.mtu=N`.",
         .evidence = {address + " answers a small ping, but not one of " + size + ".",
                      "A filter that drops only large pings would look the same."},
         .nodes = nodes()});
  }

  std::optional<Hop> checksum_hop() const {
    if (trace_.flow().udp()) return std::nullopt;
    if (leg_.path && path_state() == Path::TCP_CORRUPTED) {
      return failed_hop("tcp integrity", leg_.path->finding());
    }
    if (leg_.checksum_errors == 0 || !is_answered(trace_.ping()) ||
        trace_.connect().outcome() != ProbeResult::TIMED_OUT) {
      return std::nullopt;
    }
    return failed_hop(
        "tcp integrity",
        make_finding(Code::kTcpCorrupted,
                     {.summary = "TCP segments are corrupted " +
                                 (leg_.crosses_underlay ? between() : "on the way to " + where_) +
                                 ", while ping passes.",
                      .remedy = "Turn off checksum offload with `ethtool -K INTERFACE tx off` on " +
                                list_text(nodes()) + ", and check the devices on the path.",
                      .evidence = {"The kernels counted " + std::to_string(leg_.checksum_errors) +
                                   " checksum errors during the test connection."},
                      .nodes = nodes()}));
  }

  // Any answer proves the path, but only a completed connection proves the rules for its port.
  bool is_disproved(const Hop& hop) const {
    if (hop.name() == "mtu" || hop.name() == "tcp integrity" || hop.name() == "loss") return false;
    if ((is_firewall(hop) && hop.finding().code() != Code::kPortBlocked) ||
        hop.name() == "listener" || hop.name() == "policy") {
      return !trace_.flow().udp() && is_answered(probe_);
    }
    // A reset can also come from a rejecting rule before the hop.
    return is_answered(trace_.ping()) || is_answered(trace_.connect());
  }

  template <typename Matches>
  const Hop* first_failed(Matches matches) const {
    const auto found =
        std::ranges::find_if(hops_, [&](const Hop& hop) { return is_failed(hop) && matches(hop); });
    return found == hops_.end() ? nullptr : &*found;
  }
  const Hop* failed_named(std::string_view name) const {
    return first_failed([&](const Hop& hop) { return hop.name() == name; });
  }

  std::optional<Finding> find_cause() const {
    const Hop* const underlay = failed_named("underlay");
    const Hop* const mtu = failed_named("mtu");
    const Hop* const loss = failed_named("loss");
    const Hop* const first = first_failed([&](const Hop& hop) {
      // Wrong kernel state or a host's own firewall also fails the probes of the underlay.
      if (&hop == underlay || &hop == mtu || &hop == loss) return false;
      return underlay == nullptr || (hop.name() != "host firewall" && hop.name() != "listener");
    });
    if (first != nullptr) {
      const bool from_peer = is_peer_entry(*first) || is_key(*first);
      return from_peer ? leg_.blocked_control_port.value_or(first->finding()) : first->finding();
    }
    if (underlay != nullptr) return with_firewall(underlay->finding());
    if (is_sent(probe_) && !is_answered(probe_) && !is_inconclusive()) {
      return loss != nullptr && loss_explains(leg_, probe_) ? loss->finding() : from_probe();
    }
    if (mtu != nullptr) return mtu->finding();
    return loss != nullptr ? std::optional(loss->finding()) : std::nullopt;
  }

  Finding with_firewall(Finding blocked) const {
    const Hop* const firewall = failed_named("host firewall");
    if (firewall == nullptr) return blocked;
    const Finding& rule = firewall->finding();
    if (blocked.code() != Code::kPortBlocked) return rule;
    blocked.add_evidence(rule.summary());
    blocked.mutable_evidence()->MergeFrom(rule.evidence());
    blocked.set_remedy(rule.remedy());
    return blocked;
  }

  // For UDP, the ping only stands in for the real traffic.
  bool is_inconclusive() const {
    return trace_.flow().udp() &&
           (policy_drops_ping() || (leg_.arrival && leg_.arrival->ignores_ping()));
  }
  bool policy_drops_ping() const {
    return trace_.policy_drops_ping() || (leg_.arrival && leg_.arrival->policy_drops_ping());
  }

  Finding from_probe() const {
    std::vector<std::string> evidence;
    if (refused_ && is_external()) {
      return make_finding(
          Code::kConnectionRefused,
          {.summary = "The connection to " + where_ + ", which is no workload, is refused.",
           .remedy = "Either no server listens on that port, or a firewall rejects the connection. "
                     "Check both at the destination.",
           .evidence = {"No hop beyond " + leg_.source_node + " can be examined."},
           .nodes = nodes()});
    }
    if (refused_ && !(leg_.arrival && leg_.arrival->listening())) {
      evidence = {"The test connection was refused. A firewall that rejects it looks the same."};
      if (!leg_.unexamined.empty()) {
        evidence.push_back("The sockets were not examined: " + leg_.unexamined + ".");
      }
      return make_finding(
          Code::kNothingListening,
          {.summary = "Nothing accepts connections on " + where_ +
                      (leg_.target.empty() ? "." : " (" + leg_.target + ")."),
           .remedy = "Start the server on that port, and make it listen on all addresses instead "
                     "of 127.0.0.1.",
           .evidence = evidence,
           .nodes = {leg_.target_node}});
    }
    if (tcp_ && !policy_drops_ping())
      evidence.push_back("A ping " + outcome_text(trace_.ping()) + ".");
    if (refused_) evidence.emplace_back("A socket listens, so a rule must reject the connection.");
    if (!answers_ && leg_.echo_arrived) {
      evidence.emplace_back("Echo requests reach the destination, but no reply returns.");
    }
    if (path_state() == Path::HEALTHY)
      evidence.push_back("Shoal's own probes pass " + between() + ".");
    for (const Hop& hop : hops_) {
      if (hop.result() != Hop::SKIPPED) continue;
      evidence.push_back("Not verified: " + hop.name() + " on " + hop.node() + " (" + hop.detail() +
                         ").");
    }
    if (!leg_.arrival && !leg_.target_node.empty() && leg_.policy_in_use) {
      evidence.emplace_back("The destination's shoal.allow.in, if it has one, was not examined.");
    }
    if (leg_.target_node.empty()) {
      evidence.push_back("No hop beyond " + leg_.source_node + " can be examined.");
    }
    Finding out = unexplained(
        (tcp_ ? "The connection to " + where_ : "A ping to " + trace_.flow().address()) + " " +
            outcome_text(probe_) + ", and no examined hop explains it.",
        evidence, nodes());
    if (leg_.target_node.empty()) {
      out.set_remedy("Check that the destination is up, that " + leg_.source_node +
                     " itself reaches it, and that no firewall beyond " + leg_.source_node +
                     " drops the traffic.");
    }
    return out;
  }

  Hop probe_hop(const std::optional<Finding>& cause) const {
    const std::string name = tcp_ ? "connection" : "ping";
    const std::string detail =
        (tcp_ ? "TCP to " + where_ : "ICMP to " + trace_.flow().address()) + " " +
        outcome_text(probe_) +
        (!tcp_ && !cause && policy_drops_ping() ? ", as the policy demands" : "") +
        (trace_.flow().udp() ? "; no UDP datagram was sent" : "");
    Hop hop = is_answered(probe_) ? passed_hop(name, detail) : skipped_hop(name, detail);
    if (cause && !is_answered(probe_)) {
      hop.set_result(Hop::FAILED);
      *hop.mutable_finding() = *cause;
    }
    return at_node(std::move(hop), leg_.source_node);
  }

  const Leg& leg_;
  const agent::DestinationTrace& trace_;
  const bool tcp_;
  const ProbeResult& probe_;  // the one that decides
  const bool refused_;
  const bool answers_;  // Something came back.
  const std::string where_;
  std::vector<Hop> hops_;
};

}  // namespace

bool lacks_peer_entry(const Leg& leg) { return lacks(leg, is_peer_entry); }
bool lacks_keys(const Leg& leg) { return lacks(leg, is_key); }

bool needs_link(const Leg& leg) {
  if (!leg.crosses_underlay || leg.stopped) return false;
  const agent::DestinationTrace& trace = leg.trace;
  if (is_answered(trace.ping()) || is_answered(trace.connect())) return false;
  const Path::State state = leg.path ? leg.path->path().state() : Path::UNKNOWN;
  return state == Path::BROKEN || (state == Path::UNKNOWN && is_sent(trace.ping()));
}

Report judge(const Leg& leg) { return Judge(leg).run(); }

Report judge_backends(const std::vector<Leg>& legs) {
  std::vector<Report> reports;
  reports.reserve(legs.size());
  for (const Leg& leg : legs) reports.push_back(judge(leg));
  if (reports.size() <= 1) return reports.empty() ? Report() : reports.front();

  const auto failing = std::ranges::find_if(reports, &Report::has_cause);
  // A path to another node has more hops to show.
  const auto remote = std::ranges::find_if(legs, &Leg::crosses_underlay);
  size_t shown = remote == legs.end() ? 0 : static_cast<size_t>(remote - legs.begin());
  if (failing != reports.end()) shown = static_cast<size_t>(failing - reports.begin());
  Report out;
  const auto add_line = [&](size_t i, const std::string& result) {
    const std::string line = legs[i].trace.flow().address() +
                             (legs[i].target.empty() ? "" : " (" + legs[i].target + ")") + result;
    Hop hop = at_node(passed_hop("backend", line), legs[i].target_node);
    if (reports[i].has_cause()) hop.set_result(Hop::FAILED);
    *out.add_hops() = std::move(hop);
  };
  for (size_t i = 0; i < legs.size(); ++i) {
    if (reports[i].has_warning()) add_warning(out, reports[i].warning());
    if (i == shown) continue;
    add_line(i, reports[i].has_cause() ? ": " + reports[i].cause().code() : " has no fault");
  }
  add_line(shown, " has the following hops");
  append_report(out, reports[shown]);
  if (out.has_cause()) {
    const auto count = std::ranges::count_if(reports, &Report::has_cause);
    out.mutable_cause()->add_evidence(std::to_string(count) + " of " + std::to_string(legs.size()) +
                                      " examined backends " + (count == 1 ? "fails." : "fail."));
  }
  return out;
}

std::string outcome_text(const ProbeResult& probe) {
  switch (probe.outcome()) {
    case ProbeResult::ANSWERED:
      return "was answered in " + round_trip_text(probe.round_trip_us()) +
             (probe.sent() <= 1 ? ""
                                : " (" + std::to_string(probe.answered()) + " of " +
                                      std::to_string(probe.sent()) + " attempts)");
    case ProbeResult::REFUSED:
      return "was refused";
    case ProbeResult::TIMED_OUT:
      return "timed out";
    case ProbeResult::BLOCKED:
      return "was dropped by a rule of the sender";
    default:
      return (is_sent(probe) ? "failed" : "was not sent") +
             (probe.detail().empty() ? "" : " (" + probe.detail() + ")");
  }
}

void overrule(Hop& hop) {
  hop.set_result(Hop::PASSED);
  hop.set_detail("packets pass, despite this finding: " + hop.detail());
  hop.clear_finding();
}

Finding unexplained(const std::string& summary, std::vector<std::string> evidence,
                    std::vector<std::string> nodes) {
  const std::string hosts = list_text(nodes);
  return make_finding(Code::kConnectionFailed,
                      {.summary = summary,
                       .remedy = "Run `shoal doctor` on a manager. If it finds nothing, capture "
                                 "the traffic with `tcpdump -ni any` on " +
                                 hosts + " to see where it stops.",
                       .evidence = std::move(evidence),
                       .nodes = std::move(nodes)});
}

}  // namespace shoal::diagnose::why
