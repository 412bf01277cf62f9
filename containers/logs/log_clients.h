// AttachedClients copies a container's output into the pipes of all attached clients (log_pipes.h).
//
// No byte is lost: while a client's pipe is full, the container waits. After the container has
// exited, the pipe is enlarged instead, so that a stalled client cannot delay the cleanup and still
// receives everything later.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/runtime/unique_fd.h"

namespace shoal::worker {

class AttachedClients {
 public:
  // Waits until the pipe may have room. It returns false if the container has exited.
  using WaitForRoom = std::function<bool(int pipe)>;

  AttachedClients(std::string directory, WaitForRoom wait_for_room);

  // Opens the pipes of new clients, and closes those that were unlinked.
  void scan();
  // The process must ignore SIGPIPE.
  void send(bool is_stderr, std::string_view bytes);

 private:
  bool write_all(int pipe, std::string_view bytes) const;
  void remove_client(const std::string& pipe_name) const;

  const std::string directory_;
  const WaitForRoom wait_for_room_;
  std::map<std::string, UniqueFd> pipes_;  // by file name
};

}  // namespace shoal::worker
