#include "cli/deploy/plan/open_ports.h"

#include <algorithm>

#include "base/types/format.h"
#include "model/settings/message_labels.h"

namespace shoal::cli::deploy {
namespace {

constexpr size_t kMaxQuotedProblems = 3;

// The ports of one service that share a verdict.
struct ClosedPorts {
  std::vector<std::string> names;
  std::set<std::string> nodes;

  void add(const MeshPort& port, const std::set<std::string>& closed) {
    names.push_back(format("{}{}{}{}", port.number, port.udp ? "/udp" : "/tcp",
                           port.address.empty() ? "" : " of ", port.address));
    nodes.insert(closed.begin(), closed.end());
  }

  std::string text(const NodeAnswers& answers, const Facts& facts, bool everywhere) const {
    std::set<std::string> hosts;
    std::vector<std::string> reasons;
    for (const std::string& id : nodes) {
      hosts.insert(facts.hostname(id));
      for (const std::string& problem : answers.at(id).problems) {
        if (reasons.size() < kMaxQuotedProblems)
          reasons.push_back(facts.hostname(id) + " reports: " + problem);
      }
    }
    if (nodes.empty()) reasons.emplace_back("no node has that address, so correct it under ports");
    if (reasons.empty()) reasons.emplace_back("run `shoal doctor` for the reason");
    std::string out = format("could not open port {} on {}", shortened(names),
                             everywhere ? "any node" : shortened({hosts.begin(), hosts.end()}));
    for (const std::string& reason : reasons) out += "; " + reason;
    return out;
  }
};

}  // namespace

std::vector<MeshPort> mesh_ports(const std::string& key, const Observation& seen) {
  std::vector<MeshPort> ports;
  if (seen.state.running() == 0) return ports;
  const manager::ServiceLabels labels = settings::service_labels_of(seen.state.service().spec());
  for (const services::Port& port : seen.state.service().ports()) {
    if (port.mode() != services::INGRESS || port.protocol() == services::SCTP) continue;
    const auto bound = labels.bind_addresses.find(static_cast<uint16_t>(port.published()));
    const Ip ip = bound == labels.bind_addresses.end() ? Ip() : bound->second;
    // A node cannot examine :: or ::1, and a floating IP may have no holder yet.
    if (ip.is_v6() && (ip.is_unspecified() || ip.is_loopback())) continue;
    if (std::ranges::count(labels.floating, ip) != 0) continue;
    ports.push_back({key, ip.is_unspecified() ? "" : ip.str(), port.published(),
                     port.protocol() == services::UDP});
  }
  return ports;
}

std::set<std::string> nodes_without_port(const NodeAnswers& answers, const std::string& key,
                                         uint32_t number) {
  const auto is_missing = [&](const auto& each) {
    return each.first.service == key && each.first.number == number &&
           each.second != Forwarding::kOpen;
  };
  std::set<std::string> nodes;
  for (const auto& [id, answer] : answers) {
    if (answer.silent || std::ranges::any_of(answer.ports, is_missing)) nodes.insert(id);
  }
  return nodes;
}

PortVerdict judge_ports(const std::vector<MeshPort>& ports, const NodeAnswers& answers,
                        const Facts& facts) {
  ClosedPorts everywhere;
  ClosedPorts partly;
  for (const MeshPort& port : ports) {
    std::set<std::string> closed;
    bool examined = false;
    bool may_be_open = false;
    for (const auto& [id, answer] : answers) {
      const auto found = answer.ports.find(port);
      if (found == answer.ports.end()) {
        // Only a silent node may have the address.
        may_be_open = may_be_open || !answer.silent || !port.address.empty();
        continue;
      }
      examined = true;
      if (found->second == Forwarding::kClosed) closed.insert(id);
      // A node that reports no problem may only be slow.
      may_be_open = may_be_open || found->second == Forwarding::kOpen ||
                    (closed.contains(id) && answer.problems.empty());
    }
    if (examined && !may_be_open) everywhere.add(port, closed);
    if (!closed.empty()) partly.add(port, closed);
  }
  if (!everywhere.names.empty()) return {true, everywhere.text(answers, facts, true)};
  return {false, partly.names.empty() ? "" : partly.text(answers, facts, false)};
}

std::string silent_nodes_warning(const std::vector<std::string>& hosts) {
  const bool one = hosts.size() == 1;
  return format(
      "{} {} {} not answer, so tasks and published ports there may be down or outdated; run `shoal "
      "doctor`",
      one ? "node" : "nodes", shortened(hosts), one ? "does" : "do");
}

}  // namespace shoal::cli::deploy
