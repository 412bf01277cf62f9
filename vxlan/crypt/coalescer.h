// Coalescer: packets out of records become super-frames again, for a TAP device.
//
// Records are opened one after the other into place(). A packet that continues the one before it
// (same headers, next sequence number) joins it, so a super-frame that arrived whole is written
// whole; a gap only ends it, and what comes after begins another. Nothing is kept from one flush to
// the next: no timer, no bound to be attacked. All headers written out are made anew from the sizes
// that arrived, so that what a peer says in them cannot mislead the kernel.
//
// Of bare TCP acknowledgements that arrive together and in a row, the last stands for all.
#pragma once

#include <array>
#include <memory>

#include "base/types/ip.h"
#include "vxlan/crypt/segmenter.h"

namespace shoal::vxlan {

class Coalescer {
 public:
  static constexpr size_t kMaxPackets = 128;           // between two flushes
  static constexpr size_t kMaxPlaintext = 9216;        // of a record: jumbo frames
  static constexpr size_t kMaxSuperFrame = 65535;      // what the length field of IP can say
  static constexpr size_t kRoom = 4 * kMaxSuperFrame;  // payloads between two flushes

  // What the TAP device takes: virtio-net header and headers, then the payload.
  struct Packet {
    Vni vni;
    uint32_t source = 0;  // who sent it, as told to add()
    std::array<uint8_t, sizeof(VnetHeader) + kMaxHeaders> head;
    size_t head_size = 0;
    ByteView payload;

   private:
    friend class Coalescer;
    HeaderLayout layout;
    size_t segment = 0;  // payload of the first
    size_t count = 0;
    bool open = false;  // may be continued
  };

  // `udp`: the device takes super-frames of UDP too.
  explicit Coalescer(bool udp) : udp_(udp), room_(new uint8_t[kRoom]) {}
  void set_udp(bool udp) { udp_ = udp; }

  // False when flush() has to come before the next record.
  bool ready() const { return count_ < kMaxPackets && used_ + kMaxPlaintext <= kRoom; }
  // Where the next plaintext goes; kMaxPlaintext bytes.
  uint8_t* place() { return &room_[used_]; }
  // Takes the plaintext of `size` bytes that lies in place(). False when it is none that a
  // Segmenter makes.
  bool add(size_t size, uint32_t source);
  // All packets, in the order they came; valid until the next add().
  std::span<const Packet> flush();

 private:
  bool supersedes_last(const HeaderLayout& layout, ByteView headers, Vni vni,
                       uint32_t source) const;
  bool join(const HeaderLayout& layout, ByteView headers, ByteView payload, Vni vni,
            uint32_t source);
  void finish(Packet& packet) const;

  bool udp_;
  std::unique_ptr<uint8_t[]> room_;
  std::array<Packet, kMaxPackets> packets_;
  size_t count_ = 0;
  size_t used_ = 0;
};

}  // namespace shoal::vxlan
