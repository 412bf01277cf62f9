// Serves SyncVolumes, and carries the reports of copies; see server.h.
#include "base/runtime/log.h"
#include "manager/control/slot_volumes.h"
#include "manager/dispatcher/server.h"
#include "model/spec/task_spec.h"
#include "model/wire/copy_wire.h"

namespace shoal::manager {

void DispatcherServer::ask_for_copies(const NodeId& node, uint64_t question) {
  const std::optional<StreamId> stream = core_.stream_of(node);
  if (!stream || !streams_.contains(*stream)) return;
  dispatch::ManagerMessage message;
  message.set_copy_question(question);
  streams_.at(*stream)->write_when_idle(message);
}

void DispatcherServer::receive_copies(StreamId id, const dispatch::CopyReport& report) {
  const NodeId* node = core_.node_of(id);
  if (node == nullptr || !copy_sink_) return;
  if (report.unchanged()) return copy_sink_(*node, report.question(), std::nullopt);
  Result<std::vector<DataCopy>> listed = wire::from_wire(report.list());
  if (listed) return copy_sink_(*node, report.question(), *std::move(listed));
  log::warn("manager", "ignored an invalid report of copies node={} error={}",
            replica_.store().node_name(*node), listed.error().message);
}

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
  if (const std::string& volume = request.global_volume(); !volume.empty()) {
    const Service* user = control::service_mounting(store, volume, summarize_container);
    if (user != nullptr) (*response->mutable_needed())[volume] = user->spec.name;
    return end(ok_status());
  }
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
