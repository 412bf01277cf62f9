// Tells which process made a call on the local socket. gRPC has no credentials for that.
//
// Thread rule: any thread.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>

#include "base/types/local_peer.h"

namespace shoal {

LocalPeer peer_of_socket(int socket);

// Returns an acceptor that gives connections to `server` in the way that peer_of_call() needs.
std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> identifying_acceptor(
    grpc::Server& server);
// Marks a call that this process passes to its own server for `peer`.
void call_on_behalf_of(const LocalPeer& peer, grpc::ClientContext& context);
LocalPeer peer_of_call(const grpc::CallbackServerContext& context);

}  // namespace shoal
