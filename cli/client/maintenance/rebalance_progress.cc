#include "cli/client/maintenance/rebalance_progress.h"

#include <algorithm>
#include <map>

#include "api/view/value.h"
#include "model/services.h"

namespace shoal::cli {
namespace {

using PlannedMove = control::RebalanceServicesResponse::Move;

enum class MoveStage { kMoving, kDone, kFailed, kCanceled };

struct MoveStep {
  MoveStage stage = MoveStage::kMoving;
  std::string text;
};

std::string slot_name(const std::string& service, uint32_t slot) {
  return service + "." + std::to_string(slot);
}

std::string task_count(size_t count) {
  return std::to_string(count) + (count == 1 ? " task" : " tasks");
}

MoveStep move_step(const PlannedMove& move, const SlotTasks& slots,
                   const std::set<std::string>& down) {
  const auto found = slots.find({move.service_id(), move.slot()});
  const auto removed = static_cast<uint32_t>(manager::TaskState::kRemove);
  const auto is_removed = [&](const auto& listed) { return listed.task().desired() == removed; };
  if (found == slots.end() || std::ranges::all_of(found->second, is_removed)) {
    return {MoveStage::kDone, "removed"};
  }
  const std::vector<control::ListedTask>& slot = found->second;
  const auto listed = std::ranges::find_if(
      slot, [&](const auto& task) { return task.task().id() == move.task_id(); });
  // A task that has left the history has ended, and all tasks that remain are newer.
  const services::Task* old = listed == slot.end() ? nullptr : &listed->task();
  const Successors successors = find_successors(
      slot, old == nullptr ? 0 : std::max(old->created_at(), old->move_requested_at() - 1));
  const bool stays = old != nullptr && should_run(*old);
  const bool stopping =
      old != nullptr && !stays && !has_ended(*old) && !down.contains(old->node_id());
  const bool starting = successors.newest != nullptr && should_run(successors.newest->task());
  if (stays && old->move_to().empty() && !starting) {
    const std::string text = "stays on " + move.from();
    if (successors.failed == nullptr) return {MoveStage::kCanceled, text};
    return {MoveStage::kFailed, text + ", new task " + successors.failure_text()};
  }
  if (successors.newest == nullptr || (stays && !starting)) {
    return {MoveStage::kMoving, stopping ? "stopping" : "waiting"};
  }
  if (stopping) return {MoveStage::kMoving, "stopping, new task " + successors.state_text()};
  if (stays) return {MoveStage::kMoving, successors.state_text()};
  if (successors.serve()) return {MoveStage::kDone, successors.state_text()};
  if (successors.failed != nullptr) return {MoveStage::kFailed, successors.failure_text()};
  return {starting ? MoveStage::kMoving : MoveStage::kFailed, successors.state_text()};
}

}  // namespace

std::string rebalance_plan_text(const control::RebalanceServicesResponse& plan,
                                const control::ListNodesResponse& nodes, bool dry_run) {
  std::string out;
  for (const PlannedMove& move : plan.moves()) {
    const char* verb = dry_run ? " would move" : " moves";
    out += slot_name(move.service(), move.slot());
    out += move.in_progress() ? " is already moving" : verb;
    out += " from " + move.from() + " to " + move.to() + "\n";
  }
  for (const auto& stay : plan.stays()) {
    out += stay.slot() == 0 ? "The tasks of " + stay.service() + " stay"
                            : slot_name(stay.service(), stay.slot()) + " stays on " + stay.node();
    out += ": " + stay.reason() + "\n";
  }
  for (const common::Node& node : nodes.nodes()) {
    const std::string start = "Node " + node.description().hostname() + " gets no tasks: ";
    if (node.status().state() == common::NODE_STATE_DOWN) {
      out += start + "it is down\n";
    } else if (node.spec().availability() == common::AVAILABILITY_DRAIN) {
      out += start + "it is drained\n";
    } else if (node.spec().availability() == common::AVAILABILITY_PAUSE) {
      out += start + "it is paused\n";
    }
  }
  if (plan.moves().empty()) out += "Nothing to move.\n";
  return out;
}

std::string rebalance_plan_json(const control::RebalanceServicesResponse& plan) {
  Value moves = Value::array();
  for (const PlannedMove& move : plan.moves()) {
    moves.push(Value::object({{"Service", move.service()},
                              {"Slot", move.slot()},
                              {"TaskID", move.task_id()},
                              {"From", move.from()},
                              {"To", move.to()},
                              {"InProgress", move.in_progress()}}));
  }
  Value stays = Value::array();
  for (const auto& stay : plan.stays()) {
    stays.push(Value::object({{"Service", stay.service()},
                              {"Slot", stay.slot()},
                              {"Node", stay.node()},
                              {"Reason", stay.reason()}}));
  }
  return Value::object({{"Moves", std::move(moves)}, {"Stays", std::move(stays)}}).json(4) + "\n";
}

HandoverReport RebalanceProgress::look(const SlotTasks& slots, const std::set<std::string>& down,
                                       Instant now) {
  std::map<MoveStage, size_t> counts;
  std::vector<HandoverLine> handovers;
  std::string cause;
  for (const PlannedMove& move : plan_.moves()) {
    const MoveStep step = move_step(move, slots, down);
    ++counts[step.stage];
    const std::string text = slot_name(move.service(), move.slot()) + ": " + step.text;
    handovers.push_back({text, step.stage == MoveStage::kDone});
    if (step.stage != MoveStage::kFailed || !cause.empty()) continue;
    cause = " (" + text + "): check the tasks with `shoal service ps " + move.service() + "`";
  }
  const size_t done = counts[MoveStage::kDone];
  HandoverReport out;
  out.lines.push_back("overall progress: " + std::to_string(done) + " out of " +
                      std::to_string(handovers.size()) + " tasks");
  add_handover_lines(handovers, out.lines);
  if (done < handovers.size()) {
    stable_since_.reset();
    out.done = counts[MoveStage::kMoving] == 0;
    if (!out.done) return out;
    if (cause.empty()) cause = ", because the cluster changed: run the rebalance again";
    out.error = conflict("could not move " + task_count(handovers.size() - done) + cause);
    return out;
  }
  if (!stable_since_) stable_since_ = now;
  const Duration left = monitor_ - (now - *stable_since_);
  out.done = left <= Duration();
  out.lines.push_back(out.done ? "verify: Moved " + task_count(done) : verification_line(left));
  return out;
}

}  // namespace shoal::cli
