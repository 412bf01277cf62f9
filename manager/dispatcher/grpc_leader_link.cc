#include "manager/dispatcher/grpc_leader_link.h"

#include "proto/dispatch.grpc.pb.h"

namespace shoal::manager {
namespace {

class GrpcLeaderStream final
    : public LeaderStream,
      public grpc::ClientBidiReactor<dispatch::WorkerMessage, dispatch::ManagerMessage> {
 public:
  GrpcLeaderStream(LeaderCalls& calls, const HostPort& leader, const ForwardedNode& from)
      : LeaderStream(calls.poster()),
        stub_(dispatch::Dispatcher::NewStub(calls.channel_to(leader.str()))) {
    context_.AddMetadata(kOnBehalfOfMetadata, from.node.str());
    if (from.source) context_.AddMetadata(kSourceMetadata, from.source->str());
  }

 private:
  void start() override {
    stub_->async()->ForwardSession(&context_, this);
    AddHold();
    StartCall();
  }
  void start_read(dispatch::ManagerMessage& in) override { StartRead(&in); }
  void start_write(const dispatch::WorkerMessage& out) override { StartWrite(&out); }
  void release() override { RemoveHold(); }
  void cancel() override { context_.TryCancel(); }

  void OnReadDone(bool ok) override { on_read(ok); }
  void OnWriteDone(bool ok) override { on_written(ok); }
  void OnDone(const grpc::Status& status) override { on_done(status); }

  std::unique_ptr<dispatch::Dispatcher::Stub> stub_;
  grpc::ClientContext context_;
};

LeaderLink::Cancel start_forward_call(LeaderCalls& calls, const HostPort& leader,
                                      const dispatch::ForwardCallRequest& request,
                                      const LeaderLink::Done& done) {
  struct State {
    grpc::ClientContext context;
    dispatch::ForwardCallRequest request;
    dispatch::ForwardCallResponse response;
  };
  const auto state = std::make_shared<State>();
  state->request = request;
  const auto stub = dispatch::Dispatcher::NewStub(calls.channel_to(leader.str()));
  stub->async()->ForwardCall(
      &state->context, &state->request, &state->response,
      [state, done, post = calls.poster()](const grpc::Status& status) {
        post([state, done, status] { done(status, state->response.response()); });
      });
  return [state] { state->context.TryCancel(); };
}

}  // namespace

LeaderLink grpc_leader_link(const std::function<LeaderCalls&()>& calls) {
  LeaderLink link;
  link.make_stream = [calls](const HostPort& leader, const ForwardedNode& from) {
    return std::make_shared<GrpcLeaderStream>(calls(), leader, from);
  };
  link.call = [calls](const auto&... arguments) {
    return start_forward_call(calls(), arguments...);
  };
  return link;
}

}  // namespace shoal::manager
