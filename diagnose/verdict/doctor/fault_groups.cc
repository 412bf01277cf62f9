#include "diagnose/verdict/doctor/fault_groups.h"

#include <map>

namespace shoal::diagnose::doctor {
namespace {

using agent::SentProbe;

// More unrelated pairs than this become one finding.
constexpr size_t kMaxSeparatePairs = 6;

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

Words names_of(const Survey& survey, const std::vector<size_t>& nodes) {
  Words names;
  for (const size_t node : nodes) names.push_back(survey.nodes[node].name);
  return names;
}

std::string failure_of(const Flow& flow) {
  return flow.last.outcome() == SentProbe::TIMED_OUT ? "timed out"
                                                     : "failed (" + flow.last.error() + ")";
}

}  // namespace

std::vector<FaultGroup> group_faults(const std::vector<PairFault>& faults,
                                     std::set<NodePair> passed) {
  return FaultGrouper(faults, std::move(passed)).groups();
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

std::string measurement_of(const Survey& survey, const PairFault& fault) {
  const Flow& flow = *fault.flow;
  const std::string& from = survey.nodes[fault.from].name;
  const std::string& to = survey.nodes[fault.to].name;
  if (flow.is_reverse()) {
    if (!flow.failed()) return from + " is up: it accepts connections on " + flow.port();
    return counted(flow.attempts, "connection") + " from source port " + fault.what + " of " + to +
           " to " + flow.last.address() + " " + failure_of(flow) +
           ", while other source ports work";
  }
  if (flow.last.outcome() == SentProbe::SENT) {
    return to + " received none of the " + std::to_string(flow.datagrams) + " datagrams that " +
           from + " sent to " + flow.last.address();
  }
  return std::to_string(std::max(flow.attempts, flow.connections)) +
         (flow.is_udp() ? " attempts to send" : " connections") + " from " + from + " to " +
         flow.last.address() + " " + failure_of(flow);
}

}  // namespace shoal::diagnose::doctor
