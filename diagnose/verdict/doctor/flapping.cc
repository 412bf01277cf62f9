#include "diagnose/verdict/doctor/flapping.h"

#include <algorithm>
#include <map>

#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

// For each node, it has the other ends of its flapping links, with the seconds since an outage.
using FlappingLinks = std::map<size_t, std::map<size_t, uint32_t>>;

FlappingLinks find_flapping_links(const Examination& all, const std::vector<bool>& down) {
  const std::vector<SurveyNode>& nodes = all.survey.nodes;
  FlappingLinks links;
  for (size_t node = 0; node < nodes.size(); ++node) {
    const std::optional<agent::CheckHostResponse>& host = all.hosts[node];
    if (!host) continue;
    for (const auto& [id, seconds] : host->flapping_peers()) {
      const auto peer =
          static_cast<size_t>(std::ranges::find(nodes, id, &SurveyNode::id) - nodes.begin());
      if (peer == nodes.size() || peer == node || down[peer]) continue;
      links[node][peer] = links[peer][node] = seconds;
    }
  }
  return links;
}

}  // namespace

// The node with the most flapping links explains all of them.
Findings flapping_findings(const Examination& all, const std::vector<bool>& down) {
  FlappingLinks links = find_flapping_links(all, down);
  Findings findings;
  while (!links.empty()) {
    const auto worst = links.extract(
        std::ranges::max_element(links, {}, [](const auto& each) { return each.second.size(); }));
    if (worst.mapped().empty()) break;
    const std::string& name = all.survey.nodes[worst.key()].name;
    Words others;
    uint32_t latest = UINT32_MAX;
    for (const auto& [peer, seconds] : worst.mapped()) {
      others.push_back(all.survey.nodes[peer].name);
      latest = std::min(latest, seconds);
      links.at(peer).erase(worst.key());
    }
    const bool is_pair = others.size() == 1;
    FindingText text{
        .summary = "The link " +
                   (is_pair ? "between " + name + " and " + others[0] : "of " + name) +
                   " has recently failed several times",
        .remedy =
            "Look for a loose cable, a failing switch port or a stalling host. `journalctl "
            "-k` and `ip -s -s link` on " +
            (is_pair ? "both hosts" : name) + " show losses of the carrier",
        .evidence = {"Gossip between " + name + " and " + listed(others) +
                         " failed at least three times in two minutes, most recently " +
                         seconds_text(latest) + " ago",
                     "No daemon was restarted during those outages"},
        .nodes = {name}};
    if (is_pair) text.nodes.push_back(others[0]);
    findings.push_back(make_finding(Code::kLinkFlapping, as_sentences(std::move(text))));
  }
  return findings;
}

}  // namespace shoal::diagnose::doctor
