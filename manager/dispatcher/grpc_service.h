// DispatchService offers a DispatcherServer as the gRPC service dispatch.Dispatcher. It only
// identifies the caller and moves bytes.
//
// Thread rule: gRPC's threads call it.
#pragma once

#include "manager/dispatcher/server.h"
#include "proto/dispatch.grpc.pb.h"

namespace shoal::manager {

using ForwardingMethods = dispatch::Dispatcher::WithRawCallbackMethod_ForwardSession<
    dispatch::Dispatcher::WithCallbackMethod_ForwardCall<
        dispatch::Dispatcher::WithCallbackMethod_ProbeLeader<dispatch::Dispatcher::Service>>>;
using LeavingMethods = dispatch::Dispatcher::WithCallbackMethod_ReportLeave<ForwardingMethods>;
// Sessions carry raw bytes, so that a message for many nodes is encoded once.
using DispatchMethods = dispatch::Dispatcher::WithRawCallbackMethod_Session<
    dispatch::Dispatcher::WithCallbackMethod_AttachEndpoint<
        dispatch::Dispatcher::WithCallbackMethod_DetachEndpoint<
            dispatch::Dispatcher::WithCallbackMethod_RenameEndpoint<
                dispatch::Dispatcher::WithCallbackMethod_SendLogs<
                    dispatch::Dispatcher::WithCallbackMethod_SyncVolumes<LeavingMethods>>>>>>;

class DispatchService final : public DispatchMethods {
 public:
  DispatchService(DispatcherServer& server, Clock& clock) : server_(server), clock_(clock) {}

  grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* Session(
      grpc::CallbackServerContext* context) override;
  grpc::ServerUnaryReactor* AttachEndpoint(grpc::CallbackServerContext* context,
                                           const dispatch::AttachEndpointRequest* request,
                                           dispatch::AttachEndpointResponse* response) override;
  grpc::ServerUnaryReactor* DetachEndpoint(grpc::CallbackServerContext* context,
                                           const dispatch::DetachEndpointRequest* request,
                                           dispatch::DetachEndpointResponse* response) override;
  grpc::ServerUnaryReactor* RenameEndpoint(grpc::CallbackServerContext* context,
                                           const dispatch::RenameEndpointRequest* request,
                                           dispatch::RenameEndpointResponse* response) override;
  grpc::ServerUnaryReactor* SendLogs(grpc::CallbackServerContext* context,
                                     const dispatch::SendLogsRequest* request,
                                     dispatch::SendLogsResponse* response) override;
  grpc::ServerUnaryReactor* SyncVolumes(grpc::CallbackServerContext* context,
                                        const dispatch::SyncVolumesRequest* request,
                                        dispatch::SyncVolumesResponse* response) override;
  grpc::ServerUnaryReactor* ReportLeave(grpc::CallbackServerContext* context,
                                        const dispatch::ReportLeaveRequest* request,
                                        dispatch::ReportLeaveResponse* response) override;
  grpc::ServerUnaryReactor* ProbeLeader(grpc::CallbackServerContext* context,
                                        const dispatch::ProbeLeaderRequest* request,
                                        dispatch::ProbeLeaderResponse* response) override;
  grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* ForwardSession(
      grpc::CallbackServerContext* context) override;
  grpc::ServerUnaryReactor* ForwardCall(grpc::CallbackServerContext* context,
                                        const dispatch::ForwardCallRequest* request,
                                        dispatch::ForwardCallResponse* response) override;

 private:
  grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>* accept(
      grpc::CallbackServerContext* context, const SessionRequest& request);
  template <typename Request, typename Response>
  grpc::ServerUnaryReactor* serve(grpc::CallbackServerContext* context, const Request* request,
                                  Response* response);

  DispatcherServer& server_;
  Clock& clock_;
};

}  // namespace shoal::manager
