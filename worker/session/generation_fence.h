// GenerationFence keeps a node from alternating between the two sides of a split cluster. Pure.
//
// Each forced or restored cluster has a higher generation than the one that it came from. The node
// names its generation when it registers, and a leader of an earlier one refuses it. A leader of a
// later one accepts it only after it has failed for kPatience to find a leader of its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/error.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::worker {

class GenerationFence {
 public:
  // It outlasts an election with a split vote, and one try of an unreachable manager.
  static constexpr Duration kPatience = std::chrono::seconds(6);

  // The part that outlives a restart.
  struct Record {
    std::optional<uint64_t> generation;  // absent until a leader names one
    // The managers of the previous generation. The operator may still choose their side.
    std::vector<HostPort> former_managers;

    friend bool operator==(const Record&, const Record&) = default;
  };

  GenerationFence(Record record, Instant now) : record_(std::move(record)), lost_at_(now) {}

  // A leader has accepted the node. `managers` are those that the node knew until now.
  void on_registered(std::optional<uint64_t> generation, const std::vector<HostPort>& managers);
  void on_lost(Instant now);
  // Moves to `generation` without waiting, if that is a later one.
  void advance(uint64_t generation, const std::vector<HostPort>& managers);

  // Returns true once after each loss of a session, when the patience has run out.
  bool tick(Instant now);
  Instant next_deadline() const;

  // Returns true if a leader that the node would follow has ended a session with `error` because
  // the node was removed. Each side of a split may remove the nodes that work for the other side.
  bool confirms_removal(const Error& error) const;

  bool may_advance() const { return expired_; }
  const Record& record() const { return record_; }
  // Returns the generation that the last leader named.
  std::optional<uint64_t> confirmed() const { return confirmed_; }

 private:
  Record record_;
  std::optional<uint64_t> confirmed_;
  std::optional<Instant> lost_at_;  // absent during a session
  bool expired_ = false;
};

std::string encode_generation(const GenerationFence::Record& record);
// Returns an empty record for damaged text. Registering fills it again.
GenerationFence::Record decode_generation(std::string_view text);

}  // namespace shoal::worker
