// ConnectionBudget decides how many connections a listener may hold. It counts connections and
// free descriptors; the number of a descriptor never matters.
//
// Anyone can reach a TCP port, so a new connection is refused there when the budget is spent. The
// local socket is the operator's way to repair the daemon, so it never refuses. It keeps spare
// descriptors for the case that the process has none left, and it makes room by shutting down the
// oldest connection of the process that holds the most.
//
// Thread rule: any thread; the mutex guards all members.
#pragma once

#include <dirent.h>
#include <sys/types.h>

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/time.h"

namespace shoal {

class ConnectionBudget {
 public:
  // Enough for thousands of nodes. A low limit of open files lowers it.
  static constexpr size_t kMaxConnections = 8192;
  // Connections do not take the process's last descriptors.
  static constexpr size_t kHeadroom = 64;
  // So many local connections are never shut down.
  static constexpr size_t kAlwaysKept = 8;
  static constexpr size_t kSpares = 32;
  // One is for the connection, and the others are for the files and sockets that its call opens.
  static constexpr size_t kSparesPerConnection = 4;
  static constexpr Duration kRefillDelay = std::chrono::seconds(1);

  explicit ConnectionBudget(int listening_socket, size_t max_connections = kMaxConnections,
                            size_t spares = kSpares);

  bool is_local() const { return local_; }
  // Records an accepted connection. Returns false if the caller must close it instead.
  bool admit(int connection, Instant now);
  // Call this when accept() finds no descriptor. Returns true if it freed some.
  bool release_spares(Instant now);
  // Takes released spares back. Returns true if none is missing; otherwise call it again later.
  bool refill_spares(Instant now);
  // Shuts down every admitted connection that is still open, even if gRPC now owns it.
  void disconnect_all();

 private:
  // Owners close connections without notice, so an entry is valid only while the inode matches.
  struct Connection {
    ino_t inode = 0;
    pid_t peer = 0;
    uint64_t sequence = 0;
  };

  bool is_spent(Instant now);
  void forget_closed(Instant now);
  size_t open_descriptors(Instant now);
  void evict();
  void disconnect(int fd, ino_t inode);

  const bool local_;
  const size_t max_connections_;
  const size_t max_spares_;
  std::mutex mutex_;
  std::map<int, Connection> connections_;  // by descriptor
  uint64_t next_sequence_ = 0;
  Instant next_sweep_{};
  std::unique_ptr<DIR, int (*)(DIR*)> descriptors_;  // /proc/self/fd
  size_t open_descriptors_ = 0;  // at the last count, plus the connections admitted since
  Instant next_count_{};
  // disconnect() must work without a free descriptor. It borrows the number of `scratch_`, and
  // then fills it with a copy of `placeholder_` again.
  UniqueFd placeholder_;
  UniqueFd scratch_;
  std::vector<UniqueFd> spares_;
  Instant next_refill_{};
};

}  // namespace shoal
