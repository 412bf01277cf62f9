// LocalServer is the front door on the daemon's unix socket. It translates gRPC and call frames
// (docs/protocol/local.md) into calls of the backend.
//
// Thread rule: one thread opens and destroys it.
#pragma once

#include <memory>
#include <string>

#include "api/backend/backend.h"

namespace grpc {
class Server;
class Service;
}  // namespace grpc

namespace shoal {
class Listener;
class PlainCalls;
}  // namespace shoal

namespace shoal::api {

class LocalServer {
 public:
  // Replaces the file at `socket`, so the caller must hold the daemon's lock. `backend` must
  // outlive the server.
  static Result<std::unique_ptr<LocalServer>> open(const std::string& socket, Backend& backend);
  // Cancels the calls that do not end within a short grace period, and waits for them.
  ~LocalServer();

 private:
  LocalServer();

  std::unique_ptr<grpc::Service> service_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<PlainCalls> plain_;  // set when the server runs
};

}  // namespace shoal::api
