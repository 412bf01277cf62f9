#include "diagnose/verdict/doctor/survey.h"

#include "base/types/ip.h"

namespace shoal::diagnose::doctor {
namespace {

// A node probes at least this many neighbors on each side, in a ring of the nodes that answer.
constexpr size_t kMinReach = 2;
// More nodes than this that do not answer have a common cause, and need not all be probed.
constexpr size_t kMaxExaminedNodes = 64;
constexpr uint32_t kSizesPerAttempt = 24;

// Nodes that do not answer get only the probes that need no listener.
void plan_examination(Survey& survey, size_t from, size_t to) {
  const SurveyNode& sender = survey.nodes[from];
  survey.flows.push_back({from, to, agent::GOSSIP_TCP});
  survey.flows.push_back({from, to, agent::GOSSIP_PING});
  if (sender.manager && sender.listening.serves_control_port()) {
    survey.flows.push_back({from, to, agent::FROM_CONTROL_PORT});
  }
}

}  // namespace

std::string Flow::port() const {
  return last.address().substr(last.address().rfind(':') + 1) + (is_udp() ? "/udp" : "/tcp");
}

std::string Flow::address() const {
  const Result<HostPort> parsed = HostPort::parse(last.address());
  return parsed ? parsed->ip.str() : last.address();
}

const Flow* Survey::find(size_t from, size_t to, agent::ProbeKind kind) const {
  const auto found = std::ranges::find_if(flows, [&](const Flow& flow) {
    return flow.from == from && flow.to == to && flow.kind == kind;
  });
  return found == flows.end() ? nullptr : &*found;
}

void plan_flows(Survey& survey) {
  std::vector<size_t> ring;
  std::vector<size_t> others;
  for (size_t i = 0; i < survey.nodes.size(); ++i) {
    (survey.nodes[i].answers() ? ring : others).push_back(i);
  }
  const bool all_pairs = survey.nodes.size() <= kMaxFullMesh;
  const size_t reach =
      std::max(kMinReach, kMaxFullMesh * kMaxFullMesh / 2 / std::max<size_t>(ring.size(), 1));
  std::ranges::stable_partition(others, [&](size_t i) { return survey.nodes[i].manager; });
  survey.sampled = 2 * reach + 1 < ring.size() || others.size() > kMaxExaminedNodes;
  others.resize(std::min(others.size(), kMaxExaminedNodes));

  for (size_t a = 0; a < ring.size(); ++a) {
    const size_t from = ring[a];
    for (size_t to = 0; to < survey.nodes.size(); ++to) {
      if (to != from && survey.nodes[to].manager) {
        survey.flows.push_back({from, to, agent::CONTROL_TCP});
      }
    }
    for (size_t b = 0; b < ring.size(); ++b) {
      const size_t distance = a > b ? a - b : b - a;
      if (a == b || std::min(distance, ring.size() - distance) > reach) continue;
      survey.flows.push_back({from, ring[b], agent::GOSSIP_TCP});
      if (!survey.nodes[ring[b]].listening.error().empty()) continue;
      for (const auto kind : {agent::GOSSIP_UDP, agent::DATA_PATH_UDP, agent::TUNNEL_UDP}) {
        survey.flows.push_back({from, ring[b], kind});
      }
    }
    if (!all_pairs && !survey.nodes[from].manager && from != survey.self) {
      survey.sampled = survey.sampled || !others.empty();
      continue;
    }
    for (const size_t to : others) plan_examination(survey, from, to);
  }
}

bool plan_for_dropouts(Survey& survey) {
  std::vector<size_t> dropouts;
  for (size_t i = 0; i < survey.nodes.size() && dropouts.size() < kMaxExaminedNodes; ++i) {
    SurveyNode& node = survey.nodes[i];
    if (i == survey.self || !node.answers() || node.error.empty()) continue;
    node.access = SurveyNode::Access::kSilent;
    dropouts.push_back(i);
  }
  for (const size_t to : dropouts) {
    std::erase_if(survey.flows,
                  [to](const Flow& flow) { return flow.to == to && !flow.is_black_hole(); });
    for (size_t from = 0; from < survey.nodes.size(); ++from) {
      const SurveyNode& sender = survey.nodes[from];
      if (sender.answers() && (sender.manager || from == survey.self))
        plan_examination(survey, from, to);
    }
  }
  return !dropouts.empty();
}

void excuse_unused_ports(Survey& survey) {
  std::erase_if(survey.flows, [&survey](const Flow& flow) {
    return flow.kind == agent::DATA_PATH_UDP && !flow.passed &&
           survey.nodes[flow.to].listening.vxlan_unused();
  });
}

void note_paths(Survey& survey, size_t node, const agent::CheckPathsResponse& paths) {
  for (const agent::PathCheck& check : paths.checks()) {
    const agent::Path& path = check.path();
    if (path.state() != agent::Path::BROKEN) continue;
    const auto found = std::ranges::find(survey.nodes, path.peer_id(), &SurveyNode::id);
    if (found == survey.nodes.end()) continue;
    const auto peer = static_cast<size_t>(found - survey.nodes.begin());
    if (path.direction() != agent::Path::INBOUND) survey.broken_overlays.emplace(node, peer);
    if (path.direction() != agent::Path::OUTBOUND) survey.broken_overlays.emplace(peer, node);
  }
}

std::vector<uint32_t> sizes_to_try(const Flow& flow) {
  if (!flow.lacks_full_size()) return {};
  const uint32_t limit = flow.smallest_lost > flow.largest
                             ? std::min(flow.smallest_lost, flow.last.full_size())
                             : flow.last.full_size();
  const uint32_t step = (limit - flow.largest + kSizesPerAttempt - 1) / kSizesPerAttempt;
  std::vector<uint32_t> sizes;
  for (uint32_t size = flow.largest + step; size < limit; size += step) sizes.push_back(size);
  // The limit is tried again, in case it was lost by chance.
  if (limit < flow.last.full_size()) sizes.push_back(limit);
  return sizes;
}

}  // namespace shoal::diagnose::doctor
