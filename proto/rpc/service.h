// rpc::Service serves methods of the table over gRPC and passes each call to one Handler.
//
// It replaces the service classes that protoc generates: the shape and the messages of a method
// come from its descriptor. The local socket and the managers' cluster port both use it.
#pragma once

#include <grpcpp/impl/service_type.h>
#include <grpcpp/server_context.h>

#include <functional>
#include <string>
#include <string_view>

#include "proto/rpc/call.h"

namespace shoal::rpc {

// The manager that forwarded a call. The fields are those of Call, and empty on the local socket.
struct Forwarder {
  NodeId node;
  std::string request_id;
  uint64_t retried_since = 0;
  std::optional<LocalPeer> peer{};  // only on the local socket
};

class Service : public grpc::Service {
 public:
  struct Options {
    std::string_view prefix;  // only methods whose path begins with it are served
    // Authorizes a call before its request is parsed. Without it, every caller is trusted.
    std::function<Result<Forwarder>(const grpc::CallbackServerContext&)> admit;
    size_t max_restore_bytes = 0;  // the largest backup that Local.Restore accepts
  };

  // `handler` must outlive the server that this service is registered with.
  Service(Handler& handler, Options options);

 private:
  struct Binding;

  grpc::internal::MethodHandler* handler_for(const Binding& binding);
  Result<Forwarder> admit(const grpc::CallbackServerContext& context) const;
  Status start_call(const Binding& binding, grpc::CallbackServerContext& context,
                    const grpc::ByteBuffer& request, grpc::ByteBuffer& response,
                    grpc::ServerUnaryReactor& reactor);

  Handler& handler_;
  const Options options_;
};

}  // namespace shoal::rpc
