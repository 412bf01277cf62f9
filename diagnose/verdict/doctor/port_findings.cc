#include "diagnose/verdict/doctor/port_findings.h"

#include <map>
#include <set>

#include "diagnose/verdict/doctor/wording.h"

namespace shoal::api::doctor {
namespace {

using agent::SentProbe;
using NodePair = std::pair<size_t, size_t>;  // from, to

// More unrelated pairs than this become one finding.
constexpr size_t kMaxSeparatePairs = 6;
constexpr size_t kMaxMeasurements = 4;
constexpr size_t kMaxRules = 2;

bool is_reverse(const Flow& flow) { return flow.kind == agent::FROM_CONTROL_PORT; }

// Returns the port that a reverse probe leaves from.
std::string control_port_of(const SurveyNode& manager) {
  const std::string& address = manager.stored.addresses().control();
  return (address.empty() ? "2377" : address.substr(address.rfind(':') + 1)) + "/tcp";
}

bool blocks_the_control_port(const Survey& survey, const Flow& reverse) {
  const Flow* plain = survey.find(reverse.from, reverse.to, agent::GOSSIP_TCP);
  return plain != nullptr && plain->passed && (reverse.failed() || reverse.receiver_rule.certain());
}

std::vector<bool> find_down_nodes(const Survey& survey) {
  struct Signs {
    bool connects = false, gossip_connects = false, pings = false, ping_failed = false,
         blocked = false;
  };
  std::vector<Signs> signs(survey.nodes.size());
  for (const Flow& flow : survey.flows) {
    Signs& of = signs[flow.to];
    if (flow.kind == agent::GOSSIP_PING) {
      of.pings = of.pings || flow.passed;
      of.ping_failed = of.ping_failed || flow.failed();
    } else {
      of.connects = of.connects || flow.passed;
      of.gossip_connects = of.gossip_connects || (flow.kind == agent::GOSSIP_TCP && flow.passed);
      of.blocked = of.blocked || (is_reverse(flow) && blocks_the_control_port(survey, flow));
    }
  }
  std::vector<bool> down(survey.nodes.size());
  for (size_t i = 0; i < down.size(); ++i) {
    const SurveyNode& node = survey.nodes[i];
    const Signs& of = signs[i];
    if (node.answers() || of.pings) continue;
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

// Sorts the faults of one port into groups: all pairs, one node and all others, or one pair.
class FaultGrouper {
 public:
  FaultGrouper(const std::vector<PairFault>& faults, std::set<NodePair> passed)
      : passed_(std::move(passed)) {
    for (const PairFault& fault : faults) left_.emplace(NodePair{fault.from, fault.to}, fault);
  }

  std::vector<FaultGroup> groups() && {
    std::set<size_t> nodes;
    for (const auto& [pair, fault] : left_) nodes.insert({pair.first, pair.second});
    const std::vector<size_t> all(nodes.begin(), nodes.end());
    if (passed_.empty() && all.size() > 2 && std::ranges::all_of(all, [&](size_t node) {
          return !peers(node, true).empty() && !peers(node, false).empty();
        })) {
      take(all, all, true);
    }
    for (const size_t node : all) {
      const std::vector<size_t> senders = all_peers(node, true);
      if (!senders.empty() && senders == all_peers(node, false)) take({node}, senders, true);
    }
    for (const bool inbound : {true, false}) {
      for (const size_t node : all) {
        const std::vector<size_t> others = all_peers(node, inbound);
        if (others.empty()) continue;
        inbound ? take(others, {node}, false) : take({node}, others, false);
      }
    }
    take_pairs();
    return std::move(groups_);
  }

 private:
  std::vector<size_t> peers(size_t node, bool inbound) const {
    std::vector<size_t> out;
    for (const auto& [pair, fault] : left_) {
      if ((inbound ? pair.second : pair.first) != node) continue;
      out.push_back(inbound ? pair.first : pair.second);
    }
    return out;
  }

  // Returns the peers that fail, if there are several and none passes.
  std::vector<size_t> all_peers(size_t node, bool inbound) const {
    const bool some_pass = std::ranges::any_of(passed_, [&](const NodePair& pair) {
      return (inbound ? pair.second : pair.first) == node;
    });
    std::vector<size_t> out = some_pass ? std::vector<size_t>() : peers(node, inbound);
    if (out.size() < 2) out.clear();
    return out;
  }

  void take(const std::vector<size_t>& senders, const std::vector<size_t>& receivers, bool both) {
    FaultGroup group{senders, receivers, both};
    const auto move_in = [&](size_t from, size_t to) {
      if (auto entry = left_.extract({from, to})) group.faults.push_back(entry.mapped());
    };
    for (const size_t from : senders) {
      for (const size_t to : receivers) {
        move_in(from, to);
        if (both) move_in(to, from);
      }
    }
    groups_.push_back(std::move(group));
  }

  void take_pairs() {
    if (left_.size() > 2 * kMaxSeparatePairs) {
      FaultGroup group{.scattered = true};
      for (const auto& [pair, fault] : std::exchange(left_, {})) {
        add_once(group.senders, pair.first);
        add_once(group.receivers, pair.second);
        group.faults.push_back(fault);
      }
      groups_.push_back(std::move(group));
    }
    while (!left_.empty()) {
      const auto [from, to] = left_.begin()->first;
      take({from}, {to}, left_.contains({to, from}));
    }
  }

  std::set<NodePair> passed_;
  std::map<NodePair, PairFault> left_;
  std::vector<FaultGroup> groups_;
};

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
void merge_into_dead_links(std::vector<FaultGroup>& groups) {
  constexpr size_t kPortsOfEveryNode = 4;
  for (FaultGroup& dead : groups) {
    std::set<std::string> ports;
    std::set<NodePair> pairs;
    for (const PairFault& fault : dead.faults) {
      ports.insert(fault.what);
      pairs.emplace(fault.from, fault.to);
    }
    if (ports.size() < kPortsOfEveryNode) continue;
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

Words names_of(const Survey& survey, const std::vector<size_t>& nodes) {
  Words names;
  for (const size_t node : nodes) names.push_back(survey.nodes[node].name);
  return names;
}

Words nodes_of(const Survey& survey, const FaultGroup& group) {
  std::vector<size_t> nodes = group.senders;
  for (const size_t node : group.receivers) add_once(nodes, node);
  return names_of(survey, nodes);
}

std::string direction_of(const Survey& survey, const FaultGroup& group) {
  const std::string senders = listed(names_of(survey, group.senders));
  const std::string receivers = listed(names_of(survey, group.receivers));
  if (group.scattered) return "on many paths between " + listed(nodes_of(survey, group));
  if (!group.both_directions) return "from " + senders + " to " + receivers;
  if (group.senders == group.receivers) return "between " + senders + " in both directions";
  return "between " + senders + (group.receivers.size() > 1 ? " and each of " : " and ") +
         receivers + " in both directions";
}

std::string failure_of(const Flow& flow) {
  return flow.last.outcome() == SentProbe::TIMED_OUT ? "timed out"
                                                     : "failed (" + flow.last.error() + ")";
}

std::string measurement_of(const Survey& survey, const PairFault& fault) {
  const Flow& flow = *fault.flow;
  const std::string& from = survey.nodes[fault.from].name;
  const std::string& to = survey.nodes[fault.to].name;
  if (is_reverse(flow)) {
    if (!flow.failed()) return from + " is up: it accepts connections on " + flow.port();
    return counted(flow.attempts, "connection") + " from source port " + fault.what + " of " + to +
           " to " + flow.last.address() + " " + failure_of(flow) +
           ", while other source ports work";
  }
  if (flow.last.outcome() == SentProbe::SENT) {
    return to + " received none of the " + std::to_string(flow.datagrams) + " datagrams that " +
           from + " sent to " + flow.last.address();
  }
  return std::to_string(flow.attempts) + (flow.is_udp() ? " attempts to send" : " connections") +
         " from " + from + " to " + flow.last.address() + " " + failure_of(flow);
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
  if (is_reverse(*fault.flow)) {
    evidence.push_back(from + " cannot be asked, so the port was tested from the manager's side");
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

bool PortVerdicts::is_blocked(size_t one, size_t other, const std::string& port) const {
  return std::ranges::any_of(blocked, [&](const FaultGroup& group) {
    return std::ranges::any_of(group.faults, [&](const PairFault& fault) {
      return fault.what == port && std::minmax(fault.from, fault.to) == std::minmax(one, other);
    });
  });
}

bool PortVerdicts::cannot_reach_a_manager(size_t node) const {
  return std::ranges::any_of(blocked, [&](const FaultGroup& group) {
    return std::ranges::any_of(group.faults, [&](const PairFault& fault) {
      return fault.from == node &&
             (fault.flow->kind == agent::CONTROL_TCP || is_reverse(*fault.flow));
    });
  });
}

PortVerdicts judge_ports(const Survey& survey) {
  struct Results {
    std::vector<PairFault> faults;
    std::set<NodePair> passed;
  };
  PortVerdicts verdicts{.down = find_down_nodes(survey)};
  std::map<agent::ProbeKind, Results> ports;
  Results sizes;
  for (const Flow& flow : survey.flows) {
    if (verdicts.down[flow.to] || flow.kind == agent::GOSSIP_PING) continue;
    if (flow.kind == agent::FULL_SIZE_TCP) {
      if (flow.last.outcome() != SentProbe::TIMED_OUT) continue;
      sizes.faults.push_back({flow.from, flow.to, "", &flow});
    } else if (is_reverse(flow)) {
      Results& control = ports[agent::CONTROL_TCP];
      if (blocks_the_control_port(survey, flow)) {
        control.faults.push_back(
            {flow.to, flow.from, control_port_of(survey.nodes[flow.from]), &flow});
      }
    } else if (flow.passed) {
      ports[flow.kind].passed.emplace(flow.from, flow.to);
      if (flow.kind != agent::DATA_PATH_UDP) continue;
      if (flow.is_black_hole()) sizes.faults.push_back({flow.from, flow.to, "", &flow});
      if (!flow.lacks_full_size()) sizes.passed.emplace(flow.from, flow.to);
    } else if (flow.failed() && !is_not_served(survey, flow)) {
      ports[flow.kind].faults.push_back({flow.from, flow.to, flow.port(), &flow});
    } else if (flow.failed() && !survey.nodes[flow.to].answers() && flow.from == survey.self) {
      verdicts.refusing.push_back(&flow);
    }
  }
  for (auto& [kind, results] : ports) {
    for (FaultGroup& group : FaultGrouper(results.faults, std::move(results.passed)).groups()) {
      add_merging_ports(verdicts.blocked, std::move(group));
    }
  }
  merge_into_dead_links(verdicts.blocked);
  verdicts.black_holes = FaultGrouper(sizes.faults, std::move(sizes.passed)).groups();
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
  for (const std::string& remedy : remedies) {
    text.remedy += (text.remedy.empty() ? "" : ". ") + remedy;
  }
  return diagnose::error_finding("port-blocked", as_sentences(std::move(text)));
}

diagnose::Finding black_hole_finding(const Survey& survey, const FaultGroup& group) {
  uint32_t largest = 0;
  for (const PairFault& fault : group.faults) {
    const uint32_t size = fault.flow->largest;
    if (size != 0 && (largest == 0 || size < largest)) largest = size;
  }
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
  return diagnose::error_finding("mtu-black-hole", as_sentences(std::move(text)));
}

}  // namespace shoal::api::doctor
