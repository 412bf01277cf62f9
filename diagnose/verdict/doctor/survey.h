// A Survey holds the nodes of a cluster, and what the probes between them showed. Its functions do
// no IO.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <set>
#include <string>
#include <vector>

#include "proto/agent_paths.pb.h"
#include "proto/agent_ports.pb.h"
#include "proto/common.pb.h"

namespace shoal::diagnose::doctor {

using NodePair = std::pair<size_t, size_t>;  // from, to

// The bounds of how far a node's clock is ahead of this one, in microseconds. A delay only widens
// them, so a loaded machine cannot make a clock look wrong.
struct ClockOffset {
  int64_t min_us = std::numeric_limits<int64_t>::min();
  int64_t max_us = std::numeric_limits<int64_t>::max();

  bool known() const { return max_us != std::numeric_limits<int64_t>::max(); }
  // The node read `remote_us` between this node's readings `before_us` and `after_us`.
  void narrow(int64_t before_us, int64_t remote_us, int64_t after_us) {
    if (remote_us <= 0) return;
    min_us = std::max(min_us, remote_us - after_us);
    max_us = std::min(max_us, remote_us - before_us);
  }
};

struct SurveyNode {
  enum class Access : uint8_t {
    kAnswers,
    kSilent,   // The leader cannot reach it.
    kUnasked,  // This node is a worker, or cannot relay calls through a leader.
  };
  std::string id;
  std::string name;       // the hostname
  std::string reference;  // names it in a command
  bool manager = false;
  common::Node stored;       // empty without the managers' list
  std::string gossip_state;  // as this node sees it; empty if unknown

  Access access = Access::kUnasked;
  std::string error;  // why it does not answer, or why it stopped answering during the probes
  agent::ListenForProbesResponse listening;
  ClockOffset clock;
  bool clock_synchronized = false;
  uint64_t spoofed = 0;  // the packets that its source filter dropped during the probes
  std::vector<agent::SendProbesResponse::AddressConflict> conflicts;

  bool answers() const { return access == Access::kAnswers; }
};

// The probes of one kind from one node to another.
struct Flow {
  // Fewer attempts than this prove nothing.
  static constexpr uint32_t kMinAttempts = 3;

  size_t from = 0;  // an index of Survey::nodes, like `to`
  size_t to = 0;
  agent::ProbeKind kind = agent::CONTROL_TCP;
  agent::SentProbe last;
  uint32_t attempts = 0;
  uint32_t datagrams = 0;
  bool passed = false;
  uint32_t largest = 0;             // that arrived
  uint32_t smallest_lost = 0;       // of the sizes above `largest` that were tried; 0: none
  uint32_t full_size_attempts = 0;  // with the full size of `last`
  agent::DroppingRule sender_rule;
  agent::DroppingRule receiver_rule;
  uint32_t full_size_datagrams = 0;  // with the full size of `last`
  uint32_t connections = 0;
  // The small datagrams or the connections whose fate is known, and those of them that passed.
  uint32_t measured = 0;
  uint32_t arrived = 0;
  uint32_t round_trip_us = 0;
  std::vector<std::string> neighbors;  // the MAC addresses that answer for the receiver

  bool is_udp() const {
    return kind == agent::GOSSIP_UDP || kind == agent::DATA_PATH_UDP || kind == agent::TUNNEL_UDP;
  }
  // The other kinds only supply evidence about a node that does not answer.
  bool tests_a_port() const { return kind <= agent::TUNNEL_UDP; }
  bool is_reverse() const { return kind == agent::FROM_CONTROL_PORT; }
  bool failed() const { return !passed && attempts >= kMinAttempts; }
  uint32_t lost() const { return passed && arrived < measured ? measured - arrived : 0; }
  bool lacks_full_size() const { return passed && is_udp() && largest < last.full_size(); }
  bool is_black_hole() const { return lacks_full_size() && full_size_attempts >= kMinAttempts; }
  // Such as "4789/udp".
  std::string port() const;
  // The receiver's IP address.
  std::string address() const;
};

struct Survey {
  std::vector<SurveyNode> nodes;
  size_t self = 0;
  std::vector<Flow> flows;
  bool sampled = false;                // Not all pairs were probed.
  std::set<NodePair> broken_overlays;  // The path checks lose all probes in this direction.

  const Flow* find(size_t from, size_t to, agent::ProbeKind kind) const;
};

// All pairs of this many nodes are probed. In a larger cluster, each node probes some neighbors.
inline constexpr size_t kMaxFullMesh = 50;

// Chooses the flows, according to which nodes answer.
void plan_flows(Survey& survey);
// Treats the nodes that stopped answering during the probes as silent ones, and plans their flows.
// Returns false if there are none.
bool plan_for_dropouts(Survey& survey);
// Drops the failed probes of a data path port that no overlay uses. The others still test the MTU.
void excuse_unused_ports(Survey& survey);
// Records the broken paths among the checks of one node.
void note_paths(Survey& survey, size_t node, const agent::CheckPathsResponse& paths);
// Returns sizes between the largest packet that arrived and the smallest that was lost, ascending.
std::vector<uint32_t> sizes_to_try(const Flow& flow);

}  // namespace shoal::diagnose::doctor
