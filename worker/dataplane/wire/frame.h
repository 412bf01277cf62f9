// The frames on the socket between shoald and shoal-dataplane (docs/protocol/dataplane.md).
//
// FrameReader does no I/O. It trusts nothing, because shoald runs as root and reads what a process
// that parses network packets has written.
#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"
#include "worker/dataplane/wire/payload.h"

namespace shoal::worker::dataplane {

// These files are in the run directory. The process holds a POSIX lock on the second.
inline constexpr char kSocketName[] = "dataplane.sock";
inline constexpr char kPidName[] = "dataplane.pid";
// The process inherits its first connection as this descriptor.
inline constexpr int kFirstConnection = 3;
// The interval between pings, and between the process's own checks.
inline constexpr std::chrono::seconds kTick{1};
// A part that does not answer for this many ticks is stuck. Counting ticks instead of time keeps a
// suspended observer from blaming the other side.
inline constexpr int kStuckTicks = 10;

enum class FrameKind : uint8_t {
  kHello,    // The first frame in each direction.
  kPing,     // The process answers with kPong when every part has seen it.
  kPong,     // Its body is a bool: whether all parts are idle.
  kRequest,  // The process answers with kReply or kError, and the same ID.
  kReply,
  kError,
  kEvent,
  kExpired,  // The hold time of this part has passed.
};

struct Frame {
  FrameKind kind = FrameKind::kHello;
  PartId part{};
  uint32_t id = 0;
  Payload payload{};
};

// Its layout is the same in all versions.
struct Hello {
  uint32_t version = kProtocolVersion;
  bool net_admin = false;  // The process has CAP_NET_ADMIN.
  bool busy = false;       // The process serves another daemon, and closes this connection.
};

struct Ping {
  Duration hold{};
  uint32_t clients = 0;  // A bit for each part that has a client, whose hold time starts again.
  uint8_t log_level = 0;
};

// The body of kError.
struct Refusal {
  Error error;
};

inline constexpr size_t kFrameHeaderBytes = 12;

// Returns the header and the body. The descriptors travel with the first byte.
Bytes encode_frame(const Frame& frame);

class FrameReader {
 public:
  void add(ByteView bytes, std::vector<UniqueFd> fds = {});
  // Returns the next whole frame, if there is one. After an error, close the connection.
  Result<std::optional<Frame>> next();

 private:
  Bytes bytes_;
  size_t taken_ = 0;  // of `bytes_`
  std::deque<UniqueFd> fds_;
};

}  // namespace shoal::worker::dataplane
