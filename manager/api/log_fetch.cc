#include "manager/api/log_fetch.h"

#include <utility>

#include "base/rpc/status.h"
#include "proto/rpc/table.h"

namespace shoal::manager {

std::shared_ptr<LogFetch> LogFetch::open(Strand& strand,
                                         const std::shared_ptr<grpc::Channel>& channel,
                                         const shoal::control::ServiceLogsRequest& request,
                                         Events events) {
  std::shared_ptr<LogFetch> fetch(new LogFetch(strand, request, std::move(events)));
  fetch->keep_ = fetch;
  fetch->channel_ = channel;
  using grpc::internal::RpcMethod;
  grpc::internal::ClientCallbackReaderFactory<shoal::control::ServiceLogsResponse>::Create(
      channel.get(), RpcMethod(rpc::kServiceLogs.name, RpcMethod::SERVER_STREAMING),
      &fetch->context_, &fetch->request_, fetch.get());
  fetch->AddHold();
  fetch->StartRead(&fetch->incoming_);
  fetch->StartCall();
  return fetch;
}

void LogFetch::next() {
  if (reading_ || !holds_) return;
  reading_ = true;
  incoming_.Clear();
  StartRead(&incoming_);
}

void LogFetch::cancel() {
  events_ = {};
  context_.TryCancel();
  next();  // which ends it
}

void LogFetch::OnReadDone(bool ok) {
  strand_.post([self = keep_, ok] { self->read_done(ok); });
}

void LogFetch::read_done(bool ok) {
  reading_ = false;
  if (!ok) {
    holds_ = false;
    return RemoveHold();
  }
  if (!events_.take) return next();
  events_.take(std::exchange(incoming_, {}));
}

void LogFetch::OnDone(const grpc::Status& status) {
  strand_.post([self = std::move(keep_), status] {
    if (self->events_.end) self->events_.end(status.ok() ? ok_status() : Status(from_grpc(status)));
  });
}

}  // namespace shoal::manager
