// Links sums up the probes of all ports between each pair of nodes. A fault of a whole link, such
// as loss, must be excluded before one port is blamed. It does no IO.
#pragma once

#include <map>
#include <vector>

#include "diagnose/verdict/doctor/survey.h"

namespace shoal::diagnose::doctor {

// The probes from one node to another. Ports that pass nothing do not count as loss.
struct Link {
  uint32_t sent = 0;
  uint32_t lost = 0;
  bool one_way = false;  // These are datagrams that the receiver counted, and not connections.
  uint32_t round_trip_us = 0;

  bool is_lossy() const { return lost >= 3; }
  // The probes wait no longer than two seconds, and the first ones much less.
  bool is_slow() const { return round_trip_us >= 1'500'000; }
  double loss() const { return sent == 0 ? 0 : static_cast<double>(lost) / sent; }
};

class Links {
 public:
  // `survey` outlives this.
  explicit Links(const Survey& survey);

  const std::map<NodePair, Link>& measured() const { return measured_; }
  // Looks in both directions.
  bool is_lossy(size_t one, size_t other) const;
  bool is_slow(size_t one, size_t other) const;
  bool has_slow_link(size_t node) const;
  // Several ports were tried, none passes, and no firewall rule is known to be the cause.
  bool is_dead(size_t from, size_t to) const;
  // The measured loss or delay could have taken all probes of this flow, or all of its full-size
  // ones.
  bool loss_explains(const Flow& flow) const;

 private:
  struct Signs {
    uint32_t failed = 0;
    bool passed = false;
    bool explained = false;
  };

  Link link(size_t from, size_t to) const;

  const Survey& survey_;
  std::map<NodePair, Link> measured_;
  std::map<NodePair, Signs> signs_;
};

enum class Conflict : uint8_t {
  kNone,
  kPossible,  // Two MAC addresses answer for the node, but both may be its own.
  kCertain,
};
// Tells for each node whether another machine has its address.
std::vector<Conflict> find_conflicts(const Survey& survey);
// Returns a flow that saw several MAC addresses answer for the node, or null.
const Flow* contested_flow(const Survey& survey, size_t node);

}  // namespace shoal::diagnose::doctor
