#include "manager/copy_marker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/runtime/log.h"
#include "model/relay_limits.h"
#include "model/spec/task_spec.h"
#include "proto/agent_storage.pb.h"
#include "proto/control_cluster.pb.h"
#include "proto/rpc/table.h"

namespace shoal::manager {
namespace {

constexpr Duration kMarkLeftCopySoon = std::chrono::milliseconds(100);
constexpr Duration kMarkLeftCopyAgain = std::chrono::seconds(2);

}  // namespace

void CopyMarker::applied(const std::vector<Change>& changes) {
  const auto has_left = [](const Change& change) {
    const auto* record = std::get_if<SlotRecord>(&change.object);
    return record != nullptr && !record->left.empty();
  };
  if (std::ranges::any_of(changes, has_left)) return wake_in(kMarkLeftCopySoon);
  if (waits_) wake_in(kMarkLeftCopyAgain);
}

void CopyMarker::leader_changed() { wake_in(kMarkLeftCopyAgain); }

void CopyMarker::stop() {
  stopped_ = true;
  timer_->cancel();
}

void CopyMarker::wake_in(Duration delay) {
  if (stopped_ || !replica_.is_leader() || due_ <= clock_.now() + delay) return;
  due_ = clock_.now() + delay;
  timer_->wake_at(due_, lifetime_.guard([this] { tick(); }));
}

void CopyMarker::tick() {
  due_ = Instant::max();
  // The dispatcher leads once the store holds everything that earlier leaders committed.
  if (!replica_.is_leader() || !dispatcher_.core().leading()) return wake_in(kMarkLeftCopyAgain);
  const Store& store = replica_.store();
  waits_ = std::ranges::any_of(store.slot_records(),
                               [](const auto& each) { return !each.second.left.empty(); });
  const std::vector<control::LeftCopy> copies =
      control::due_left_copies(store, summarize_container);
  if (!copies.empty()) wake_in(kMarkLeftCopyAgain);
  for (const control::LeftCopy& copy : copies) {
    if (copy.names.empty()) {
      forget(copy);
    } else if (asked_.insert(copy.home.node).second) {
      mark(copy);
    }
  }
}

void CopyMarker::mark(const control::LeftCopy& copy) {
  const Store& store = replica_.store();
  agent::StorageStep step;
  step.set_move_id(std::string(control::kLeftMarkPrefix) + copy.home.task.str());
  step.mutable_fence()->set_cluster_id(store.cluster()->id.str());
  step.mutable_fence()->set_generation(store.cluster()->generation);
  step.mutable_fence()->set_index(store.applied_index());
  for (const std::string& name : copy.names) step.add_items()->set_name(name);
  step.set_peer_id(copy.successor.str());
  step.set_peer_name(store.node_name(copy.successor));
  // A later choice of this copy then overrides the mark, whatever the node's clock says.
  step.set_left_at(copy.home.since.nanoseconds);
  shoal::control::CallNodeRequest request;
  request.set_node_id(copy.home.node.str());
  request.set_method(rpc::kMarkStorage.name);
  request.set_request(step.SerializeAsString());
  const auto answered = [this, copy](const Result<std::string>& response) {
    asked_.erase(copy.home.node);
    agent::StorageProgress progress;
    if (!response || !progress.ParseFromString(*response) || progress.pending()) return;
    log::info("manager", "marked the copy that a slot has left service={} slot={} node={}",
              copy.service, copy.slot, replica_.store().node_name(copy.home.node));
    forget(copy);
  };
  dispatcher_.call_node(request, kMaxRelayedCallTime, lifetime_.guard(answered));
}

// The next tick repeats a command that has failed.
void CopyMarker::forget(const control::LeftCopy& copy) {
  RecordSlots op = control::forget_left_copy(replica_.store(), copy);
  if (stopped_ || op.slots.empty()) return;
  replica_.propose({replica_.wall(), 0, std::move(op)}, [](const Result<Answer>& /*answer*/) {});
}

}  // namespace shoal::manager
