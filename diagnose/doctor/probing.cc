#include "diagnose/doctor/probing.h"

#include <array>
#include <map>
#include <random>
#include <set>
#include <tuple>

namespace shoal::diagnose::doctor {
namespace {

using namespace std::chrono_literals;
using Access = SurveyNode::Access;

struct Attempt {
  Duration connect_timeout;
  Duration min_length;  // spreads the attempts, so that a short outage cannot fail them all
};
constexpr std::array<Attempt, 4> kAttempts{
    {{250ms, 0ms}, {400ms, 150ms}, {600ms, 300ms}, {900ms, 500ms}}};
constexpr Duration kDistantTimeout = 2s;
constexpr Duration kCongestedTimeout = 5s;
// The time for a call to travel, and to wait for a CPU.
constexpr Duration kProbeCallSlack = 3s;
constexpr size_t kMaxProbesPerNode = 512;
// A few rules explain a fault, and each costs the node a walk through its firewall.
constexpr size_t kMaxRuleLookupsPerNode = 16;

uint64_t new_nonce() {
  std::random_device random;
  return uint64_t{random()} << 32 | random();
}

bool can_probe(const SurveyNode& node) { return node.answers() && node.error.empty(); }

// The flows that one node is asked about.
struct FlowBatch {
  size_t node = 0;
  std::vector<Flow*> flows;
};

template <typename NodesOf>
std::vector<FlowBatch> batches_of(const std::vector<Flow*>& flows, size_t limit, NodesOf nodes_of) {
  std::map<size_t, std::vector<Flow*>> by_node;
  for (Flow* flow : flows) {
    for (const size_t node : nodes_of(*flow)) {
      if (by_node[node].size() < limit) by_node[node].push_back(flow);
    }
  }
  std::vector<FlowBatch> batches;
  batches.reserve(by_node.size());
  for (auto& [node, own] : by_node) batches.push_back({node, std::move(own)});
  return batches;
}

// Returns the datagrams in a probe. A node sends about as many in a large cluster as in a small
// one.
uint32_t datagrams_per_probe(const Survey& survey) {
  return static_cast<uint32_t>(std::clamp<size_t>(160 / survey.nodes.size(), 3, 16));
}

// A port must not seem blocked because the round trip is longer than the timeout. The bounds of a
// node's clock are as far apart as its call took.
bool may_be_distant(const Survey& survey) {
  constexpr int64_t kSlowCallUs = 400'000;
  return std::ranges::any_of(survey.nodes, [](const SurveyNode& node) {
    return node.clock.known() ? node.clock.max_us - node.clock.min_us > kSlowCallUs
                              : node.gossip_state == "alive";
  });
}

void record_attempt(Flow& flow, const agent::SentProbe& sent, Duration timeout) {
  if (sent.outcome() == agent::SentProbe::UNTESTED) {
    if (flow.attempts == 0) flow.last = sent;
    return;
  }
  if (sent.full_size() != flow.last.full_size()) flow.full_size_datagrams = 0;
  flow.full_size_datagrams += sent.full_size_datagrams();
  // A connection that fails at once is not among those that the node reports.
  if (!flow.is_udp()) flow.connections += std::max(sent.connections(), 1U);
  if (sent.round_trip_us() != 0) flow.round_trip_us = sent.round_trip_us();
  // On a slow path, a connection may time out although nothing was lost.
  if (sent.connected() != 0 && 1us * sent.round_trip_us() < timeout / 4) {
    flow.measured += sent.connections();
    flow.arrived += sent.connected();
  }
  flow.full_size_attempts =
      sent.full_size() == flow.last.full_size() ? flow.full_size_attempts + 1 : 1;
  flow.last = sent;
  ++flow.attempts;
  flow.datagrams += sent.datagrams();
  flow.passed = flow.passed || sent.outcome() == agent::SentProbe::PASSED;
}

}  // namespace

int64_t unix_microseconds() { return std::chrono::system_clock::now().time_since_epoch() / 1us; }

Prober::Prober(api::Caller& caller, Survey& survey)
    : caller_(caller), survey_(survey), nonce_(new_nonce()) {}

Prober::~Prober() {
  agent::CollectProbesRequest request;
  request.set_nonce(nonce_);
  request.set_last(true);
  for (const SurveyNode& node : survey_.nodes) {
    // A listener also ends by itself, so the answer does not matter.
    if (node.answers()) caller_.start_on(node.id, rpc::kCollectProbes, request, kProbeCallSlack);
  }
}

void Prober::listen(const std::vector<size_t>& nodes, Duration timeout) {
  agent::ListenForProbesRequest request;
  request.set_nonce(nonce_);
  std::vector<int64_t> started(nodes.size());
  call_each(
      nodes.size(),
      [&](size_t i) {
        started[i] = unix_microseconds();
        return caller_.start_on(survey_.nodes[nodes[i]].id, rpc::kListenForProbes, request,
                                timeout);
      },
      [&](size_t i, Result<agent::ListenForProbesResponse> answer) {
        SurveyNode& node = survey_.nodes[nodes[i]];
        if (!answer) {
          const ErrorClass code = answer.error().code;
          const bool silent =
              code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded;
          node.access = silent ? Access::kSilent : Access::kUnasked;
          node.error = answer.error().message;
          return;
        }
        node.access = Access::kAnswers;
        node.error.clear();
        node.clock.narrow(started[i], answer->unix_us(), unix_microseconds());
        node.listening = std::move(*answer);
      });
}

void Prober::probe() {
  for (const Attempt& attempt : kAttempts) {
    std::vector<Flow*> open;
    for (Flow& flow : survey_.flows) {
      const bool possible = can_probe(survey_.nodes[flow.from]) &&
                            (!flow.is_udp() || can_probe(survey_.nodes[flow.to]));
      const bool unsure = !flow.passed || flow.lacks_full_size() || flow.lost() != 0;
      if (possible && unsure && !flow.last.behind_nat()) open.push_back(&flow);
    }
    // In the last attempts, the flows that pass must not use up a rate limit before the others.
    const auto is_proven = [](const Flow* flow) {
      return flow->passed && !flow->lacks_full_size();
    };
    if (&attempt >= &kAttempts[2] && !std::ranges::all_of(open, is_proven)) {
      std::erase_if(open, is_proven);
    }
    if (open.empty()) return;
    const auto end = std::chrono::steady_clock::now() + attempt.min_length;
    const bool patient = &attempt == &kAttempts.back() && may_be_distant(survey_);
    std::vector<Flow*> sent = send(open, patient ? kDistantTimeout : attempt.connect_timeout);
    std::erase_if(sent, [](const Flow* flow) {
      return flow->last.behind_nat() || (flow->passed && !flow->is_udp());
    });
    if (!sent.empty() && !caller_.sleep(end - std::chrono::steady_clock::now())) return;
    std::erase_if(sent, [](const Flow* flow) { return !flow->is_udp(); });
    collect(sent);
  }
}

std::vector<Flow*> Prober::send(const std::vector<Flow*>& flows, Duration timeout) {
  const std::vector<FlowBatch> batches =
      batches_of(flows, kMaxProbesPerNode, [](const Flow& flow) { return std::array{flow.from}; });
  std::vector<Flow*> sent;
  call_each(
      batches.size(),
      [&](size_t i) {
        agent::SendProbesRequest request;
        request.set_nonce(nonce_);
        request.set_sender(static_cast<uint32_t>(batches[i].node));
        request.set_timeout_ms(static_cast<uint32_t>(timeout / 1ms));
        const Flow* previous = nullptr;
        for (const Flow* flow : batches[i].flows) {
          if (previous == nullptr || previous->to != flow->to) {
            request.add_targets()->set_node_id(survey_.nodes[flow->to].id);
          }
          previous = flow;
          auto& target = *request.mutable_targets()->rbegin();
          target.add_kinds(flow->kind);
          target.set_datagrams(datagrams_per_probe(survey_));
          // Without a listener at the target, only connections can measure the loss.
          if (flow->attempts != 0 || !survey_.nodes[flow->to].answers()) {
            target.set_connections((target.datagrams() + 1) / 2);
          }
          for (const uint32_t size : sizes_to_try(*flow)) target.add_sizes(size);
        }
        return caller_.start_on(survey_.nodes[batches[i].node].id, rpc::kSendProbes, request,
                                timeout + kProbeCallSlack);
      },
      [&](size_t i, const Result<agent::SendProbesResponse>& answer) {
        const FlowBatch& batch = batches[i];
        if (!answer || static_cast<size_t>(answer->probes_size()) != batch.flows.size()) {
          if (timeout > kDistantTimeout) return;
          survey_.nodes[batch.node].error =
              answer ? "its answer is malformed" : answer.error().message;
          return;
        }
        auto probe = answer->probes().begin();
        for (Flow* flow : batch.flows) {
          record_attempt(*flow, *probe++, timeout);
          sent.push_back(flow);
        }
      });
  return sent;
}

void Prober::collect(const std::vector<Flow*>& flows) {
  const std::vector<FlowBatch> batches =
      batches_of(flows, flows.size(), [](const Flow& flow) { return std::array{flow.to}; });
  agent::CollectProbesRequest request;
  request.set_nonce(nonce_);
  call_each(
      batches.size(),
      [&](size_t i) {
        return caller_.start_on(survey_.nodes[batches[i].node].id, rpc::kCollectProbes, request,
                                kProbeCallSlack);
      },
      [&](size_t i, const Result<agent::CollectProbesResponse>& answer) {
        SurveyNode& node = survey_.nodes[batches[i].node];
        if (!answer) node.error = answer.error().message;
        if (answer && answer->spoofed() > node.listening.spoofed()) {
          node.spoofed = answer->spoofed() - node.listening.spoofed();
        }
        for (Flow* flow : batches[i].flows) {
          if (!answer) {
            // What the receiver heard is lost, so the attempts prove nothing.
            flow->attempts = flow->full_size_attempts = 0;
            continue;
          }
          flow->measured = flow->datagrams;
          const std::vector<uint32_t> tried = sizes_to_try(*flow);
          for (const auto& arrival : answer->arrivals()) {
            if (arrival.sender() != flow->from || arrival.kind() != flow->kind) continue;
            flow->passed = true;
            flow->arrived += arrival.small();
            flow->largest = std::max(flow->largest, arrival.largest());
          }
          const auto lost = std::ranges::upper_bound(tried, flow->largest);
          if (lost != tried.end()) flow->smallest_lost = *lost;
        }
      });
}

void Prober::find_rules() {
  std::vector<Flow*> failed;
  for (Flow& flow : survey_.flows) {
    // A rule that drops only new connections lets the reverse probe pass.
    if (flow.is_reverse() || (flow.tests_a_port() && flow.failed())) failed.push_back(&flow);
  }
  std::vector<FlowBatch> batches = batches_of(failed, kMaxRuleLookupsPerNode, [](const Flow& flow) {
    return std::array{flow.from, flow.to};
  });
  // Every node looks for another machine with its address.
  for (size_t node = 0; node < survey_.nodes.size(); ++node) {
    if (std::ranges::count(batches, node, &FlowBatch::node) == 0) batches.push_back({node});
  }
  std::erase_if(batches,
                [&](const FlowBatch& each) { return !can_probe(survey_.nodes[each.node]); });
  call_each(
      batches.size(),
      [&](size_t i) {
        agent::SendProbesRequest request;
        request.set_explain(true);
        for (const Flow* flow : batches[i].flows) {
          auto& target = *request.add_targets();
          target.set_node_id(
              survey_.nodes[flow->from == batches[i].node ? flow->to : flow->from].id);
          target.add_kinds(flow->tests_a_port() ? flow->kind : agent::CONTROL_TCP);
        }
        return caller_.start_on(survey_.nodes[batches[i].node].id, rpc::kSendProbes, request,
                                kProbeCallSlack);
      },
      [&](size_t i, const Result<agent::SendProbesResponse>& answer) {
        const FlowBatch& batch = batches[i];
        if (!answer || static_cast<size_t>(answer->probes_size()) != batch.flows.size()) return;
        survey_.nodes[batch.node].conflicts = {answer->conflicts().begin(),
                                               answer->conflicts().end()};
        auto probe = answer->probes().begin();
        for (Flow* flow : batch.flows) {
          // A reverse probe stands for connections in the opposite direction.
          if (flow->from == batch.node && flow->tests_a_port()) {
            flow->sender_rule = probe->outbound();
            flow->neighbors = {probe->neighbors().begin(), probe->neighbors().end()};
          } else {
            flow->receiver_rule = probe->inbound();
          }
          ++probe;
        }
      });
}

void Prober::probe_slow_links() {
  std::set<NodePair> judged;
  std::set<size_t> heard;
  for (const Flow& flow : survey_.flows) {
    if (flow.passed) heard.insert(flow.to);
    const bool connects = flow.passed && !flow.is_udp() && flow.kind != agent::GOSSIP_PING;
    if (connects || flow.sender_rule.certain() || flow.receiver_rule.certain()) {
      judged.emplace(flow.from, flow.to);
    }
  }
  std::vector<Flow*> flows;
  for (Flow& flow : survey_.flows) {
    const SurveyNode& target = survey_.nodes[flow.to];
    const bool lives =
        target.answers() || heard.contains(flow.to) || target.gossip_state == "alive";
    if (flow.kind == agent::GOSSIP_TCP && flow.last.outcome() == agent::SentProbe::TIMED_OUT &&
        lives && !judged.contains({flow.from, flow.to}) && can_probe(survey_.nodes[flow.from])) {
      flows.push_back(&flow);
    }
  }
  send(flows, kCongestedTimeout);
}

void Prober::probe_full_segments() {
  const size_t first = survey_.flows.size();
  for (size_t i = 0; i < first; ++i) {
    const Flow& flow = survey_.flows[i];
    const SurveyNode& target = survey_.nodes[flow.to];
    if (flow.kind == agent::FROM_CONTROL_PORT && flow.passed &&
        (target.access == Access::kSilent || target.stored.manager().leader())) {
      survey_.flows.push_back({flow.from, flow.to, agent::FULL_SIZE_TCP});
    }
  }
  std::vector<Flow*> flows;
  for (size_t i = first; i < survey_.flows.size(); ++i) flows.push_back(&survey_.flows[i]);
  // The kernel retransmits the segment twice in this time.
  send(flows, 900ms);
}

}  // namespace shoal::diagnose::doctor
