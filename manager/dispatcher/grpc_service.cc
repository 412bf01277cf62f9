#include "manager/dispatcher/grpc_service.h"

#include <memory>
#include <string>
#include <utility>

#include "manager/api/call_context.h"
#include "manager/dispatcher/grpc_leader_link.h"
#include "manager/dispatcher/peer_address.h"
#include "model/security/credentials.h"

namespace shoal::manager {
namespace {

// It keeps itself alive until gRPC is done with it. The server holds it too, so either may let go
// first.
class GrpcSessionStream final : public SessionStream,
                                public grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer> {
 public:
  GrpcSessionStream(grpc::CallbackServerContext* context, Clock& clock, Events events)
      : SessionStream(clock, std::move(events)), context_(context) {}
  void keep_until_done(std::shared_ptr<SessionStream> self) { self_ = std::move(self); }

 private:
  void start_read(grpc::ByteBuffer& message) override { StartRead(&message); }
  void start_write(const grpc::ByteBuffer& message) override { StartWrite(&message); }
  void name_leader(const std::string& address) override {
    context_->AddTrailingMetadata(kLeaderMetadata, address);
  }
  void cancel() override { context_->TryCancel(); }
  void send_status(const grpc::Status& status) override { Finish(status); }

  void OnReadDone(bool ok) override { on_read(ok); }
  void OnWriteDone(bool ok) override { on_written(ok); }
  void OnCancel() override { on_cancel(); }
  void OnDone() override {
    const std::shared_ptr<SessionStream> self = std::move(self_);
    on_done();
  }

  grpc::CallbackServerContext* const context_;  // It is invalid after OnDone().
  std::shared_ptr<SessionStream> self_;
};

}  // namespace

grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* DispatchService::Session(
    grpc::CallbackServerContext* context) {
  SessionRequest request{caller_of(*context), peer_address(context->peer())};
  const Result<HostPort> leader = HostPort::parse(metadata_of(*context, kUnreachableMetadata));
  if (leader) request.unreachable = *leader;
  return accept(context, request);
}

grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* DispatchService::ForwardSession(
    grpc::CallbackServerContext* context) {
  ForwardedNode from;
  if (const auto node = NodeId::parse(metadata_of(*context, kOnBehalfOfMetadata)))
    from.node = *node;
  if (const auto source = Ip::parse(metadata_of(*context, kSourceMetadata))) from.source = *source;
  return accept(context, {.caller = caller_of(*context), .forwarded = from});
}

grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* DispatchService::accept(
    grpc::CallbackServerContext* context, const SessionRequest& request) {
  std::shared_ptr<GrpcSessionStream> stream;
  server_.accept(request, [&](SessionStream::Events events) {
    stream = std::make_shared<GrpcSessionStream>(context, clock_, std::move(events));
    stream->keep_until_done(stream);
    return stream;
  });
  return stream.get();
}

template <typename Request, typename Response>
grpc::ServerUnaryReactor* DispatchService::serve(grpc::CallbackServerContext* context,
                                                 const Request* request, Response* response) {
  grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
  const auto reply = [context, reactor](const grpc::Status& status, const std::string& leader) {
    if (!leader.empty()) context->AddTrailingMetadata(kLeaderMetadata, leader);
    reactor->Finish(status);
  };
  server_.serve({caller_of(*context), reply}, *request, *response);
  return reactor;
}

grpc::ServerUnaryReactor* DispatchService::AttachEndpoint(
    grpc::CallbackServerContext* context, const dispatch::AttachEndpointRequest* request,
    dispatch::AttachEndpointResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::DetachEndpoint(
    grpc::CallbackServerContext* context, const dispatch::DetachEndpointRequest* request,
    dispatch::DetachEndpointResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::RenameEndpoint(
    grpc::CallbackServerContext* context, const dispatch::RenameEndpointRequest* request,
    dispatch::RenameEndpointResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::SendLogs(grpc::CallbackServerContext* context,
                                                    const dispatch::SendLogsRequest* request,
                                                    dispatch::SendLogsResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::SyncVolumes(grpc::CallbackServerContext* context,
                                                       const dispatch::SyncVolumesRequest* request,
                                                       dispatch::SyncVolumesResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::ReportLeave(grpc::CallbackServerContext* context,
                                                       const dispatch::ReportLeaveRequest* request,
                                                       dispatch::ReportLeaveResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::ProbeLeader(grpc::CallbackServerContext* context,
                                                       const dispatch::ProbeLeaderRequest* request,
                                                       dispatch::ProbeLeaderResponse* response) {
  return serve(context, request, response);
}

grpc::ServerUnaryReactor* DispatchService::ForwardCall(grpc::CallbackServerContext* context,
                                                       const dispatch::ForwardCallRequest* request,
                                                       dispatch::ForwardCallResponse* response) {
  return serve(context, request, response);
}

}  // namespace shoal::manager
