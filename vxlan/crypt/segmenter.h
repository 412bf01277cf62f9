// Segmenter: a frame read from a TAP device becomes the plaintexts of records.
//
// Every record carries one whole packet, as it would be on the wire after segmentation. So a lost
// record costs its own segment and no other, and nothing waits for anything to be reassembled.
//
//     plaintext:  payload | headers (Ethernet, IP, TCP or UDP) | VNI, 24 bits | shape, 8 bits
//
// The headers stand behind the payload, so that a receiver which decrypts one record after the
// other finds the payload of a whole super-frame in one piece, each overwriting the headers before
// it. `shape` is half the size of the headers; their checksum is open (kNeedsChecksum). It is 0 for
// a packet of any other kind, which is carried as it is.
#pragma once

#include <array>

#include "base/types/ip.h"
#include "vxlan/crypt/headers.h"

namespace shoal::vxlan {

inline constexpr size_t kTrailer = 4;  // VNI and shape
inline constexpr size_t kMaxTail = kMaxHeaders + kTrailer;

enum class FrameVerdict : uint8_t {
  kTaken,
  kMalformed,  // not what a kernel writes: headers that do not fit the virtio-net header
  kTooLarge,   // a packet is larger than a record of this path
};

class Segmenter {
 public:
  struct Plaintext {
    ByteView payload;
    ByteView tail;  // valid until the next call; right behind the payload where there is room

    size_t size() const { return payload.size() + tail.size(); }
  };

  // Takes a frame, which is ours, and not whole, until all is taken out. An open checksum that the
  // receiver could not complete is completed in it, and said so in `header`: so it may be taken
  // again, for another receiver. `max_size` bounds each plaintext.
  FrameVerdict begin(VnetHeader& header, std::span<uint8_t> frame, Vni vni, size_t max_size);
  // The next record's. False when there is none.
  bool next(Plaintext& plaintext);

 private:
  FrameVerdict begin_super_frame(const VnetHeader& header, std::span<uint8_t> frame,
                                 size_t max_size);
  void set_trailer(size_t headers, Vni vni);

  HeaderLayout layout_;
  std::array<uint8_t, kMaxHeaders> headers_;
  std::array<uint8_t, kMaxTail> tail_;
  size_t tail_size_ = 0;
  std::span<uint8_t> payload_;
  // What the last tail took the place of, at the beginning of the next segment.
  std::array<uint8_t, kMaxTail> covered_;
  size_t covered_size_ = 0;
  size_t segment_ = 0;  // payload of each record but the last; 0: one record, headers as they are
  size_t offset_ = 0;
  size_t index_ = 0;
  bool more_ = false;
};

}  // namespace shoal::vxlan
