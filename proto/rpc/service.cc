#include "proto/rpc/service.h"

#include <google/protobuf/descriptor.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/codegen/server_callback_handlers.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "base/rpc/peer_credentials.h"
#include "base/rpc/status.h"
#include "proto/rpc/call_stream.h"
#include "proto/rpc/invalid_text.h"

namespace shoal::rpc {
namespace {

using google::protobuf::Message;
using grpc::ByteBuffer;
using grpc::CallbackServerContext;
using Codec = grpc::SerializationTraits<Message>;
using RpcType = grpc::internal::RpcMethod::RpcType;

// A gRPC header holds printable ASCII only.
std::string header_text(std::string text) {
  for (char& c : text) {
    if (c < ' ' || c > '~') c = '?';
  }
  return text;
}

grpc::Status grpc_status(const Status& status) {
  return status ? grpc::Status::OK : to_grpc(status.error());
}

Status parse(const ByteBuffer& bytes, Message& message) {
  ByteBuffer consumed = bytes;
  if (Codec::Deserialize(&consumed, &message).ok()) return ok_status();
  const std::string invalid = "the request is not a valid " + message.GetTypeName();
  grpc::Slice whole;
  if (!bytes.DumpToSingleSlice(&whole).ok()) return invalid_argument(invalid);
  const std::string field =
      field_with_invalid_text(*message.GetDescriptor(), std::string(whole.begin(), whole.end()));
  if (field.empty()) return invalid_argument(invalid);
  return invalid_argument(invalid + ": the text in " + field + " is not valid UTF-8");
}

grpc::Status serialize(const Message& message, ByteBuffer& bytes) {
  bool owned = false;
  bytes.Clear();
  return Codec::Serialize(message, &bytes, &owned);
}

RpcType type_of(const google::protobuf::MethodDescriptor& method) {
  if (method.client_streaming()) {
    return method.server_streaming() ? RpcType::BIDI_STREAMING : RpcType::CLIENT_STREAMING;
  }
  return method.server_streaming() ? RpcType::SERVER_STREAMING : RpcType::NORMAL_RPC;
}

// A Stream to a gRPC client. It keeps itself alive until gRPC is done with it.
//
// Thread rule: any thread; the mutex guards all members but the request.
class GrpcStream final : public Stream, public grpc::ServerWriteReactor<ByteBuffer> {
 public:
  static std::shared_ptr<GrpcStream> open(MethodId id, const Message& prototype,
                                          CallbackServerContext& context) {
    auto stream = std::make_shared<GrpcStream>();
    stream->context_ = &context;
    stream->own_request_.reset(prototype.New());
    stream->method = id;
    stream->request = stream->own_request_.get();
    stream->keep_ = stream;
    return stream;
  }
  Status parse_request(const ByteBuffer& bytes) { return parse(bytes, *own_request_); }

  void write(const Message& piece, std::function<void()> written) override {
    const std::lock_guard lock(mutex_);
    if (finished_) return;
    const grpc::Status serialized = serialize(piece, outgoing_);
    if (!serialized.ok()) return finish_locked(serialized);
    written_ = std::move(written);
    StartWrite(&outgoing_);
  }

  void finish(const Status& status) override {
    const std::lock_guard lock(mutex_);
    finish_locked(grpc_status(status));
  }

  void set_notice(const std::string& notice) override {
    const std::lock_guard lock(mutex_);
    if (!finished_) context_->AddTrailingMetadata(kNoticeMetadata, header_text(notice));
  }

  void on_gone(std::function<void()> gone) override {
    {
      const std::lock_guard lock(mutex_);
      if (!is_gone_) {
        gone_ = std::move(gone);
        return;
      }
    }
    gone();
  }

  bool is_gone() override {
    const std::lock_guard lock(mutex_);
    return is_gone_;
  }

  void OnWriteDone(bool ok) override {
    std::function<void()> written;
    {
      const std::lock_guard lock(mutex_);
      written = std::exchange(written_, nullptr);
      if (ending_) return Finish(*ending_);
    }
    if (!ok) return OnCancel();
    written();
  }

  void OnCancel() override {
    std::function<void()> gone;
    {
      const std::lock_guard lock(mutex_);
      is_gone_ = true;
      gone = std::exchange(gone_, nullptr);
      finish_locked({grpc::StatusCode::CANCELLED, "the caller went away"});
    }
    if (gone) gone();
  }

  void OnDone() override {
    std::shared_ptr<GrpcStream> self;
    const std::lock_guard lock(mutex_);
    self = std::move(keep_);
  }

 private:
  // gRPC takes no Finish while a write is under way.
  void finish_locked(const grpc::Status& status) {
    if (std::exchange(finished_, true)) return;
    if (written_) {
      ending_ = status;
    } else {
      Finish(status);
    }
  }

  std::unique_ptr<Message> own_request_;
  std::mutex mutex_;
  CallbackServerContext* context_ = nullptr;  // valid until finished_ is set
  std::shared_ptr<GrpcStream> keep_;
  ByteBuffer outgoing_;  // while written_ is set
  std::function<void()> written_;
  std::function<void()> gone_;
  std::optional<grpc::Status> ending_;  // to finish with when the write under way is over
  bool finished_ = false;
  bool is_gone_ = false;
};

// Joins the chunks of Local.Restore into one request, which the handler gets as a unary call.
class RestoreUpload final : public grpc::ServerReadReactor<control::RestoreChunk> {
 public:
  RestoreUpload(Handler& handler, LocalPeer peer, size_t max_bytes,
                control::RestoreResponse* response)
      : handler_(handler), peer_(peer), max_bytes_(max_bytes), response_(response) {
    StartRead(&chunk_);
  }

  void OnReadDone(bool ok) override {
    if (!ok) return submit();
    if (chunk_.has_settings()) *whole_.mutable_settings() = chunk_.settings();
    if (!chunk_.unlock_key().empty()) whole_.set_unlock_key(chunk_.unlock_key());
    if (whole_.data().size() + chunk_.data().size() > max_bytes_) {
      return Finish(to_grpc(invalid_argument("this is larger than any backup of Shoal")));
    }
    whole_.mutable_data()->append(chunk_.data());
    StartRead(&chunk_);
  }
  void OnDone() override { delete this; }

 private:
  void submit() {
    auto call = std::make_shared<Call>();
    call->method = MethodId::kRestore;
    call->request = &whole_;
    call->peer = peer_;
    call->response = response_;
    call->done = [this](const Status& status) { Finish(grpc_status(status)); };
    handler_.handle(std::move(call));
  }

  Handler& handler_;
  const LocalPeer peer_;
  const size_t max_bytes_;
  control::RestoreResponse* const response_;
  control::RestoreChunk chunk_;
  control::RestoreChunk whole_;
};

}  // namespace

struct Service::Binding {
  MethodId id;
  RpcType type;
  const Message* request;  // prototypes
  const Message* response;
};

Service::Service(Handler& handler, Options options)
    : handler_(handler), options_(std::move(options)) {
  auto* const factory = google::protobuf::MessageFactory::generated_factory();
  int index = 0;
  for (const MethodInfo& method : kMethods) {
    if (!std::string_view(method.name).starts_with(options_.prefix)) continue;
    const google::protobuf::MethodDescriptor* const descriptor = descriptor_of(method.id);
    SHOAL_CHECK(descriptor != nullptr, "the protos declare each served method of the table");
    const Binding binding{method.id, type_of(*descriptor),
                          factory->GetPrototype(descriptor->input_type()),
                          factory->GetPrototype(descriptor->output_type())};
    AddMethod(new grpc::internal::RpcServiceMethod(method.name, binding.type, nullptr));
    MarkMethodCallback(index++, handler_for(binding));
  }
}

Result<Forwarder> Service::admit(const CallbackServerContext& context) const {
  return options_.admit ? options_.admit(context) : Forwarder{.peer = peer_of_call(context)};
}

// The handlers are the same as in generated code. gRPC owns them.
grpc::internal::MethodHandler* Service::handler_for(const Binding& binding) {
  if (binding.type == RpcType::NORMAL_RPC) {
    return new grpc::internal::CallbackUnaryHandler<ByteBuffer, ByteBuffer>(
        [this, binding](CallbackServerContext* context, const ByteBuffer* in, ByteBuffer* out) {
          grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
          const Status started = start_call(binding, *context, *in, *out, *reactor);
          if (!started) reactor->Finish(grpc_status(started));
          return reactor;
        });
  }
  if (binding.type == RpcType::SERVER_STREAMING) {
    return new grpc::internal::CallbackServerStreamingHandler<ByteBuffer, ByteBuffer>(
        [this, binding](CallbackServerContext* context, const ByteBuffer* in) {
          const auto stream = GrpcStream::open(binding.id, *binding.request, *context);
          const Result<Forwarder> forwarder = admit(*context);
          const Status accepted = forwarder ? stream->parse_request(*in) : forwarder.error();
          if (accepted) {
            stream->caller = forwarder->node;
            stream->peer = forwarder->peer;
            handler_.open(stream);
          } else {
            stream->finish(accepted);
          }
          return stream.get();
        });
  }
  if (binding.id == MethodId::kCalls) {
    return new grpc::internal::CallbackBidiHandler<control::CallBatch, control::AnswerBatch>(
        [this](CallbackServerContext* context) {
          const Result<Forwarder> forwarder = admit(*context);
          return forwarder ? CallStream::open(handler_, forwarder->node, forwarder->peer)
                           : CallStream::refuse(handler_, to_grpc(forwarder.error()));
        });
  }
  SHOAL_CHECK(binding.id == MethodId::kRestore && !options_.admit,
              "the only other client stream is Local.Restore, on the local socket");
  return new grpc::internal::CallbackClientStreamingHandler<control::RestoreChunk,
                                                            control::RestoreResponse>(
      [this](CallbackServerContext* context, control::RestoreResponse* response) {
        return new RestoreUpload(handler_, peer_of_call(*context), options_.max_restore_bytes,
                                 response);
      });
}

Status Service::start_call(const Binding& binding, CallbackServerContext& context,
                           const ByteBuffer& request, ByteBuffer& response,
                           grpc::ServerUnaryReactor& reactor) {
  Forwarder forwarder = SHOAL_TRY(admit(context));
  const std::shared_ptr<Message> in(binding.request->New());
  const std::shared_ptr<Message> out(binding.response->New());
  SHOAL_TRY(parse(request, *in));
  auto call = std::make_shared<Call>();
  call->method = binding.id;
  call->request = in.get();
  call->response = out.get();
  call->deadline = context.deadline();
  call->forwarded = !forwarder.node.empty();
  call->caller = forwarder.node;
  call->peer = forwarder.peer;
  call->request_id = std::move(forwarder.request_id);
  call->retried_since = forwarder.retried_since;
  call->done = [&context, &response, &reactor, &notice = call->notice, in,
                out](const Status& status) {
    if (!notice.empty()) context.AddTrailingMetadata(kNoticeMetadata, header_text(notice));
    reactor.Finish(status ? serialize(*out, response) : grpc_status(status));
  };
  handler_.handle(std::move(call));
  return ok_status();
}

}  // namespace shoal::rpc
