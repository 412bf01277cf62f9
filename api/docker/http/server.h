// Server serves the Docker Engine API on a Unix socket, with one thread for each connection.
//
// When kMaxConnections are open, a new connection replaces the oldest one of the process that holds
// the most (base/rpc/connection_budget.h), so one client cannot lock out the others.
//
// Thread rule: one thread opens, starts and destroys the server.
#pragma once

#include <memory>
#include <string>

#include "api/docker/router.h"

namespace shoal::api::docker {

// Removes a socket that an earlier daemon left. Returns kAlreadyExists if a program listens on it.
Status remove_stale_socket(const std::string& path);

// Removes the request bodies that an earlier daemon left in `spool_dir`, and no other file.
void remove_spooled_bodies(const std::string& spool_dir);

class Server {
 public:
  // Compose holds two streams for each container, and `docker stats` holds one.
  static constexpr size_t kMaxConnections = 2048;

  // Creates the socket, and cleans up `spool_dir`. Connections wait until start().
  static Result<std::unique_ptr<Server>> open(const std::string& socket,
                                              const std::string& spool_dir, Router router,
                                              size_t max_connections = kMaxConnections);
  // Ends all requests, waits for their threads and removes the socket.
  ~Server();

  // `backend` must outlive the server.
  void start(rpc::Handler& backend);

 private:
  class Impl;
  explicit Server(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace shoal::api::docker
