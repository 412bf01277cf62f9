#include "base/rpc/peer_credentials.h"

#include <grpcpp/server_posix.h>
#include <sys/socket.h>

#include <cstring>

#include "base/types/number.h"

namespace shoal {
namespace {

constexpr char kPeerMetadata[] = "shoal-peer-bin";

class IdentifyingAcceptor final : public grpc::experimental::ExternalConnectionAcceptor {
 public:
  explicit IdentifyingAcceptor(grpc::Server& server) : server_(server) {}
  void HandleNewConnection(NewConnectionParameters* connection) override {
    grpc::AddInsecureChannelFromFd(&server_, connection->fd);
  }

 private:
  grpc::Server& server_;
};

}  // namespace

LocalPeer peer_of_socket(int socket) {
  ucred credentials{};
  socklen_t size = sizeof credentials;
  if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) return {};
  return {credentials.uid, credentials.pid};
}

std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> identifying_acceptor(
    grpc::Server& server) {
  return std::make_unique<IdentifyingAcceptor>(server);
}

void call_on_behalf_of(const LocalPeer& peer, grpc::ClientContext& context) {
  context.AddMetadata(kPeerMetadata, {reinterpret_cast<const char*>(&peer), sizeof peer});
}

// gRPC names such a connection "fd:N", and keeps the descriptor open while a call exists. A client
// could send the metadata itself, so it counts only for calls from inside this process.
LocalPeer peer_of_call(const grpc::CallbackServerContext& context) {
  constexpr std::string_view kPrefix = "fd:";
  if (const std::string name = context.peer(); name.starts_with(kPrefix)) {
    return peer_of_socket(leading_number<int>(name.substr(kPrefix.size())).value_or(-1));
  }
  LocalPeer peer;
  const auto found = context.client_metadata().find(kPeerMetadata);
  if (found != context.client_metadata().end() && found->second.size() == sizeof peer) {
    std::memcpy(&peer, found->second.data(), sizeof peer);
  }
  return peer;
}

}  // namespace shoal
