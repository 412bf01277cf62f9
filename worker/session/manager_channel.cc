#include "worker/session/manager_channel.h"

#include <grpc/grpc_security_constants.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/auth_context.h>

#include <chrono>
#include <string>
#include <utility>

#include "model/security/credentials.h"
#include "proto/dispatch.grpc.pb.h"
#include "worker/session/stream.h"

namespace shoal::worker {
namespace {

// Returns the address that a follower named in its trailing metadata.
std::optional<HostPort> leader_of(const grpc::ClientContext& context) {
  const auto& metadata = context.GetServerTrailingMetadata();
  const auto named = metadata.find("shoal-leader");
  if (named == metadata.end()) return std::nullopt;
  const Result<HostPort> leader =
      HostPort::parse(std::string_view(named->second.data(), named->second.size()));
  if (!leader) return std::nullopt;
  return *leader;
}

NodeId certified_node(const grpc::ClientContext& context) {
  NodeId node;
  if (const auto peer = context.auth_context()) {
    for (const grpc::string_ref& name : peer->FindPropertyValues(GRPC_X509_CN_PROPERTY_NAME)) {
      if (const auto id = NodeId::parse({name.data(), name.size()})) node = *id;
    }
  }
  return node;
}

class GrpcWorkerStream final
    : public Stream,
      public grpc::ClientBidiReactor<dispatch::WorkerMessage, dispatch::ManagerMessage> {
 public:
  GrpcWorkerStream(const std::shared_ptr<grpc::Channel>& channel, Strand& strand,
                   const std::optional<HostPort>& unreachable)
      : Stream(strand), stub_(dispatch::Dispatcher::NewStub(channel)) {
    if (unreachable) context_.AddMetadata(manager::kUnreachableMetadata, unreachable->str());
  }

 private:
  void start(dispatch::ManagerMessage& in, const dispatch::WorkerMessage& out) override {
    stub_->async()->Session(&context_, this);
    AddHold();
    StartRead(&in);
    StartWrite(&out);
    StartCall();
  }
  void start_read(dispatch::ManagerMessage& in) override { StartRead(&in); }
  void start_write(const dispatch::WorkerMessage& out) override { StartWrite(&out); }
  void stop_writing() override { RemoveHold(); }
  void cancel() override { context_.TryCancel(); }
  NodeId certified_peer() const override { return certified_node(context_); }

  void OnReadDone(bool ok) override { on_read(ok); }
  void OnWriteDone(bool ok) override { on_written(ok); }
  void OnDone(const grpc::Status& status) override {
    on_done(status, leader_of(context_), certified_node(context_));
  }

  std::unique_ptr<dispatch::Dispatcher::Stub> stub_;
  grpc::ClientContext context_;
};

class GrpcManagerChannel final : public ManagerChannel {
 public:
  explicit GrpcManagerChannel(std::shared_ptr<grpc::Channel> channel)
      : channel_(std::move(channel)) {}

  std::shared_ptr<Stream> make_stream(Strand& strand,
                                      const std::optional<HostPort>& unreachable) override {
    return std::make_shared<GrpcWorkerStream>(channel_, strand, unreachable);
  }

  Cancel call(std::string_view method, const google::protobuf::Message& request,
              google::protobuf::Message& response, std::optional<Duration> timeout,
              Done done) override {
    using google::protobuf::Message;
    struct Call {
      std::string path;  // gRPC does not copy it.
      grpc::ClientContext context;
    };
    const auto call = std::make_shared<Call>();
    call->path = std::string("/") + dispatch::Dispatcher::service_full_name() + "/";
    call->path += method;
    if (timeout) call->context.set_deadline(std::chrono::system_clock::now() + *timeout);
    grpc::TemplatedGenericStub<Message, Message>(channel_).UnaryCall(
        &call->context, call->path, {}, &request, &response,
        [call, done = std::move(done)](const grpc::Status& status) {
          done(status, leader_of(call->context));
        });
    return [call] { call->context.TryCancel(); };
  }

 private:
  std::shared_ptr<grpc::Channel> channel_;
};

}  // namespace

ConnectToManager grpc_channels(const manager::IdentityFiles& identity) {
  return [identity](const HostPort& address) {
    return std::make_shared<GrpcManagerChannel>(manager::manager_channel(identity, address.str()));
  };
}

}  // namespace shoal::worker
