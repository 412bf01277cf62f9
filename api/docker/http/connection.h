// Connection is a client's socket, with blocking reads and writes that have time limits.
//
// Every wait ends with kUnavailable when the client has closed the connection or the daemon stops,
// and with kDeadlineExceeded when its time is up. A client that has only shut down its sending side
// is still there.
//
// Thread rule: one thread.
#pragma once

#include <poll.h>

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::api::docker {

Instant monotonic_now();

class Connection {
 public:
  // `stopping` becomes readable when the daemon stops.
  Connection(UniqueFd socket, int stopping) : socket_(std::move(socket)), stopping_(stopping) {}

  int socket() const { return socket_.get(); }
  bool is_stopping() const;
  bool is_closed() const;

  // The bytes that were received and not yet consumed.
  std::string_view input() const { return std::string_view(input_).substr(consumed_); }
  void consume(size_t bytes) { consumed_ += bytes; }
  // Frees the memory of consumed input.
  void shrink();
  // Appends to input(), and returns false at the end of the input. It returns true without new
  // input if the descriptor `interrupt` becomes readable.
  Result<bool> receive(Instant deadline, int interrupt = -1);

  // Sends `bytes` and removes from them what was sent. It gives up if the client reads nothing for
  // the time `stall`.
  Status send(std::string_view& bytes, Duration stall);
  // Waits briefly until the client has read everything that was sent.
  void wait_until_read();
  // Ends the output and discards input until the client closes too. Closing with unread input would
  // give the client an error instead of the end of the response.
  void linger();

  // Waits for `events` on the socket or for one of two other descriptors.
  Status wait(short events, Instant deadline, pollfd first = {-1, 0, 0},
              pollfd second = {-1, 0, 0});
  // Returns an eventfd through which other threads can end a wait.
  Result<std::shared_ptr<const UniqueFd>> waker();

 private:
  UniqueFd socket_;
  const int stopping_;
  std::string input_;
  size_t consumed_ = 0;
  std::shared_ptr<const UniqueFd> waker_;
};

}  // namespace shoal::api::docker
