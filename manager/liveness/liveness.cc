#include "manager/liveness/liveness.h"

#include <algorithm>
#include <utility>

#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

Duration hold_limit(const Store& store) {
  const Cluster* cluster = store.cluster();
  return cluster != nullptr ? cluster->settings.eviction_hold.value_or(kDefaultEvictionHold)
                            : kDefaultEvictionHold;
}

}  // namespace

Liveness::Record* Liveness::find(const NodeId& node) {
  const auto it = nodes_.find(node);
  return it == nodes_.end() ? nullptr : &it->second;
}

void Liveness::watch(const Node& node, Instant now) {
  if (nodes_.empty()) {
    took_office_ = now;
    next_round_ = now + period();
    next_review_ = now + review_interval();
  }
  const auto [it, added] = nodes_.try_emplace(node.id);
  if (!added) return;
  Record& record = it->second;
  record.down = node.status.state == NodeState::kDown;
  if (is_held(node)) return resume_hold(node, now);
  const Duration waited = memory_.waited_for(node.id);
  record.excusable_until = now + (kMaxExcuse - waited);
  if (node.status.state == NodeState::kReady || is_cut_off(node)) {
    unheard_.insert(node.id);
    if (waited >= period() || memory_.failed_for(node.id)) probe_early();
  }
  const Instant deadline = now + std::max(memory_.new_leader_grace() - waited, period() * 2);
  if (!record.down) return set_deadline(node.id, record, deadline);
  stranding_.resume(node, memory_.outage(), now);
  record.cut_off = is_cut_off(node);
  record.cut_off_conditions = node.status.conditions;
  record.cut_off_until = deadline;
}

// The hold outlasts this leader's third round, which collects the answers to its first inquiry.
void Liveness::resume_hold(const Node& node, Instant now) {
  const bool started = memory_.has_just_started();
  brake_.resume(node.id, node.status.conditions.at(NodeCondition::kHeld),
                started ? std::nullopt : std::optional(memory_.outage()), memory_.unchanged_for(),
                now);
  brake_.keep_until(now + (started ? memory_.new_leader_grace() : period() * 3 / 2));
  probe_early();
}

// The first round finds the witnesses, and the second one asks them soon afterwards.
void Liveness::probe_early() {
  if (last_round_ == kNever) next_round_ = took_office_;
}

void Liveness::forget(const NodeId& node) {
  session_closed(node);
  unheard_.erase(node);
  memory_.end_wait(node);
  brake_.forget(node);
  stranding_.forget(node);
  if (const auto entry = nodes_.extract(node)) deadlines_.erase({entry.mapped().deadline, node});
}

void Liveness::clear() {
  nodes_.clear();
  deadlines_.clear();
  unheard_.clear();
  brake_.clear();
  stranding_.clear();
  sessions_ = 0;
  behind_ = false;
  to_ping_.clear();
  last_round_ = kNever;
  inquiry_ = {};
}

void Liveness::settings_loaded() {
  known_period_ = period();
  brake_.set_limit(hold_limit(store_));
  stranding_.set_hold(hold_limit(store_));
}

// The nodes need time to learn of a new period, as they do to find a new leader.
std::set<NodeId> Liveness::settings_changed(Instant now) {
  stranding_.set_hold(hold_limit(store_));
  std::set<NodeId> held;
  if (brake_.set_limit(hold_limit(store_))) held = brake_.missing();
  if (std::exchange(known_period_, period()) == period()) return held;
  for (auto& [node, record] : nodes_) {
    if (!record.down) set_deadline(node, record, now + memory_.new_leader_grace());
  }
  next_round_ = std::min(next_round_, now + period());
  return held;
}

void Liveness::set_deadline(const NodeId& node, Record& record, Instant deadline) {
  deadlines_.erase({record.deadline, node});
  record.deadline = deadline;
  deadlines_.insert({deadline, node});
}

void Liveness::extend_deadline(const NodeId& node, Record& record, Instant sign_of_life) {
  const Instant deadline = sign_of_life + period() * kMissedHeartbeats;
  if (deadline > record.deadline) set_deadline(node, record, deadline);
}

void Liveness::session_opened(const NodeId& node, Instant now) {
  Record* record = find(node);
  if (record == nullptr) return;
  unheard_.erase(node);
  memory_.session_opened(node, record->down);
  if (!std::exchange(record->has_session, true)) ++sessions_;
  record->had_session = true;
  record->has_left = false;
  record->last_message = now;
  record->excusable_until = now + kMaxExcuse;
  record->down = false;
  record->cut_off = false;
  brake_.returned(node, now);
  stranding_.forget(node);
  set_deadline(node, *record, now + period() * kMissedHeartbeats);
}

// The node stays ready until its deadline, so a daemon that restarts is back in time.
void Liveness::session_closed(const NodeId& node) {
  Record* record = find(node);
  if (record == nullptr || !std::exchange(record->has_session, false)) return;
  --sessions_;
  record->answer_owed_since.reset();
}

void Liveness::left(const NodeId& node) {
  Record* record = find(node);
  if (record == nullptr) return;
  deadlines_.erase({record->deadline, node});
  session_closed(node);
  record->has_left = record->down = true;
}

void Liveness::message_received(const NodeId& node, Instant when) {
  Record* record = find(node);
  if (record == nullptr || !record->has_session) return;
  record->last_message = std::max(record->last_message, when);
  record->excusable_until = record->last_message + kMaxExcuse;
  if (record->answer_owed_since <= when) record->answer_owed_since.reset();
  extend_deadline(node, *record, when);
}

void Liveness::expect_answer(const NodeId& node, Instant now) {
  Record* record = find(node);
  if (record == nullptr || !record->has_session || record->answer_owed_since) return;
  record->answer_owed_since = now;
}

void Liveness::gossip_received(const NodeId& node, Instant when) {
  Record* record = find(node);
  if (record == nullptr) return;
  if (node != self_) record->last_gossip = std::max(record->last_gossip, when);
  if (record->has_session) extend_deadline(node, *record, when);
}

void Liveness::beacon_received(const NodeId& node, WallTime kept_until, Instant now) {
  Record* record = find(node);
  if (record == nullptr) return;
  record->last_beacon = now;
  record->kept_until = kept_until;
}

void Liveness::witness_reported(const NodeId& node, const WitnessReport& report) {
  Record* record = find(node);
  if (record != nullptr && report.when > record->witness.when) record->witness = report;
}

bool Liveness::health_reported(const NodeId& node, const std::vector<HealthWarning>& warnings) {
  Record* record = find(node);
  if (record == nullptr) return false;
  const NodeConditions reported = reported_conditions(warnings);
  return std::exchange(record->reported, reported) != reported;
}

Liveness::Effects Liveness::tick(Instant now) {
  Effects effects;
  if (!nodes_.empty() && now >= next_round_) run_round(now, effects);
  if (!unheard_.empty() && now >= next_review_) review_unheard(now, effects);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    auto& [node, record] = *nodes_.find(deadlines_.begin()->second);
    if (may_excuse(node, record, now)) {
      set_deadline(node, record, now + review_interval());
    } else {
      mark_down(node, record, now, effects);
    }
  }
  consider_hold(now, effects);
  for (const NodeId& node : brake_.release(now)) effects.changed.push_back(node);
  return effects;
}

// A dead host was last heard kMissedHeartbeats periods before its deadline, so it is not excused.
bool Liveness::may_excuse(const NodeId& node, const Record& record, Instant now) const {
  const bool gossips = node == self_ || now - record.last_gossip < period() * kMissedHeartbeats;
  return behind_ && gossips && !record.down && now < record.excusable_until;
}

bool Liveness::is_excused(const NodeId& node, Instant now) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return false;
  const Record& record = found->second;
  return (!record.has_session || record.answer_owed_since) && may_excuse(node, record, now);
}

bool Liveness::has_unanswered_inquiry(const Record& record) {
  return record.asked_at > std::max({record.last_gossip, record.last_beacon, record.witness.when});
}

void Liveness::review_unheard(Instant now, Effects& effects) {
  // After a stall, the answers may still be unread.
  const bool may_judge = now - next_review_ < review_interval() && now - took_office_ >= period();
  next_review_ = now + review_interval();
  for (auto next = unheard_.begin(); next != unheard_.end();) {
    const NodeId node = *next++;
    memory_.add_wait(node, review_interval());
    // Gossip has taken up to a period for its own verdict.
    if (!may_judge || memory_.failed_for(node) < period() * (kMissedHeartbeats - 1)) continue;
    Record& record = nodes_.at(node);
    const bool silent = has_unanswered_inquiry(record) && now - record.asked_at >= period() / 2;
    if (!record.down && (silent || record.last_beacon >= now)) {
      mark_down(node, record, now, effects);
    } else if (silent) {
      record.cut_off_until = now;
      if (update_cut_off(node, record, now)) effects.changed.push_back(node);
    }
  }
}

// A witness's report is one round old when it is collected.
Instant Liveness::last_sign(const Record& record) const {
  return std::max({record.last_message, record.last_gossip, record.last_beacon,
                   record.witness.when + period()});
}

// The node has missed a round. A host that announced its shutdown is no cause for suspicion.
bool Liveness::is_silent(const NodeId& node, const Record& record, Instant now) const {
  if (record.reported && record.reported->contains(NodeCondition::kShuttingDown)) return false;
  return node != self_ && !record.has_left && now - last_sign(record) > period() * 3 / 2;
}

void Liveness::follow_hold(Instant now) {
  if (brake_.missing().empty()) return;
  size_t present = 0;
  for (const auto& [node, record] : nodes_) {
    if (is_silent(node, record, now) || (record.down && !record.cut_off)) continue;
    brake_.returned(node, last_sign(record));
    ++present;
  }
  brake_.count_present(present);
}

// Nodes that fall silent together reach their deadlines up to a period apart, so the count includes
// those that are about to be lost, and those that just were.
void Liveness::consider_hold(Instant now, const Effects& effects) {
  std::vector<NodeId> lost;
  for (const NodeId& node : effects.changed) {
    const Record& record = nodes_.at(node);
    if (record.down && !record.cut_off && !brake_.missing().contains(node)) lost.push_back(node);
  }
  if (lost.empty()) return;
  for (const NodeId& node : lost) nodes_.at(node).lost_at = now;
  size_t counted = 0;
  size_t silent = 0;
  std::vector<NodeId> to_hold;
  for (const auto& [node, record] : nodes_) {
    const bool gone = record.down && !record.cut_off && !brake_.missing().contains(node);
    if (gone && now - record.lost_at > period() * kMissedHeartbeats) continue;
    ++counted;
    if (!is_silent(node, record, now)) continue;
    ++silent;
    if (!gone || record.lost_at == now) to_hold.push_back(node);
  }
  if (!EvictionBrake::is_needed(silent, counted)) return;
  brake_.hold(to_hold, now);
  for (const NodeId& node : brake_.missing()) nodes_.at(node).lost_at = kNever;
}

void Liveness::run_round(Instant now, Effects& effects) {
  const Duration late = now - next_round_;
  const bool stalled = late > period() / 4;
  next_round_ = now + (next_round_ == took_office_ ? review_interval() : period());
  if (late >= period()) brake_.keep_until(now + period() * 5 / 2);
  next_ping_ = now;
  to_ping_.clear();
  inquiry_ = {};
  const auto kept = std::ranges::count_if(nodes_, [this](const auto& entry) {
    return !entry.second.down || entry.second.cut_off || brake_.missing().contains(entry.first);
  });
  stranding_.count_sessions(sessions_, static_cast<size_t>(kept), memory_.unchanged_for(), now);
  for (auto& [node, record] : nodes_) {
    to_ping_.push_back(node);
    if (stalled) forgive_silence(node, record, late);
    if (record.has_session) {
      check_stream(node, record, now, effects);
    } else if (record.down && !record.has_left && update_cut_off(node, record, now)) {
      effects.changed.push_back(node);
    }
    add_to_inquiry(node, record, now);
  }
  for (const NodeId& node : inquiry_.urgent) {
    Record& record = nodes_.at(node);
    if (!inquiry_.empty() && !has_unanswered_inquiry(record)) record.asked_at = now;
  }
  last_round_ = now;
  follow_hold(now);
}

void Liveness::add_to_inquiry(const NodeId& node, const Record& record, Instant now) {
  if (node == self_ || last_round_ == kNever) return;
  if (record.last_gossip >= last_round_) return inquiry_.witnesses.push_back(node);
  if (record.last_beacon >= now) return;
  // A session that outlasts all gossip shows that only the node's gossip port is blocked.
  const Instant last_heard = std::max(record.last_gossip, record.witness.when);
  const bool gossip_blocked =
      record.has_session && record.last_message > last_heard + period() * kMissedHeartbeats;
  const bool given_up = record.down && !record.cut_off;
  (gossip_blocked || given_up ? inquiry_.routine : inquiry_.urgent).push_back(node);
}

// A leader that did not run did not listen either, so the node's answers may still be unread.
void Liveness::forgive_silence(const NodeId& node, Record& record, Duration late) {
  const bool overslept = late >= period();
  if (!record.down && (!overslept || !record.has_session)) {
    set_deadline(node, record, record.deadline + late + review_interval());
  }
  if (unheard_.contains(node)) record.cut_off_until = record.cut_off_until + late;
  if (!overslept) return;
  const Instant grace = next_round_ + period();
  if (record.has_session && record.deadline < grace) set_deadline(node, record, grace);
  if (record.cut_off) record.cut_off_until = std::max(record.cut_off_until, grace);
  record.answer_owed_since.reset();
}

void Liveness::check_stream(const NodeId& node, Record& record, Instant now, Effects& effects) {
  std::optional<Instant>& owed = record.answer_owed_since;
  const Duration timeout = std::max(period() * kMissedHeartbeats, kMinAnswerTime);
  // A probe would only wait in the same queue. The stream has one period less once this ends.
  if (may_excuse(node, record, now)) {
    if (owed) owed = now;
    return;
  }
  if (owed && now - *owed >= timeout) return mark_down(node, record, now, effects);
  if (!owed && now - record.last_message > period() * kQuietStreamPeriods) owed = now;
  // If the node answered the previous round's ping, its deadline is about two periods away.
  if (owed || record.deadline - now <= period() * 3 / 2) effects.probe.push_back(node);
}

// Every node that this leader gives up passes through here.
void Liveness::mark_down(const NodeId& node, Record& record, Instant now, Effects& effects) {
  deadlines_.erase({record.deadline, node});
  session_closed(node);
  record.down = true;
  update_cut_off(node, record, now);
  effects.down.push_back(node);
  effects.changed.push_back(node);
}

// Weighs the witnesses for a down node, and returns true if the verdict has changed.
bool Liveness::update_cut_off(const NodeId& node, Record& record, Instant now) {
  // A dead host was last heard kMissedHeartbeats periods before its deadline, so it never counts.
  // The leader's own host is alive, however late its worker opens or answers a session.
  const bool gossips =
      node == self_ || record.last_gossip > now - period() * (kMissedHeartbeats - 1);
  // One round without beacons is tolerated. The tasks of a host that dies now therefore move no
  // later than those of any other.
  const bool beacons = record.last_beacon > now - period() * 3 / 2;
  // A report is one round old when it is collected, and one round without a report is tolerated.
  const bool witnessed = record.witness.when > now - period() * 5 / 2;
  NodeConditions conditions = record.cut_off_conditions;
  if (gossips) {
    record.cut_off_until = record.last_gossip + period() * kMissedHeartbeats;
    conditions = only_condition(NodeCondition::kNoSession);
  } else if (beacons) {
    record.cut_off_until = now;
  } else if (witnessed) {
    record.cut_off_until = record.last_gossip + period() * kMissedHeartbeats;
    const std::optional<WallTime>& kept_until = record.witness.kept_until;
    conditions = kept_until ? only_condition(NodeCondition::kDaemonDown, *kept_until)
                            : only_condition(NodeCondition::kNoSession);
  }
  if (beacons && (!gossips || record.last_beacon > record.last_gossip)) {
    conditions = only_condition(NodeCondition::kDaemonDown, record.kept_until);
  }
  const bool heard = gossips || beacons || witnessed;
  const bool cut_off = heard || (record.cut_off && now < record.cut_off_until);
  if (heard || !cut_off) unheard_.erase(node);
  if (heard) memory_.end_wait(node);
  if (cut_off && conditions.contains(NodeCondition::kNoSession)) {
    conditions = stranding_.conditions_of(node, now);
  } else {
    stranding_.forget(node);
  }
  if (record.cut_off == cut_off && record.cut_off_conditions == conditions) return false;
  record.cut_off = cut_off;
  record.cut_off_conditions = std::move(conditions);
  return true;
}

std::vector<NodeId> Liveness::take_pings(Instant now) {
  if (to_ping_.empty() || now < next_ping_) return {};
  next_ping_ = now + kPingBatchInterval;
  const auto first = to_ping_.end() - std::min<std::ptrdiff_t>(std::ssize(to_ping_), kMaxPingBatch);
  std::vector<NodeId> batch(first, to_ping_.end());
  to_ping_.erase(first, to_ping_.end());
  return batch;
}

Instant Liveness::next_check() const {
  Instant next = brake_.ends_at();
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  if (!unheard_.empty()) next = std::min(next, next_review_);
  return nodes_.empty() ? next : std::min(next, next_round_);
}

Instant Liveness::next_deadline() const {
  return to_ping_.empty() ? next_check() : std::min(next_check(), next_ping_);
}

NodeState Liveness::state_of(const Node& node) const {
  if (node.status.state != NodeState::kReady) return node.status.state;
  const auto it = nodes_.find(node.id);
  return it != nodes_.end() && it->second.had_session ? NodeState::kReady : NodeState::kUnknown;
}

bool Liveness::is_down(const NodeId& node) const {
  const auto it = nodes_.find(node);
  return it == nodes_.end() || it->second.down;
}

NodeConditions Liveness::conditions_of(const Node& node, const Record& record) const {
  if (!record.down) {
    if (record.reported) return *record.reported;
    return node.status.state == NodeState::kReady ? node.status.conditions : NodeConditions();
  }
  if (record.cut_off) return record.cut_off_conditions;
  const bool held =
      brake_.missing().contains(node.id) && node.spec.availability != Availability::kDrain;
  return held ? only_condition(NodeCondition::kHeld, brake_.held_until()) : NodeConditions();
}

std::optional<NodeStatus> Liveness::status_update(const Node& node) const {
  const Record& record = nodes_.at(node.id);
  if (!record.down && !record.had_session) return std::nullopt;
  const NodeState state = record.down ? NodeState::kDown : NodeState::kReady;
  NodeStatus wanted = node_status(state, conditions_of(node, record));
  if (node.status.state == state && node.status.conditions == wanted.conditions) {
    return std::nullopt;
  }
  return wanted;
}

}  // namespace shoal::manager
