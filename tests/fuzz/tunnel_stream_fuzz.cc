// A stranger writes anything on a TCP connection to a relay.
//
//   input = the size of each read u8 | the bytes of the connection
//
// What the reader accepts is written back as a beginning of the same bytes.
#include <algorithm>

#include "base/types/check.h"
#include "vxlan/crypt/stream.h"

extern "C" int tunnel_stream_fuzz(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const bool preface = data[0] % 2 == 0;
  shoal::vxlan::StreamReader reader(preface);
  shoal::vxlan::StreamQueue queue(preface);
  shoal::ByteView unread(data + 1, size - 1);
  shoal::ByteView unmatched = unread;
  while (!unread.empty() && !reader.failed()) {
    const std::span<uint8_t> room = reader.room();
    SHOAL_CHECK(!room.empty(), "a connection never stalls");
    const size_t count = std::min({room.size(), unread.size(), size_t{data[0]} + 1});
    std::ranges::copy(unread.first(count), room.begin());
    unread = unread.subspan(count);
    reader.filled(count);
    while (const auto run = reader.next()) {
      SHOAL_CHECK(queue.push(*run, false, {}), "a relay can forward what it has read");
      for (shoal::ByteView bytes = queue.front(); !bytes.empty(); bytes = queue.front()) {
        SHOAL_CHECK(bytes.size() <= unmatched.size() &&
                        std::ranges::equal(bytes, unmatched.first(bytes.size())),
                    "one form per frame");
        unmatched = unmatched.subspan(bytes.size());
        queue.consume(bytes.size());
      }
    }
  }
  return 0;
}
