// The routes of the calls that change or report the node's membership in a cluster.
#include "api/backend/lifecycle.h"
#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "base/runtime/strand.h"
#include "worker/assembly/worker.h"

namespace shoal::api {
namespace {

// Below the message bound of the local socket.
constexpr size_t kBackupChunkBytes = 1U << 20;

// Sends `backup` from `offset` on. The first chunk also carries the fields other than the data.
void send_backup(const StreamPtr& stream, const std::shared_ptr<control::BackupChunk>& backup,
                 size_t offset) {
  control::BackupChunk chunk;
  chunk.set_data(backup->data().substr(offset, kBackupChunkBytes));
  if (offset == 0) {
    chunk.set_notice(backup->notice());
    chunk.set_locked(backup->locked());
  }
  stream->write(chunk, [stream, backup, next = offset + chunk.data().size()] {
    if (next == backup->data().size()) return stream->finish(ok_status());
    send_backup(stream, backup, next);
  });
}

control::StatusResponse with_stacks(const Parts& parts, control::StatusResponse status) {
  if (parts.worker == nullptr) return status;
  std::set<std::string> stacks;
  for (const auto& [id, view] : parts.worker->catalogue().services()) {
    if (!view->stack.empty() && stacks.insert(view->stack).second) status.add_stacks(view->stack);
  }
  return status;
}

}  // namespace

void add_lifecycle_routes(Routes& routes, Lifecycle& node, const ExternalContext& context) {
  routes.add(rpc::kInit,
             [&node](const auto& request, const auto& reply) { node.init(request, reply); });
  routes.add(rpc::kJoin,
             [&node](const auto& request, const auto& reply) { node.join(request, reply); });
  routes.add(rpc::kLeave, [&node](const auto& request, const auto& reply) {
    node.leave(request.force(), reply);
  });
  routes.add(rpc::kUnlock, [&node](const auto& request, const auto& reply) {
    node.unlock(request.unlock_key(), reply);
  });
  routes.add(rpc::kStatus, [&node, context](const auto& request, const auto& reply) {
    if (!request.with_stacks()) return node.status(reply);
    node.status([context, reply](const Result<control::StatusResponse>& status) {
      if (!status) return reply(status.error());
      context.strand.post(
          [context, reply, known = *status] { reply(with_stacks(context.parts, known)); });
    });
  });
  routes.add(rpc::kRestore,
             [&node](const auto& request, const auto& reply) { node.restore(request, reply); });
  routes.add_stream(rpc::kBackup, [&node](const auto&, const StreamPtr& stream) {
    node.backup([stream](Result<control::BackupChunk> backup) {
      if (!backup) return stream->finish(backup.error());
      send_backup(stream, std::make_shared<control::BackupChunk>(std::move(*backup)), 0);
    });
  });
}

}  // namespace shoal::api
