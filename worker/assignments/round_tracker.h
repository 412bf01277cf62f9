// RoundTracker reports a round to the leader once every named subscriber has acknowledged it.
//
// Subscribers apply updates in order, so a reported round also stands for all earlier ones, and
// those are never reported afterwards. Each leader numbers its rounds from 1. "Earlier" therefore
// refers to the order of arrival, which a Ticket records. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace shoal::worker {

class RoundTracker {
 public:
  using Ticket = uint64_t;

  explicit RoundTracker(std::function<void(uint64_t round)> report) : report_(std::move(report)) {}

  // `names` must not be empty.
  Ticket begin(uint64_t round, std::set<std::string> names);
  // A repeated or late acknowledgement is ignored.
  void acknowledge(const std::string& name, Ticket ticket);
  // Acknowledges every round whose number is at most `round`. If a number arrived twice, only its
  // latest arrival counts.
  void acknowledge_through(const std::string& name, uint64_t round);
  // Returns the names that the latest round still waits for.
  std::set<std::string> outstanding() const;

 private:
  struct Pending {
    uint64_t round = 0;
    std::set<std::string> names;
  };

  std::function<void(uint64_t)> report_;
  std::map<Ticket, Pending> pending_;
  Ticket last_ticket_ = 0;
};

}  // namespace shoal::worker
