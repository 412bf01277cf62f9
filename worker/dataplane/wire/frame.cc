#include "worker/dataplane/wire/frame.h"

namespace shoal::worker::dataplane {

Bytes encode_frame(const Frame& frame) {
  ByteWriter out;
  out.u32(static_cast<uint32_t>(frame.payload.bytes.size()));
  out.u8(static_cast<uint8_t>(frame.kind));
  out.u8(static_cast<uint8_t>(frame.part));
  out.u16(static_cast<uint16_t>(frame.payload.fds.size()));
  out.u32(frame.id);
  out.raw(frame.payload.bytes);
  return out.take();
}

void FrameReader::add(ByteView bytes, std::vector<UniqueFd> fds) {
  if (taken_ > 0) {
    // A copy frees the memory of a large frame.
    bytes_ = Bytes(bytes_.begin() + static_cast<ptrdiff_t>(taken_), bytes_.end());
    taken_ = 0;
  }
  bytes_.insert(bytes_.end(), bytes.begin(), bytes.end());
  for (UniqueFd& fd : fds) fds_.push_back(std::move(fd));
}

Result<std::optional<Frame>> FrameReader::next() {
  const auto malformed = [] { return data_loss("malformed frame on the data plane's socket"); };
  // One read can end a frame and begin the next, and each brings its descriptors.
  if (fds_.size() > 2 * kMaxDescriptors) return malformed();
  ByteReader in(ByteView(bytes_).subspan(taken_));
  if (in.remaining() < kFrameHeaderBytes) return std::optional<Frame>();
  const size_t size = in.u32();
  const uint8_t kind = in.u8();
  const uint8_t part = in.u8();
  const size_t fds = in.u16();
  const uint32_t id = in.u32();
  if (size > kMaxPayloadBytes || kind > static_cast<uint8_t>(FrameKind::kExpired) ||
      part >= kParts || fds > kMaxDescriptors || fds > fds_.size()) {
    return malformed();
  }
  if (in.remaining() < size) return std::optional<Frame>();
  const ByteView body = in.raw(size);
  Frame frame{static_cast<FrameKind>(kind), static_cast<PartId>(part), id};
  frame.payload.bytes.assign(body.begin(), body.end());
  for (size_t i = 0; i < fds; ++i) {
    frame.payload.fds.push_back(std::move(fds_.front()));
    fds_.pop_front();
  }
  taken_ += kFrameHeaderBytes + size;
  return std::optional<Frame>(std::move(frame));
}

}  // namespace shoal::worker::dataplane
