// LocalCall is one blocking call of the daemon, in call frames (base/codec/call_frame.h) on a
// connection of its own. `shoal` and `shoal-cni` use it.
#pragma once

#include <google/protobuf/message_lite.h>

#include <string>

#include "base/codec/call_frame.h"
#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::rpc {

// The ends of error messages, which name the caller's own settings.
struct Remedies {
  const char* socket = ", or specify its socket with --socket";
  const char* timeout = ", or allow more time with --timeout";
};

class LocalCall {
 public:
  // Connects; waits for room in the queue of a daemon that more connect to than it can take.
  // kPermissionDenied, kUnavailable: nothing was asked.
  static Result<LocalCall> open(const std::string& socket, const std::string& method,
                                uint32_t timeout_seconds, Remedies remedies = {});

  // Nothing is told when the daemon takes no more: receive() says why. What is sent may wait until
  // end().
  void send(const google::protobuf::MessageLite& message);
  void end();
  // The next message; false when there is none any more, as all went well. Else why it did not:
  // kDeadlineExceeded when the answer did not come, and it may or may not have happened.
  Result<bool> receive(google::protobuf::MessageLite& message);
  // From now on, receive() waits at most this long. The daemon's deadline for the call stays.
  void restart_timeout(uint32_t seconds);
  // A sentence of the daemon beside its answer, when all is received.
  const std::string& notice() const { return notice_; }

 private:
  LocalCall(UniqueFd connection, std::string socket, uint32_t timeout_seconds, Remedies remedies);

  void append(CallFrameKind kind, ByteView payload);
  void flush();
  Status read(uint8_t* to, size_t size);
  // Adds the reason that follows the status of a failed call.
  Error read_reason(Error error);
  Error late() const;
  Error lost(const std::string& why) const;

  UniqueFd connection_;
  std::string socket_;
  uint32_t timeout_seconds_;
  Remedies remedies_;
  Instant until_;
  Bytes unsent_;
  size_t oversized_ = 0;  // The size of a message that was too large to send.
  std::string notice_;
};

}  // namespace shoal::rpc
