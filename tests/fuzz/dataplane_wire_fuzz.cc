// Any bytes on the socket between shoald and shoal-dataplane. The frames do not depend on how the
// bytes are cut into reads, and a message that decodes means the same when it is encoded again.
#include <algorithm>

#include "base/types/check.h"
#include "worker/dataplane/wire/codec.h"
#include "worker/dataplane/wire/frame.h"
#include "worker/dataplane/wire/tunnel_messages.h"

namespace shoal::worker::dataplane {
namespace {

template <typename T>
void check_message(ByteView bytes) {
  const Result<T> message = decode<T>(bytes);
  if (!message) return;
  const Bytes encoded = encode(*message);
  SHOAL_CHECK(encode(decode<T>(encoded).value()) == encoded, "a message survives a round trip");
}

template <typename... T>
void check_messages(ByteView bytes) {
  (check_message<T>(bytes), ...);
}

// Returns the frames before the first error, encoded again.
Bytes read_frames(ByteView input, size_t read_size) {
  FrameReader reader;
  Bytes frames;
  for (size_t at = 0; at < input.size(); at += read_size) {
    reader.add(input.subspan(at, std::min(read_size, input.size() - at)));
    for (;;) {
      const Result<std::optional<Frame>> frame = reader.next();
      if (!frame) return frames;
      if (!*frame) break;
      check_messages<Hello, Ping, Refusal, TunnelRequest, TunnelDescription, vxlan::TunnelStatus,
                     EspStatus, TunnelEvent>((*frame)->payload.bytes);
      const Bytes encoded = encode_frame(**frame);
      frames.insert(frames.end(), encoded.begin(), encoded.end());
    }
  }
  return frames;
}

}  // namespace
}  // namespace shoal::worker::dataplane

extern "C" int dataplane_wire_fuzz(const uint8_t* data, size_t size) {
  using shoal::worker::dataplane::read_frames;
  const shoal::Bytes frames = read_frames({data, size}, size);
  SHOAL_CHECK(frames.size() <= size && std::equal(frames.begin(), frames.end(), data),
              "the frames are the beginning of the input");
  SHOAL_CHECK(read_frames({data, size}, 5) == frames, "short reads give the same frames");
  return 0;
}
