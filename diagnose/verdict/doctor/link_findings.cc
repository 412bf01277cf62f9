#include "diagnose/verdict/doctor/link_findings.h"

#include "diagnose/verdict/doctor/wording.h"
#include "worker/overlay/paths/path_warnings.h"

namespace shoal::diagnose::doctor {
namespace {

constexpr size_t kMaxLinkEvidence = 6;

diagnose::Finding dead_link_finding(const Survey& survey, const FaultGroup& group) {
  const PairFault& first = group.faults.front();
  const std::string& from = survey.nodes[first.from].name;
  Words evidence;
  for (const Flow& flow : survey.flows) {
    const bool listed = std::ranges::any_of(group.faults, [&](const PairFault& fault) {
      return fault.from == flow.from && fault.to == flow.to;
    });
    if (!listed || !flow.tests_a_port() || !flow.failed()) continue;
    evidence.push_back(measurement_of(survey, {flow.from, flow.to, flow.port(), &flow}));
    if (evidence.size() == kMaxLinkEvidence) break;
  }
  return diagnose::make_finding(
      Code::kPathBroken,
      as_sentences({"No probe passes " + direction_of(survey, group) + " on any tested port",
                    "The cause may be a wrong route or neighbor entry, a broken link, or a "
                    "firewall that blocks all of these ports. Start with `ip route get " +
                        first.flow->address() + "` and `ping " + first.flow->address() + "` on " +
                        from,
                    evidence, nodes_of(survey, group)}));
}

diagnose::Finding loss_finding(const Survey& survey, const Links& links, const FaultGroup& group) {
  uint64_t sent = 0;
  uint64_t lost = 0;
  Words evidence;
  for (const PairFault& fault : group.faults) {
    const Link& link = links.measured().at({fault.from, fault.to});
    sent += link.sent;
    lost += link.lost;
    if (evidence.size() == kMaxLinkEvidence) continue;
    Words ports;
    for (const Flow& flow : survey.flows) {
      if (flow.from != fault.from || flow.to != fault.to || flow.lost() == 0) continue;
      if (flow.is_udp() == link.one_way) ports.push_back(flow.port());
    }
    evidence.push_back(
        "From " + survey.nodes[fault.from].name + " to " + survey.nodes[fault.to].name + ", " +
        std::to_string(link.lost) + " of " + std::to_string(link.sent) +
        (link.one_way ? " datagrams were lost, on " : " handshakes got no answer, on ") +
        listed(ports) +
        (link.round_trip_us == 0
             ? ""
             : ". The round trip takes " + round_trip_text(link.round_trip_us)));
  }
  return diagnose::warning_finding(
      Code::kPacketLoss, as_sentences({"About " + percent_text(lost, sent) +
                                           " of the probes are lost " + direction_of(survey, group),
                                       "The" + std::string(worker::kLossRemedy.substr(3)), evidence,
                                       nodes_of(survey, group)}));
}

diagnose::Finding slow_link_finding(const Survey& survey, const Links& links,
                                    const FaultGroup& group) {
  Words evidence;
  for (const PairFault& fault : group.faults) {
    if (evidence.size() == kMaxLinkEvidence) break;
    add_once(evidence,
             "A connection from " + survey.nodes[fault.from].name + " to " +
                 survey.nodes[fault.to].name + " opens only after " +
                 round_trip_text(links.measured().at({fault.from, fault.to}).round_trip_us));
  }
  evidence.emplace_back("The other probes do not wait that long, so the ports were not judged");
  return diagnose::make_finding(
      Code::kLinkSlow,
      as_sentences(
          {"Round trips take seconds " + direction_of(survey, group),
           "A transfer, such as a backup, may fill the link. `tc -s qdisc` on each end "
           "shows a backlog, and `ss -tin` the busy connections. Limit that transfer's rate",
           evidence, nodes_of(survey, group)}));
}

diagnose::Finding filter_finding(const Survey& survey, const FaultGroup& group) {
  const PairFault& first = group.faults.front();
  const SurveyNode& receiver = survey.nodes[first.to];
  return diagnose::make_finding(
      Code::kSourceFilterDrops,
      as_sentences(
          {"Shoal's own source filter drops " + first.what + " " + direction_of(survey, group) +
               ", because the packets arrive on an interface that workloads use",
           "C" + worker::source_filter_remedy(receiver.name).substr(1),
           {measurement_of(survey, first), "Meanwhile, the filter on " + receiver.name +
                                               " dropped " + counted(receiver.spoofed, "packet")},
           nodes_of(survey, group)}));
}

}  // namespace

std::vector<diagnose::Finding> link_findings(const Survey& survey, const PortVerdicts& verdicts) {
  std::vector<diagnose::Finding> out;
  out.reserve(verdicts.filtered.size() + verdicts.dead.size() + verdicts.lossy.size());
  for (const FaultGroup& group : verdicts.filtered) out.push_back(filter_finding(survey, group));
  for (const FaultGroup& group : verdicts.dead) out.push_back(dead_link_finding(survey, group));
  for (const FaultGroup& group : verdicts.slow) {
    out.push_back(slow_link_finding(survey, verdicts.links, group));
  }
  for (const FaultGroup& group : verdicts.lossy) {
    out.push_back(loss_finding(survey, verdicts.links, group));
  }
  return out;
}

diagnose::Finding conflict_finding(const Survey& survey, size_t index, Conflict conflict) {
  const SurveyNode& node = survey.nodes[index];
  diagnose::FindingText text{.nodes = {node.name}};
  std::string address;
  bool runs = false;
  if (!node.conflicts.empty()) {
    address = node.conflicts.front().address();
    for (const auto& each : node.conflicts) {
      text.evidence.push_back(node.name + " has " + each.address() + " on " + each.interface() +
                              " (" + each.own_mac() + "), but " + each.other_mac() +
                              " answers ARP requests for it too");
    }
  } else {
    const Flow& flow = *contested_flow(survey, index);
    address = flow.address();
    text.evidence = {listed(flow.neighbors) + " answer the ARP requests of " +
                         survey.nodes[flow.from].name + " for " + address,
                     measurement_of(survey, {flow.from, flow.to, flow.port(), &flow})};
    const Flow* const ping = survey.find(flow.from, index, agent::GOSSIP_PING);
    runs = ping != nullptr && ping->passed;
    if (runs) {
      text.evidence.push_back("The daemon of " + node.name + " runs: its gossip arrives");
    }
  }
  if (conflict == Conflict::kPossible) {
    text.summary = (runs ? "Connections to " + node.name + " fail"
                         : "Node " + node.name + " is down or unreachable") +
                   ", and another machine may have its address " + address;
    text.remedy = "Run `shoal doctor` on the console of " + node.name +
                  ". It tells an address conflict from a host with two interfaces on this "
                  "network, whose daemon is stopped or whose firewall blocks the port";
    return diagnose::error_finding(runs ? Code::kConnectionFailed : Code::kNodeDown,
                                   as_sentences(std::move(text)));
  }
  text.summary = "Another machine has the same address as " + node.name + ", " + address;
  text.remedy =
      "Find the other machine by its MAC address, for example in the switch's or the DHCP "
      "server's table, and give it another address";
  return diagnose::make_finding(Code::kAddressConflict, as_sentences(std::move(text)));
}

LinkReport judge_link(const Survey& survey) {
  const PortVerdicts verdicts = judge_ports(survey);
  LinkReport out;
  std::vector<diagnose::Finding> findings = link_findings(survey, verdicts);
  if (!verdicts.lossy.empty()) out.loss = findings.back();
  if (findings.size() > verdicts.lossy.size()) out.cause = findings.front();
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    if (verdicts.conflicts[i] == Conflict::kNone) continue;
    out.cause = conflict_finding(survey, i, verdicts.conflicts[i]);
  }
  for (const FaultGroup& group : verdicts.blocked) {
    const diagnose::Finding finding = blocked_port_finding(survey, group);
    for (const PairFault& fault : group.faults) out.blocked.emplace(fault.what, finding);
  }
  for (const Flow& flow : survey.flows) {
    if (!flow.tests_a_port() || flow.attempts == 0) continue;
    out.ports[flow.kind] = flow.port();
    if (flow.passed) out.open.insert(flow.port());
  }
  for (const Flow& flow : survey.flows) {
    if (flow.tests_a_port() && flow.failed()) out.open.erase(flow.port());
  }
  return out;
}

}  // namespace shoal::diagnose::doctor
