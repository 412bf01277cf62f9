// ManagerChannel is a worker's connection to the cluster port of one manager.
//
// Thread rule: the strand calls it. Streams and calls in progress outlive the channel.
#pragma once

#include <google/protobuf/message.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/runtime/strand.h"
#include "base/types/ip.h"

namespace shoal::manager {
struct IdentityFiles;
}

namespace shoal::worker {

class Stream;

class ManagerChannel {
 public:
  // It is called once, on any thread. `leader` is the address that a follower named.
  using Done = std::function<void(const grpc::Status& status, std::optional<HostPort> leader)>;
  using Cancel = std::function<void()>;

  virtual ~ManagerChannel() = default;
  // See Session::OpenStream for `unreachable`.
  virtual std::shared_ptr<Stream> make_stream(Strand& strand,
                                              const std::optional<HostPort>& unreachable) = 0;
  // Calls a unary method of dispatch.Dispatcher. The messages must stay valid until `done`.
  virtual Cancel call(std::string_view method, const google::protobuf::Message& request,
                      google::protobuf::Message& response, std::optional<Duration> timeout,
                      Done done) = 0;
};

using ConnectToManager = std::function<std::shared_ptr<ManagerChannel>(const HostPort&)>;

// Each channel uses gRPC, and the certificate that the files hold when the channel is created.
ConnectToManager grpc_channels(const manager::IdentityFiles& identity);

}  // namespace shoal::worker
