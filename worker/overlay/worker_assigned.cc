// An attach whose endpoint the managers made together with a task: its lease is among the
// assignments, or will be in a moment. One that an earlier start of the container had is left
// first; see worker.h.
#include "base/runtime/log.h"
#include "worker/overlay/operations.h"

namespace shoal::worker {

void Worker::attach_assigned(const std::shared_ptr<AttachOp>& op) {
  const EndpointId id = op->request.endpoint_id;
  const auto assigned = catalogue_.endpoints().find(id);
  const auto before = locals_.find(id);
  const bool is_free = before == locals_.end() && !departed_.contains(id);
  if (assigned != catalogue_.endpoints().end() && is_free) {
    return attach_assigned_now(op, assigned->second);
  }
  op->awaits = true;
  if (op->patience) return;
  op->patience = ports_.make_timer();
  op->patience->wake_at(
      std::min(op->request.deadline, ports_.clock.now() + kManagerPatience),
      guarded([this, weak = std::weak_ptr(op)] {
        const auto waiting = weak.lock();
        if (!waiting || !waiting->awaits) return;
        waiting->awaits = false;
        const EndpointId& wanted = waiting->request.endpoint_id;
        attach_answer(waiting,
                      catalogue_.endpoints().contains(wanted)
                          ? conflict("endpoint " + wanted.str() +
                                     " is still that of another namespace of this host")
                          : not_found("the managers assign no endpoint " + wanted.str() +
                                      " to this node: the task that it was made for is over"));
      }));
  if (before == locals_.end() || before->second.leaving) return;
  // The data plane looks for namespaces that are gone now and then; this is asked now.
  ports_.kernel.check_namespace(before->second.record.space, "",
                                guarded([this, id](const Result<NamespaceRef>& there) {
                                  if (!there && there.error().code == ErrorClass::kNotFound) {
                                    on_endpoint_gone(id, there.error().message);
                                  }
                                }));
}

void Worker::attach_assigned_now(const std::shared_ptr<AttachOp>& op,
                                 const manager::Endpoint& assigned) {
  op->awaits = false;
  op->patience.reset();
  const auto network = catalogue_.networks().find(assigned.network_id);
  if (network == catalogue_.networks().end()) {
    return attach_answer(op, not_found("the network of endpoint " + assigned.id.str() +
                                       " is gone: its task cannot run"));
  }
  op->id = assigned.id;
  Lease lease{assigned, *network->second};
  // Its name and addresses are the managers', the rest is of whom it is attached to. By its aliases
  // the service is found, and that only while the task is healthy.
  lease.endpoint.spec = op->request.spec;
  lease.endpoint.spec.name = assigned.spec.name;
  Local local;
  local.record.endpoint = lease.endpoint;
  local.record.network_name = network->second->spec.name;
  local.record.space = op->request.space;
  local.record.ifname = op->request.ifname;
  locals_.emplace(op->id, std::move(local));
  attach_leased(op, std::move(lease));
}

void Worker::attach_awaiting() {
  const auto attaching = attaching_;
  for (const auto& op : attaching) {
    if (op->awaits) attach_assigned(op);
  }
}

void Worker::note_tasks() {
  for (auto& [id, local] : locals_) {
    const auto known = catalogue_.endpoints().find(id);
    if (known == catalogue_.endpoints().end()) continue;
    local.record.endpoint.task_id = known->second.task_id;
    local.record.endpoint.service_id = known->second.service_id;
  }
}

}  // namespace shoal::worker
