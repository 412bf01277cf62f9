#include "diagnose/verdict/doctor/links.h"

#include <cmath>

namespace shoal::diagnose::doctor {
namespace {

// A cause is named only if chance explains the observation less often than this.
constexpr double kMaxChance = 1e-4;
// Such loss is rarely random. A rate limit can take all datagrams that are sent after the first.
constexpr double kHeavyLoss = 0.4;

}  // namespace

Links::Links(const Survey& survey) : survey_(survey) {
  for (const Flow& flow : survey.flows) {
    // The target may be heard although nothing reaches it.
    if (flow.kind == agent::GOSSIP_PING) continue;
    Signs& signs = signs_[{flow.from, flow.to}];
    signs.failed += flow.failed() ? 1 : 0;
    signs.explained = signs.explained || flow.sender_rule.certain() || flow.receiver_rule.certain();
    if (flow.passed || flow.last.outcome() == agent::SentProbe::REFUSED) {
      signs.passed = true;
      if (!flow.is_udp()) signs_[{flow.to, flow.from}].passed = true;
    }
    if (!flow.passed || !flow.tests_a_port()) continue;
    Link& link = measured_[{flow.from, flow.to}];
    if (flow.round_trip_us != 0 &&
        (link.round_trip_us == 0 || flow.round_trip_us < link.round_trip_us)) {
      link.round_trip_us = flow.round_trip_us;
    }
    if (flow.measured == 0 || (link.one_way && !flow.is_udp())) continue;
    if (flow.is_udp() && !link.one_way) link = {0, 0, true, link.round_trip_us};
    link.sent += flow.measured;
    link.lost += flow.lost();
  }
}

Link Links::link(size_t from, size_t to) const {
  const auto found = measured_.find({from, to});
  return found == measured_.end() ? Link() : found->second;
}

bool Links::is_lossy(size_t one, size_t other) const {
  return link(one, other).is_lossy() || link(other, one).is_lossy();
}

bool Links::is_slow(size_t one, size_t other) const {
  return link(one, other).is_slow() || link(other, one).is_slow();
}

bool Links::has_slow_link(size_t node) const {
  return std::ranges::any_of(measured_, [node](const auto& each) {
    return (each.first.first == node || each.first.second == node) && each.second.is_slow();
  });
}

bool Links::is_dead(size_t from, size_t to) const {
  const auto found = signs_.find({from, to});
  if (found == signs_.end() || found->second.passed || found->second.explained) return false;
  return found->second.failed + survey_.broken_overlays.count({from, to}) >= 2;
}

bool Links::loss_explains(const Flow& flow) const {
  if (flow.sender_rule.certain() || flow.receiver_rule.certain()) return false;
  if (is_slow(flow.from, flow.to)) {
    return flow.last.outcome() == agent::SentProbe::TIMED_OUT ||
           flow.last.outcome() == agent::SentProbe::SENT;
  }
  const Link there = link(flow.from, flow.to);
  const Link back = link(flow.to, flow.from);
  if (flow.is_udp()) {
    const uint32_t tries = flow.passed ? flow.full_size_datagrams : flow.datagrams;
    return there.loss() > kHeavyLoss ||
           (there.lost != 0 && std::pow(there.loss(), tries) > kMaxChance);
  }
  const double loss = there.one_way && back.one_way ? 1 - (1 - there.loss()) * (1 - back.loss())
                                                    : std::max(there.loss(), back.loss());
  return flow.last.outcome() == agent::SentProbe::TIMED_OUT && loss > 0 &&
         std::pow(loss, flow.connections) > kMaxChance;
}

const Flow* contested_flow(const Survey& survey, size_t node) {
  const auto found = std::ranges::find_if(survey.flows, [&](const Flow& flow) {
    return flow.to == node && flow.kind == agent::GOSSIP_TCP && flow.neighbors.size() > 1;
  });
  return found == survey.flows.end() ? nullptr : &*found;
}

std::vector<Conflict> find_conflicts(const Survey& survey) {
  std::vector<Conflict> out(survey.nodes.size());
  for (size_t i = 0; i < out.size(); ++i) {
    const SurveyNode& node = survey.nodes[i];
    if (!node.conflicts.empty()) out[i] = Conflict::kCertain;
    // A node that answers knows its own MAC addresses.
    const Flow* const flow = node.answers() ? nullptr : contested_flow(survey, i);
    if (flow == nullptr || out[i] == Conflict::kCertain) continue;
    // The node's daemon listens on that port, so the reset of a running node is not its own.
    const Flow* const ping = survey.find(flow->from, i, agent::GOSSIP_PING);
    const bool certain =
        ping != nullptr && ping->passed && flow->last.outcome() == agent::SentProbe::REFUSED;
    out[i] = certain ? Conflict::kCertain : Conflict::kPossible;
  }
  return out;
}

}  // namespace shoal::diagnose::doctor
