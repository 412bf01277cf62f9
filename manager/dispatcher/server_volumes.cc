// Serves SyncVolumes; see server.h.
#include "manager/control/slot_volumes.h"
#include "manager/dispatcher/server.h"
#include "model/spec/task_spec.h"

namespace shoal::manager {

void DispatcherServer::handle(const Unary& call, const dispatch::SyncVolumesRequest& request,
                              dispatch::SyncVolumesResponse* response) {
  if (const Status allowed = admit_unary(call); !allowed) return finish(call, allowed);
  // The node deletes data on this answer, so a deposed or new leader must not give a stale one.
  replica_.read([this, call, &request, response](const Status& current) {
    if (current) return sync_volumes(call, request, response);
    --unary_calls_;
    finish(call, current);
  });
}

void DispatcherServer::sync_volumes(const Unary& call, const dispatch::SyncVolumesRequest& request,
                                    dispatch::SyncVolumesResponse* response) {
  const auto end = [this, call](const Status& status) {
    --unary_calls_;
    finish(call, status);
  };
  const Store& store = replica_.store();
  const Node* node = store.node(call.caller.node);
  if (node == nullptr) return end(not_found("no such node: " + call.caller.node.str()));
  if (!request.removed().empty()) {
    RecordSlots op = control::forget_volumes(store, node->id,
                                             {request.removed().begin(), request.removed().end()});
    if (!op.slots.empty()) {
      return replica_.propose({replica_.wall(), 0, std::move(op)},
                              [this, call, &request, response, end](const Result<Answer>& answer) {
                                if (!answer) return end(answer.error());
                                sync_volumes(call, request, response);
                              });
    }
  }
  const auto needed = control::needed_volumes(store, *node, summarize_container);
  response->mutable_needed()->insert(needed.begin(), needed.end());
  end(ok_status());
}

}  // namespace shoal::manager
