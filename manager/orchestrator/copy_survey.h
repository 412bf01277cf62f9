// CopySurvey stores the nodes' reports of their copies, and makes sure that a plan which depends on
// them reads current ones.
//
// A volume can gain its first file at any time, so such a plan waits for a round: the leader asks
// every node that is not down, and stores the answers. A node that does not answer in time counts
// by its last report. All services that ask at the same time share one round.
//
// Pure, with one owner. Only a leader whose store is complete may call take_effects().
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

class CopySurvey {
 public:
  // A node has this long to answer, which includes reconnecting after an election.
  static constexpr Duration kAnswerTime = std::chrono::seconds(3);
  // A round begins no sooner after the previous one than this time for each node.
  static constexpr Duration kPausePerNode = std::chrono::milliseconds(1);
  static constexpr Duration kStoreAgain = std::chrono::seconds(1);

  struct Effects {
    uint64_t question = 0;
    std::vector<NodeId> ask;
    std::vector<RecordCopies> commands;  // Call answered() for each.
    std::vector<ServiceId> wake;         // Their next take_ticket() succeeds.
  };

  explicit CopySurvey(const Store& store) : store_(store) {}

  // Call it when the leader changes. The nodes then report in new sessions.
  void clear();
  // `copies` is absent if the list is the one that the node has sent before.
  void reported(const NodeId& node, uint64_t question, std::optional<std::vector<DataCopy>> copies);
  void answered(const NodeId& node, bool accepted, Instant now);

  // Returns true, once, after a round that began later than the service's first call and its last
  // change. Otherwise it requests such a round. While nodes of 0.6.0 remain, no report can be
  // stored, and it always returns true.
  bool take_ticket(const Service& service);
  void drop_ticket(const ServiceId& service) { tickets_.erase(service); }
  // Returns true if the node has answered in the last complete round.
  bool has_answered(const NodeId& node) const { return answered_.contains(node); }

  Effects take_effects(Instant now);
  Instant next_deadline() const;

 private:
  struct Ticket {
    uint64_t round = 0;
    uint64_t spec_version = 0;
  };
  struct Unstored {
    std::vector<DataCopy> copies;
    Instant propose_at{};  // Instant::max() while it is proposed
  };
  struct Round {
    Instant deadline{};
    std::set<NodeId> silent{};
    std::set<NodeId> unasked{};  // a part of `silent`
    std::set<NodeId> answered{};
    std::set<NodeId> storing{};  // a part of `answered`
  };

  void store_reports(Instant now, Effects& out);
  void begin_round(Instant now);
  void end_round(Effects& out);

  const Store& store_;
  std::map<NodeId, Unstored> unstored_;
  Instant store_due_ = Instant::max();
  std::map<ServiceId, Ticket> tickets_;
  uint64_t begun_ = 0;  // the number of the newest round
  bool wanted_ = false;
  Instant pause_until_{};
  std::optional<Round> round_;
  std::set<NodeId> answered_;
};

}  // namespace shoal::manager
