#include "base/codec/call_frame.h"

#include <algorithm>

namespace shoal {
namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kDone = 0;  // in place of an error class, which counts from 1

std::string cut(const std::string& text) { return text.substr(0, kMaxCallText); }

}  // namespace

std::array<uint8_t, kCallFrameHeader> encode_call_frame_header(const CallFrameHeader& header) {
  ByteWriter out;
  out.u8(static_cast<uint8_t>(header.kind));
  out.u32(header.size);
  std::array<uint8_t, kCallFrameHeader> bytes{};
  std::copy(out.view().begin(), out.view().end(), bytes.begin());
  return bytes;
}

std::optional<CallFrameHeader> decode_call_frame_header(
    std::span<const uint8_t, kCallFrameHeader> bytes) {
  ByteReader in(bytes);
  const auto kind = static_cast<CallFrameKind>(in.u8());
  switch (kind) {
    case CallFrameKind::kMessage:
    case CallFrameKind::kEnd:
    case CallFrameKind::kStatus:
    case CallFrameKind::kReason:
    case CallFrameKind::kCall:
      return CallFrameHeader{kind, in.u32()};
  }
  return std::nullopt;
}

Bytes encode_call_head(const CallHead& head) {
  ByteWriter out;
  out.u8(kVersion);
  out.u32(head.timeout_ms);
  out.text(head.method);
  return out.take();
}

std::optional<CallHead> decode_call_head(ByteView payload) {
  ByteReader in(payload);
  if (in.u8() != kVersion) return std::nullopt;
  CallHead head;
  head.timeout_ms = in.u32();
  head.method = in.text(kMaxCallText);
  if (!in.done()) return std::nullopt;
  return head;
}

Bytes encode_call_status(const CallStatus& status) {
  ByteWriter out;
  out.u8(status.error ? static_cast<uint8_t>(status.error->code) + 1 : kDone);
  out.text(status.error ? cut(status.error->message) : "");
  out.text(cut(status.notice));
  return out.take();
}

std::optional<CallStatus> decode_call_status(ByteView payload) {
  ByteReader in(payload);
  const uint8_t code = in.u8();
  if (code > static_cast<uint8_t>(ErrorClass::kInternal) + 1) return std::nullopt;
  std::string message = in.text(kMaxCallText);
  CallStatus status;
  if (code != kDone) status.error = Error{static_cast<ErrorClass>(code - 1), std::move(message)};
  status.notice = in.text(kMaxCallText);
  if (!in.done()) return std::nullopt;
  return status;
}

}  // namespace shoal
