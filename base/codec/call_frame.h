// Call frames: calls of the daemon's services for programs that live for one call, and for which
// gRPC takes longer to start than the call. docs/protocol/local.md has the bytes.
//
//   kind 1 | size 4 | payload
//
// Pure.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "base/codec/bytes.h"
#include "base/types/error.h"

namespace shoal {

enum class CallFrameKind : uint8_t {
  kMessage = 1,  // a serialized message, either way
  kEnd = 2,      // the caller has no more messages; empty
  kStatus = 3,   // of the daemon, the last: CallStatus
  kReason = 4,   // follows a status with an error: base/codec/reason_codec.h
  kCall = 0x53,  // the first of a caller: CallHead. No connection of gRPC begins with this byte
};

inline constexpr size_t kCallFrameHeader = 5;
// Of a method's name, a notice, a sentence.
inline constexpr size_t kMaxCallText = 64U << 10;

struct CallFrameHeader {
  CallFrameKind kind{};
  uint32_t size = 0;  // of the payload
};

std::array<uint8_t, kCallFrameHeader> encode_call_frame_header(const CallFrameHeader& header);
// Nothing when there is no such kind.
std::optional<CallFrameHeader> decode_call_frame_header(
    std::span<const uint8_t, kCallFrameHeader> bytes);

struct CallHead {
  std::string method;  // "/shoal.control.Local/Attach"
  uint32_t timeout_ms = 0;

  friend bool operator==(const CallHead&, const CallHead&) = default;
};

struct CallStatus {
  std::optional<Error> error;  // none: it is done
  std::string notice;          // a sentence beside the answer; empty: none

  friend bool operator==(const CallStatus&, const CallStatus&) = default;
};

// Payloads. Nothing when malformed, or of another version.
Bytes encode_call_head(const CallHead& head);
std::optional<CallHead> decode_call_head(ByteView payload);
Bytes encode_call_status(const CallStatus& status);
std::optional<CallStatus> decode_call_status(ByteView payload);

}  // namespace shoal
