#include "diagnose/verdict/doctor/port_findings.h"

#include <map>
#include <set>

#include "base/types/strings.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

using agent::SentProbe;

constexpr size_t kMaxMeasurements = 4;
constexpr size_t kMaxRules = 2;

// Returns the port that a reverse probe leaves from.
std::string control_port_of(const SurveyNode& manager) {
  const std::string& address = manager.stored.addresses().control();
  return (address.empty() ? "2377" : address.substr(address.rfind(':') + 1)) + "/tcp";
}

bool blocks_the_control_port(const Survey& survey, const Flow& reverse) {
  const Flow* plain = survey.find(reverse.from, reverse.to, agent::GOSSIP_TCP);
  return plain != nullptr && plain->passed && (reverse.failed() || reverse.receiver_rule.certain());
}

std::vector<bool> find_down_nodes(const Survey& survey, const PortVerdicts& verdicts) {
  struct Signs {
    bool connects = false, gossip_connects = false, pings = false, ping_failed = false,
         blocked = false, lossy = false;
  };
  std::vector<Signs> signs(survey.nodes.size());
  for (const Flow& flow : survey.flows) {
    // The answers to this sender may go to another machine.
    if (verdicts.conflicts[flow.from] == Conflict::kCertain) continue;
    Signs& of = signs[flow.to];
    of.lossy = of.lossy || verdicts.links.is_lossy(flow.from, flow.to) ||
               verdicts.links.is_slow(flow.from, flow.to);
    if (flow.kind == agent::GOSSIP_PING) {
      of.pings = of.pings || flow.passed;
      of.ping_failed = of.ping_failed || flow.failed();
    } else {
      of.connects = of.connects || flow.passed;
      of.gossip_connects = of.gossip_connects || (flow.kind == agent::GOSSIP_TCP && flow.passed);
      of.blocked = of.blocked || (flow.is_reverse() && blocks_the_control_port(survey, flow));
    }
  }
  std::vector<bool> down(survey.nodes.size());
  for (size_t i = 0; i < down.size(); ++i) {
    const SurveyNode& node = survey.nodes[i];
    const Signs& of = signs[i];
    if (node.answers() || of.pings || of.lossy) continue;
    const bool silent = node.access == SurveyNode::Access::kSilent;
    const bool failed = node.gossip_state == "failed";
    // The kernel accepts connections for a daemon that hangs.
    const bool hangs = of.gossip_connects && !of.blocked && (silent || failed);
    down[i] = of.ping_failed ? !of.connects || hangs : !of.connects && silent && failed;
  }
  return down;
}

// A reset from a port that is not served is no firewall's work.
bool is_not_served(const Survey& survey, const Flow& flow) {
  if (flow.last.outcome() != SentProbe::REFUSED || flow.sender_rule.certain()) return false;
  const SurveyNode& target = survey.nodes[flow.to];
  if (target.answers()) {
    return flow.kind == agent::CONTROL_TCP ? !target.listening.serves_control_port()
                                           : !target.listening.serves_gossip_port();
  }
  return flow.kind == agent::CONTROL_TCP &&
         std::ranges::none_of(survey.flows, [&](const Flow& other) {
           return other.to == flow.to && other.kind == flow.kind && other.passed;
         });
}

struct Results {
  std::vector<PairFault> faults;
  std::set<NodePair> passed;
};

// The flow says nothing about a port or a link.
bool is_excused(const Flow& flow, const PortVerdicts& verdicts) {
  return verdicts.down[flow.to] || flow.kind == agent::GOSSIP_PING ||
         verdicts.conflicts[flow.to] != Conflict::kNone ||
         verdicts.conflicts[flow.from] != Conflict::kNone;
}

void judge_links(const Survey& survey, PortVerdicts& verdicts) {
  const Links& links = verdicts.links;
  Results dead;
  Results lossy;
  Results slow;
  for (const Flow& flow : survey.flows) {
    if (is_excused(flow, verdicts)) continue;
    const NodePair pair{flow.from, flow.to};
    if (flow.failed() && links.is_dead(flow.from, flow.to)) {
      dead.faults.push_back({flow.from, flow.to, "", &flow});
    }
    const auto link = links.measured().find(pair);
    if (link == links.measured().end()) continue;
    dead.passed.insert(pair);
    // Datagrams that arrive late are counted as lost.
    if (links.is_slow(flow.from, flow.to)) {
      if (link->second.is_slow()) slow.faults.push_back({flow.from, flow.to, "", &flow});
      continue;
    }
    slow.passed.insert(pair);
    if (link->second.is_lossy()) {
      lossy.faults.push_back({flow.from, flow.to, "", &flow});
    } else {
      lossy.passed.insert(pair);
    }
  }
  verdicts.dead = group_faults(dead.faults, std::move(dead.passed));
  verdicts.slow = group_faults(slow.faults, std::move(slow.passed));
  verdicts.lossy = group_faults(lossy.faults, std::move(lossy.passed));
}

// Ports that fail between the same nodes have one cause.
void add_merging_ports(std::vector<FaultGroup>& all, FaultGroup group) {
  for (FaultGroup& known : all) {
    if (known.senders == group.senders && known.receivers == group.receivers &&
        known.both_directions == group.both_directions && known.scattered == group.scattered) {
      known.faults.insert(known.faults.end(), group.faults.begin(), group.faults.end());
      return;
    }
  }
  all.push_back(std::move(group));
}

// Where all other ports fail, so does the cluster port, although it is probed in fewer directions.
void merge_into_dead_links(const Survey& survey, std::vector<FaultGroup>& groups) {
  constexpr size_t kPortsOfEveryNode = 4;
  for (FaultGroup& dead : groups) {
    std::set<std::string> ports;
    std::set<NodePair> pairs;
    for (const PairFault& fault : dead.faults) {
      ports.insert(fault.what);
      pairs.emplace(fault.from, fault.to);
    }
    if (pairs.empty()) continue;
    const bool excused = survey.nodes[pairs.begin()->second].listening.vxlan_unused();
    if (ports.size() + (excused ? 1 : 0) < kPortsOfEveryNode) continue;
    const auto is_dead = [&](const PairFault& fault) {
      return pairs.contains({fault.from, fault.to});
    };
    for (FaultGroup& other : groups) {
      if (&other == &dead || !std::ranges::all_of(other.faults, is_dead)) continue;
      dead.faults.insert(dead.faults.begin(), other.faults.begin(), other.faults.end());
      other.faults.clear();
    }
  }
  std::erase_if(groups, [](const FaultGroup& group) { return group.faults.empty(); });
}

template <typename Describe>
Words first_measurements(const FaultGroup& group, Describe describe) {
  // Each port gets a line before any port gets a second one.
  std::vector<const PairFault*> faults;
  std::set<std::string> ports;
  for (const PairFault& fault : group.faults) {
    if (ports.insert(fault.what).second) faults.push_back(&fault);
  }
  for (const PairFault& fault : group.faults) {
    if (faults.size() < kMaxMeasurements) add_once(faults, &fault);
  }
  Words lines;
  for (const PairFault* fault : faults) add_once(lines, describe(*fault));
  if (group.faults.size() > faults.size()) {
    lines.push_back(counted(group.faults.size() - faults.size(), "more probe") + " failed");
  }
  return lines;
}

// Adds what still works between the first pair, which tells a filtered port from a dead link.
void add_contrast(const Survey& survey, const PairFault& fault, Words& evidence) {
  const std::string& from = survey.nodes[fault.from].name;
  const std::string& to = survey.nodes[fault.to].name;
  if (fault.flow->is_reverse()) {
    evidence.push_back(from + " cannot be asked, so the port was tested from the manager's side");
  }
  if (const std::string& relay = fault.flow->last.relay(); !relay.empty()) {
    evidence.push_back("Meanwhile, " + relay + " relays their encrypted traffic");
  }
  Words open;
  for (const Flow& flow : survey.flows) {
    if (flow.from != fault.from || flow.to != fault.to || !flow.passed) continue;
    if (flow.tests_a_port()) open.push_back(flow.port());
    if (flow.kind == agent::GOSSIP_PING) evidence.push_back(to + " is up: it answers gossip");
  }
  if (!open.empty()) evidence.push_back(from + " reaches " + to + " on " + listed(open));
}

// Returns the remedies of the firewall rules that it adds to the evidence.
Words add_rules(const Survey& survey, const FaultGroup& group, Words& evidence, bool& certain) {
  Words lines;
  Words remedies;
  bool more = false;
  for (const PairFault& fault : group.faults) {
    for (const bool at_receiver : {true, false}) {
      const auto& rule = at_receiver ? fault.flow->receiver_rule : fault.flow->sender_rule;
      if (rule.rule().empty()) continue;
      certain = certain || rule.certain();
      const std::string host =
          "On " + survey.nodes[at_receiver ? fault.to : fault.from].name + ", ";
      const std::string line = host + rule.rule() + (rule.certain() ? " drops " : " may drop ") +
                               (rule.replies() ? "the replies" : "these packets");
      if (lines.size() < kMaxRules && std::ranges::count(lines, line) == 0) {
        lines.push_back(line);
        remedies.push_back(host + rule.remedy());
      } else if (std::ranges::count(remedies, host + rule.remedy()) == 0) {
        more = true;
      }
    }
  }
  evidence.insert(evidence.end(), lines.begin(), lines.end());
  if (more) remedies.emplace_back("Do the same for the other nodes and ports");
  return remedies;
}

}  // namespace

bool PortVerdicts::is_explained(size_t one, size_t other, const std::string& port) const {
  const auto has_port = [&](const FaultGroup& group) {
    return std::ranges::any_of(group.faults, [&](const PairFault& fault) {
      return fault.what == port && std::minmax(fault.from, fault.to) == std::minmax(one, other);
    });
  };
  return std::ranges::any_of(blocked, has_port) || std::ranges::any_of(filtered, has_port) ||
         links.is_slow(one, other) || links.is_dead(one, other) || links.is_dead(other, one) ||
         conflicts[one] != Conflict::kNone || conflicts[other] != Conflict::kNone;
}

bool PortVerdicts::cannot_reach_a_manager(const Survey& survey, size_t node) const {
  if (conflicts[node] != Conflict::kNone) return true;
  for (size_t other = 0; other < survey.nodes.size(); ++other) {
    if (!survey.nodes[other].manager || down[other]) continue;
    if (links.is_lossy(node, other) || links.is_slow(node, other) || links.is_dead(node, other) ||
        links.is_dead(other, node)) {
      return true;
    }
  }
  return std::ranges::any_of(blocked, [&](const FaultGroup& group) {
    return std::ranges::any_of(group.faults, [&](const PairFault& fault) {
      return fault.from == node &&
             (fault.flow->kind == agent::CONTROL_TCP || fault.flow->is_reverse());
    });
  });
}

PortVerdicts judge_ports(const Survey& survey) {
  PortVerdicts verdicts{Links(survey), find_conflicts(survey)};
  verdicts.down = find_down_nodes(survey, verdicts);
  judge_links(survey, verdicts);
  const Links& links = verdicts.links;
  Results filtered;
  std::map<agent::ProbeKind, Results> ports;
  Results sizes;
  for (const Flow& flow : survey.flows) {
    if (is_excused(flow, verdicts)) continue;
    const bool dead =
        links.is_dead(flow.from, flow.to) || (!flow.is_udp() && links.is_dead(flow.to, flow.from));
    if (dead || (!flow.passed && links.loss_explains(flow))) continue;
    if (flow.kind == agent::DATA_PATH_UDP && flow.failed() && flow.datagrams != 0 &&
        survey.nodes[flow.to].spoofed >= flow.datagrams && !flow.receiver_rule.certain()) {
      filtered.faults.push_back({flow.from, flow.to, flow.port(), &flow});
    } else if (flow.kind == agent::FULL_SIZE_TCP) {
      if (flow.last.outcome() != SentProbe::TIMED_OUT) continue;
      sizes.faults.push_back({flow.from, flow.to, "", &flow});
    } else if (flow.is_reverse()) {
      Results& control = ports[agent::CONTROL_TCP];
      if (blocks_the_control_port(survey, flow)) {
        control.faults.push_back(
            {flow.to, flow.from, control_port_of(survey.nodes[flow.from]), &flow});
      }
    } else if (flow.passed) {
      ports[flow.kind].passed.emplace(flow.from, flow.to);
      if (flow.kind != agent::DATA_PATH_UDP) continue;
      if (flow.is_black_hole() && !links.loss_explains(flow)) {
        sizes.faults.push_back({flow.from, flow.to, "", &flow});
      }
      if (!flow.lacks_full_size()) sizes.passed.emplace(flow.from, flow.to);
    } else if (flow.failed() && !is_not_served(survey, flow)) {
      ports[flow.kind].faults.push_back({flow.from, flow.to, flow.port(), &flow});
    } else if (flow.failed() && !survey.nodes[flow.to].answers() && flow.from == survey.self) {
      verdicts.refusing.push_back(&flow);
    }
  }
  for (auto& [kind, results] : ports) {
    for (FaultGroup& group : group_faults(results.faults, std::move(results.passed))) {
      add_merging_ports(verdicts.blocked, std::move(group));
    }
  }
  merge_into_dead_links(survey, verdicts.blocked);
  verdicts.filtered = group_faults(filtered.faults, {});
  verdicts.black_holes = group_faults(sizes.faults, std::move(sizes.passed));
  return verdicts;
}

diagnose::Finding blocked_port_finding(const Survey& survey, const FaultGroup& group) {
  Words ports;
  for (const PairFault& fault : group.faults) add_once(ports, fault.what);
  const std::string direction = direction_of(survey, group);
  diagnose::FindingText text{
      .summary = listed(ports) + (ports.size() == 1 ? " is" : " are") + " blocked " + direction,
      .evidence = first_measurements(
          group, [&](const PairFault& fault) { return measurement_of(survey, fault); }),
      .nodes = nodes_of(survey, group)};
  const PairFault& first = group.faults.front();
  add_contrast(survey, first, text.evidence);
  bool certain = false;
  Words remedies = add_rules(survey, group, text.evidence, certain);
  if (!certain) {
    const std::string port = first.what.substr(0, first.what.find('/'));
    remedies.push_back("Allow " + listed(ports) + " " + direction +
                       " in the hosts' firewalls and in the network between them (security groups, "
                       "ACLs). `tcpdump -ni any " +
                       (first.flow->is_udp() ? "udp" : "tcp") + " port " + port + "` on " +
                       survey.nodes[first.to].name + " shows whether the packets get there");
  }
  text.remedy = join(remedies, ". ");
  if (std::ranges::all_of(group.faults,
                          [](const auto& each) { return each.flow->last.over_tcp(); })) {
    text.summary += ", so encrypted overlay traffic takes a slower path over TCP";
    return diagnose::warning_finding(Code::kPortBlocked, as_sentences(std::move(text)));
  }
  // The tunnel may use a relay, or pass a stateful firewall because both ends send.
  const bool bypassed = std::ranges::all_of(group.faults, [&survey](const PairFault& each) {
    return each.flow->kind == agent::TUNNEL_UDP &&
           !survey.broken_overlays.contains({each.from, each.to});
  });
  const auto make = bypassed ? diagnose::warning_finding : diagnose::error_finding;
  return make(Code::kPortBlocked, as_sentences(std::move(text)));
}

diagnose::Finding black_hole_finding(const Survey& survey, const FaultGroup& group) {
  uint32_t largest = 0;
  bool exact = true;  // Random loss may have taken packets of other sizes.
  for (const PairFault& fault : group.faults) {
    const uint32_t size = fault.flow->largest;
    exact = exact && fault.flow->lost() == 0;
    if (size != 0 && (largest == 0 || size < largest)) largest = size;
  }
  if (!exact) largest = 0;
  const auto describe = [&](const PairFault& fault) {
    const Flow& flow = *fault.flow;
    const std::string path = "From " + survey.nodes[fault.from].name + " to " +
                             survey.nodes[fault.to].name + " (" + flow.last.address() + "), ";
    const std::string full_size = std::to_string(flow.last.full_size());
    if (!flow.is_udp()) {
      return path + "a connection opens, but a segment of " + full_size + " bytes does not arrive";
    }
    return path + "UDP packets of " + std::to_string(flow.largest) + " bytes arrive, but none of " +
           full_size + " bytes, the sender's MTU";
  };
  const std::string size = std::to_string(largest);
  const PairFault& first = group.faults.front();
  diagnose::FindingText text{
      .summary = (largest == 0 ? "Full-size packets" : "Packets larger than " + size + " bytes") +
                 " are lost without an ICMP error " + direction_of(survey, group),
      .remedy =
          "Give all links on the path the same MTU, or let the path's ICMP \"packet too big\" "
          "errors through. Otherwise, lower the MTU of the hosts' interfaces with `ip link "
          "set dev INTERFACE mtu " +
          (largest == 0 ? "SIZE" : size) + "` (`ip route get " + first.flow->address() + "` on " +
          survey.nodes[first.from].name + " names the interface)",
      .evidence = first_measurements(group, describe),
      .nodes = nodes_of(survey, group)};
  const Flow* back = survey.find(first.to, first.from, agent::DATA_PATH_UDP);
  if (first.flow->is_udp() && back != nullptr && back->passed &&
      back->last.full_size() < first.flow->last.full_size()) {
    text.evidence.push_back("The MTU of " + survey.nodes[first.to].name + " is only " +
                            std::to_string(back->last.full_size()));
  }
  return diagnose::error_finding(Code::kMtuBlackHole, as_sentences(std::move(text)));
}

}  // namespace shoal::diagnose::doctor
