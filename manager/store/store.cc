#include "manager/store/store.h"

#include "base/types/check.h"
#include "base/types/error_reason.h"

namespace shoal::manager {

Status check_sequence(uint64_t expected, uint64_t version, const std::string& object) {
  if (expected == 0 || expected == version) return ok_status();
  return conflict("update out of sequence: " + object +
                  " was changed by another request; inspect it and try again")
      .because(ErrorReason::kOutOfSequence);
}

Outcome Store::apply(uint64_t index, const Command& command) {
  SHOAL_CHECK(index > applied_index_, "an entry is applied once, in order");
  applied_index_ = index;
  Result<Plan> planned = plan(command, index);
  if (!planned) return {planned.error(), {}};
  Outcome outcome{std::move(planned->answer), std::move(planned->changes)};
  for (const Change& change : outcome.changes) commit(change);
  const Context context{index,        command.request,           command.proposed_at,
                        command.seed, command.reuse_quarantined, command.avoided};
  if (const auto* tasks = std::get_if<ChangeTasks>(&command.operation)) {
    carry_out(*tasks, context, outcome.changes);
  } else if (const auto* data = std::get_if<SetFileData>(&command.operation)) {
    carry_out(*data, context, outcome.changes);
  }
  erase_unpinned_files(outcome.changes);
  erase_surplus_slots(outcome.changes);
  note_removals(outcome.changes);
  erase_unused_retired(outcome.changes);
  for (Change& change : plan_expiry(command.proposed_at)) {
    commit(change);
    outcome.changes.push_back(std::move(change));
  }
  return outcome;
}

void Store::note_removals(const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    if (!change.removed) continue;
    if (const auto* service = std::get_if<Service>(&change.object)) {
      if (tasks_by_service_.contains(service->id)) removed_services_[service->id] = *service;
    } else if (const auto* node = std::get_if<Node>(&change.object)) {
      if (tasks_by_node_.contains(node->id)) former_nodes_[node->id] = *node;
    } else if (const auto* task = std::get_if<Task>(&change.object)) {
      if (!tasks_by_service_.contains(task->service_id)) removed_services_.erase(task->service_id);
      if (!tasks_by_node_.contains(task->node_id)) former_nodes_.erase(task->node_id);
    }
  }
}

Status Store::check(const Command& command) const {
  const Result<Plan> planned = plan(command, applied_index_ + 1);
  return planned ? ok_status() : Status(planned.error());
}

Result<Store::Plan> Store::plan(const Command& command, uint64_t index) const {
  const Context context{index,        command.request,           command.proposed_at,
                        command.seed, command.reuse_quarantined, command.avoided};
  if (!cluster_ && !std::holds_alternative<InitCluster>(command.operation)) {
    return conflict("the cluster is not initialized: run \"shoal init\" first");
  }
  if (!command.request.empty()) {
    const auto before = SHOAL_TRY(handled(command.request, command.since));
    if (before) return plan_again(*before, command.operation);
  }
  return std::visit([&](const auto& op) { return plan(op, context); }, command.operation);
}

std::vector<Change> Store::plan_expiry(WallTime now) const {
  std::vector<Change> changes;
  for (auto it = resting_.begin(); it != resting_.end() && changes.size() < kExpiredPerApply;
       ++it) {
    const auto& [until, network_id, ip] = *it;
    if (until > now) break;
    changes.push_back({Quarantined{network_id, ip, until}, true});
  }
  if (auto cluster = without_expired_nodes(now)) changes.push_back({std::move(*cluster), false});
  return changes;
}

// Looks at the oldest only, so that a command costs nothing while there is nothing to forget.
std::optional<Cluster> Store::without_expired_nodes(WallTime now) const {
  const auto expired = [now](const RemovedNode& node) {
    return node.expires_at.nanoseconds != 0 && node.expires_at + kRemovedNodeGrace <= now;
  };
  if (!cluster_ || cluster_->removed_nodes.empty() || !expired(cluster_->removed_nodes.front())) {
    return std::nullopt;
  }
  Cluster after = *cluster_;
  std::erase_if(after.removed_nodes, expired);
  after.version = applied_index_;
  return after;
}

void Store::for_each(const std::function<void(const Object&)>& visit) const {
  if (cluster_) visit(*cluster_);
  for (const auto& [id, node] : nodes_) visit(node);
  for (const auto& [id, report] : node_copies_) visit(report);
  for (const auto& [id, state] : networks_) {
    visit(state.network);
    for (const AddressCursor& cursor : state.addresses.cursors()) visit(cursor);
    for (const auto& [ip, until] : state.addresses.quarantined()) {
      visit(Quarantined{id, ip, until});
    }
  }
  for (const auto& [id, endpoint] : endpoints_) visit(endpoint);
  for (const auto& [index, handled] : handled_) visit(handled);
  for (const auto& [id, service] : services_) visit(service);
  for (const auto& [id, task] : tasks_) visit(task);
  for (const auto& [id, file] : files_) visit(file);
  for (const auto& [key, file] : superseded_files_) visit(file);
  for (const auto& [key, record] : slot_records_) visit(record);
  for (const auto& [project, history] : histories_) visit(history);
  for (const auto& [id, move] : moves_) visit(move);
}

std::vector<Object> Store::objects() const {
  std::vector<Object> result;
  for_each([&result](const Object& object) { result.push_back(object); });
  return result;
}

}  // namespace shoal::manager
