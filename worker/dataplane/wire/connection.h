// Connection: frames over a Unix stream socket, without ever blocking.
//
// Thread rule: any thread may call send(). One thread polls the socket and calls the rest.
#pragma once

#include <poll.h>
#include <sys/un.h>

#include <deque>
#include <mutex>
#include <vector>

#include "worker/dataplane/wire/frame.h"

namespace shoal::worker::dataplane {

// The address of the socket in the open run directory, whose own path may be too long for one.
sockaddr_un socket_address_in(int run_dir);

class Connection {
 public:
  // `wake` is an eventfd that the polling thread watches too. It outlives this object.
  Connection(UniqueFd socket, int wake) : socket_(std::move(socket)), wake_(wake) {}

  // Queues what the socket does not take. A failure ends the connection, which exchange() reports.
  void send(Frame frame);
  pollfd to_poll();
  // Writes queued frames, and appends those that have arrived to `frames`. An error means that the
  // connection has ended after these frames.
  Status exchange(std::vector<Frame>& frames);

 private:
  struct Outgoing {
    Bytes bytes;
    std::vector<UniqueFd> fds;
    size_t sent = 0;
  };

  void write_queue();
  // Returns false if nothing was there.
  Result<bool> read_some();

  const UniqueFd socket_;
  const int wake_;
  FrameReader reader_;
  std::mutex mutex_;  // guards what follows
  std::deque<Outgoing> queue_;
  size_t queued_bytes_ = 0;
};

}  // namespace shoal::worker::dataplane
