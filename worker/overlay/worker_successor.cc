// An attach whose name is taken. A workload that starts again wants the name of the one that ended,
// and often comes before that end is noticed and its lease given back: after a loss of power
// always. So it waits for what this host has of that name and is over; see worker.h.
#include <algorithm>

#include "worker/overlay/operations.h"

namespace shoal::worker {

void Worker::attach_taken(const std::shared_ptr<AttachOp>& op, Error error) {
  if (!op->patience) {
    op->patience = ports_.make_timer();
    op->patient_until = std::min(op->request.deadline, ports_.clock.now() + kManagerPatience);
    op->patience->wake_at(op->patient_until, guarded([this, weak = std::weak_ptr(op)] {
                            const auto waiting = weak.lock();
                            if (waiting && waiting->taken) attach_wait(waiting);
                          }));
  }
  // The data plane looks for namespaces that are gone now and then; this is asked now.
  std::vector<EndpointId> holders;
  for (const auto& [id, local] : locals_) {
    const manager::Endpoint& endpoint = local.record.endpoint;
    const bool settled = local.record.phase == Attachment::Phase::kAttached && !local.leaving;
    if (settled && endpoint.spec.name == op->request.spec.name) holders.push_back(id);
  }
  auto unseen = std::make_shared<size_t>(holders.size() + 1);
  const auto seen = [this, op, unseen, error = std::move(error)] {
    if (--*unseen != 0) return;
    op->taken = error;
    attach_wait(op);
  };
  for (const EndpointId& id : holders) {
    ports_.kernel.check_namespace(locals_.at(id).record.space, "",
                                  guarded([this, id, seen](const Result<NamespaceRef>& there) {
                                    if (!there && there.error().code == ErrorClass::kNotFound) {
                                      on_endpoint_gone(id, there.error().message);
                                    }
                                    seen();
                                  }));
  }
  seen();
}

// Goes on with one that has been refused: it is tried again, waits, or has to do without.
void Worker::attach_wait(const std::shared_ptr<AttachOp>& op) {
  if (ports_.clock.now() >= op->patient_until) {
    attach_refuse(op, *std::exchange(op->taken, std::nullopt));
  } else if (op->freed) {
    attach_lease(op);
  } else if (!is_free_soon(*op)) {
    attach_refuse(op, *std::exchange(op->taken, std::nullopt));
  }
}

// After something has left: those who waited for it ask again.
void Worker::attach_waiting() {
  const auto attaching = attaching_;
  for (const auto& op : attaching) {
    if (op->taken && !is_free_soon(*op)) attach_lease(op);
  }
}

// Whether the lease that is to be given back may be of the name that `op` wants.
bool Worker::is_owed(const EndpointId& id, const AttachOp& op) const {
  const auto known = owed_.find(id);
  return known == owed_.end() || known->second.spec.name == op.request.spec.name;
}

bool Worker::is_free_soon(const AttachOp& op) const {
  // The managers may hold what this host lost with its power.
  if (!assigned_) return true;
  const bool leaves = std::any_of(locals_.begin(), locals_.end(), [&](const auto& item) {
    const auto& [id, local] = item;
    return id != op.id && (local.leaving || local.over) &&
           local.record.endpoint.spec.name == op.request.spec.name;
  });
  return leaves || std::any_of(releases_.begin(), releases_.end(),
                               [&](const EndpointId& id) { return is_owed(id, op); });
}

}  // namespace shoal::worker
