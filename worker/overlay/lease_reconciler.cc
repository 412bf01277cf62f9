#include "worker/overlay/lease_reconciler.h"

#include <utility>

#include "base/runtime/log.h"

namespace shoal::worker {

LeaseReconciler::LeaseReconciler(WorkerContext& context, OverlayLeases& leases,
                                 std::function<void(const Attachment&)> advertise)
    : context_(context), leases_(leases), advertise_(std::move(advertise)) {}

std::vector<EndpointId> LeaseReconciler::held() const {
  std::vector<EndpointId> ids;
  for (const auto& [id, entry] : keeper().entries()) {
    const bool overlay = LeaseKeeper::scope_of(entry.lease.endpoint) == Scope::kOverlay;
    if (overlay && !entry.loss) ids.push_back(id);
  }
  return ids;
}

void LeaseReconciler::release_if_orphan(const manager::Endpoint& assigned) {
  if (!assigned.task_id.empty() || context_.locals().contains(assigned.id)) return;
  if (keeper().holds(assigned.id) || keeper().may_hold(assigned)) return;
  if (!leases_.queue_release(assigned)) return;
  log::warn("worker",
            "releasing the lease of an endpoint that this host does not have endpoint={} name={}",
            assigned.id.str(), assigned.spec.name);
  ++orphans_;
}

void LeaseReconciler::reconcile(const AssignmentChange& change) {
  for (const EndpointId& id : change.update.removed_endpoints) revoke(id);
  if (!change.update.complete) return;
  opened_ = change.opened;
  current_ = true;
  std::vector<EndpointId> unassigned;
  for (const auto& [id, local] : context_.locals()) {
    if (context_.catalogue().endpoints().contains(id)) {
      confirm(id);
    } else if (local.allocated_at < change.opened) {
      unassigned.push_back(id);
    }
  }
  for (const EndpointId& id : unassigned) revoke(id);
  review_held();
  // Their containers may be waiting for a session.
  for (const auto& [id, entry] : keeper().entries()) {
    if (entry.loss == LeaseReport::State::kRevoked) keeper().notify(id);
  }
}

void LeaseReconciler::review_held() {
  const auto& assigned = context_.catalogue().endpoints();
  for (const EndpointId& id : held()) {
    const LeaseKeeper::Entry& entry = keeper().entries().at(id);
    const bool is_ours = entry.lease.endpoint.node_id == context_.self && !leases_.is_releasing(id);
    if (is_ours && opened_ && assigned.contains(id)) {
      confirm(id);
    } else if (!is_ours || (opened_ && entry.allocated_at < *opened_)) {
      revoke(id);
    }
  }
}

void LeaseReconciler::confirm(const EndpointId& id) {
  if (current_ && keeper().confirm(id, context_.ports.generation())) {
    advertise_(context_.locals().at(id).record);
  }
}

void LeaseReconciler::revoke(const EndpointId& id) {
  const bool was_held = keeper().holds(id);
  if (was_held) {
    const StoredLease& lease = keeper().entries().at(id).lease;
    const bool forced =
        lease.endpoint.node_id == context_.self && lease.generation == context_.ports.generation();
    keeper().lose(id, forced ? LeaseReport::State::kDisconnected : LeaseReport::State::kRevoked);
  }
  const auto found = context_.locals().find(id);
  if (found == context_.locals().end() || found->second.leaving) return;
  // An attach that is waiting for its lease learns of the refusal by itself.
  if (!found->second.attached() && !(was_held && found->second.plumbed)) return;
  log::warn("worker",
            "removing an endpoint that is no longer assigned to this node endpoint={} name={}",
            id.str(), found->second.record.endpoint.spec.name);
  leases_.note_revoked(id);
  context_.ports.sandboxes.remove(id, nullptr);
}

void LeaseReconciler::on_session_lost() {
  if (std::exchange(current_, false)) keeper().confirm_until_now();
}

void LeaseReconciler::set_trust(LeaseTrust trust) {
  const bool was_removed = leases_.trust() == LeaseTrust::kRemoved;
  leases_.set_trust(trust);
  if (was_removed == (trust == LeaseTrust::kRemoved)) return;
  for (const EndpointId& id : held()) keeper().notify(id);
}

std::vector<manager::Endpoint> LeaseReconciler::give_up_held() {
  on_session_lost();
  std::vector<manager::Endpoint> parked;
  for (const EndpointId& id : held()) {
    if (!context_.locals().contains(id)) parked.push_back(keeper().entries().at(id).lease.endpoint);
    keeper().lose(id, LeaseReport::State::kRevoked);
  }
  return parked;
}

}  // namespace shoal::worker
