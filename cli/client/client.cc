#include "cli/client/client.h"

#include <algorithm>
#include <chrono>

#include "cli/client/containers/node_answer.h"

namespace shoal::cli {
namespace {

constexpr size_t kChunkBytes = 1U << 20;  // below the message bound of the local socket

}  // namespace

WallTime wall_now() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::duration_cast<Duration>(since_1970).count()};
}

void Client::keep_notice(const Call& ended) {
  if (!ended.notice().empty()) notice_ = ended.notice();
}

Status Client::finish(Call& call, google::protobuf::MessageLite& response) {
  Result<bool> more = true;
  while (more && *more) more = call.receive(response);
  keep_notice(call);
  return more ? ok_status() : Status(more.error());
}

Status Client::call_on_node(const char* method, const google::protobuf::MessageLite& request,
                            const std::string& container, uint32_t seconds,
                            google::protobuf::MessageLite& response) const {
  NodeAnswer answer = SHOAL_TRY(NodeAnswer::call(*this, method, request, container, seconds));
  return answer.finish(response);
}

Result<Client::Backup> Client::backup() {
  Call call = SHOAL_TRY(Call::open(socket_, kBackup.name, timeout_seconds_));
  call.send(control::BackupRequest());
  call.end();
  Backup out;
  control::BackupChunk chunk;
  while (SHOAL_TRY(call.receive(chunk))) {
    if (!chunk.notice().empty()) notice_ = chunk.notice();
    out.locked = out.locked || chunk.locked();
    out.file += chunk.data();
  }
  return out;
}

Result<control::RestoreResponse> Client::restore(const control::InitRequest& settings,
                                                 const std::string& file,
                                                 const std::string& unlock_key) {
  Call call = SHOAL_TRY(Call::open(socket_, kRestore.name, timeout_seconds_));
  control::RestoreChunk chunk;
  *chunk.mutable_settings() = settings;
  chunk.set_unlock_key(unlock_key);
  size_t sent = 0;
  do {
    const size_t size = std::min(kChunkBytes, file.size() - sent);
    chunk.set_data(file.data() + sent, size);
    sent += size;
    call.send(chunk);
    chunk.Clear();
  } while (sent < file.size());
  call.end();
  control::RestoreResponse response;
  SHOAL_TRY(finish(call, response));
  return response;
}

}  // namespace shoal::cli
