// AddressChecks remembers which nodes have answered a ping at an address that the caller chose,
// which need not be the one under which they gossip. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::gossip {

class AddressChecks {
 public:
  // An answer counts until this many later pings were sent to its node.
  static constexpr size_t kMaxPending = 16;

  void sent(const NodeId& node, const HostPort& address, uint32_t number) {
    Check& check = checks_[node];
    if (check.address != address) check = {address};
    if (check.pending.size() == kMaxPending) check.pending.pop_front();
    check.pending.push_back(number);
  }
  void acked(const NodeId& node, uint32_t number, Instant now) {
    const auto check = checks_.find(node);
    if (check == checks_.end() || std::erase(check->second.pending, number) == 0) return;
    check->second.answered = now;
  }
  void forget(const NodeId& node) { checks_.erase(node); }

  std::optional<Instant> answered(const NodeId& node, const HostPort& address) const {
    const auto check = checks_.find(node);
    if (check == checks_.end() || check->second.address != address) return std::nullopt;
    return check->second.answered;
  }

 private:
  struct Check {
    HostPort address;
    std::deque<uint32_t> pending{};
    std::optional<Instant> answered{};
  };

  std::map<NodeId, Check> checks_;
};

}  // namespace shoal::gossip
