// What a peer seals into records, what a workload has its kernel write to the TAP device, and what
// anybody sends to the tunnel's port. Whatever comes out are packets that a kernel takes.
#include <algorithm>
#include <cstring>

#include "base/types/check.h"
#include "tests/fakes/plain_aead.h"
#include "tests/fakes/tap_packets.h"
#include "vxlan/crypt/coalescer.h"
#include "vxlan/crypt/record.h"

namespace shoal::vxlan {
namespace {

constexpr size_t kMaxSize = 1400;

// Returns how many bytes of payload were written.
size_t check_written(Coalescer& coalescer) {
  size_t total = 0;
  for (const Coalescer::Packet& packet : coalescer.flush()) {
    total += packet.payload.size();
    VnetHeader vnet;
    std::memcpy(&vnet, packet.head.data(), sizeof vnet);
    if (vnet.flags == 0) {
      SHOAL_CHECK(vnet.gso_type == 0, "super-frames are of TCP and UDP");
      continue;
    }
    Bytes frame(&packet.head[sizeof vnet], &packet.head[packet.head_size]);
    frame.insert(frame.end(), packet.payload.begin(), packet.payload.end());
    std::string problem;
    testing::deliver(vnet, frame, problem);
    SHOAL_CHECK(problem.empty(), problem.c_str());
  }
  return total;
}

void check_peer(ByteView input) {
  static Coalescer coalescer(true);
  size_t given = 0;
  while (input.size() > 2) {
    const size_t size = std::min({testing::read16(input, 0), input.size() - 2, kMaxSize});
    if (!coalescer.ready()) check_written(coalescer);
    std::copy_n(input.begin() + 2, size, coalescer.place());
    if (coalescer.add(size, input[0] & 1U)) given += size;
    input = input.subspan(2 + size);
  }
  SHOAL_CHECK(check_written(coalescer) <= given, "nothing is invented");
}

void check_workload(ByteView input) {
  VnetHeader vnet;
  if (input.size() < sizeof vnet) return;
  std::memcpy(&vnet, input.data(), sizeof vnet);
  Bytes frame(input.begin() + sizeof vnet, input.end());
  Segmenter segmenter;
  if (segmenter.begin(vnet, frame, Vni{5}, kMaxSize) != FrameVerdict::kTaken) return;
  static Coalescer coalescer(true);
  size_t payload = 0;
  size_t written = 0;
  for (Segmenter::Plaintext part; segmenter.next(part);) {
    SHOAL_CHECK(part.size() <= kMaxSize, "a record fits the path");
    if (!coalescer.ready()) written += check_written(coalescer);
    std::copy(part.tail.begin(), part.tail.end(),
              std::copy(part.payload.begin(), part.payload.end(), coalescer.place()));
    SHOAL_CHECK(coalescer.add(part.size(), 1), "a peer takes what we make");
    payload += part.payload.size();
  }
  SHOAL_CHECK(written + check_written(coalescer) == payload, "all of it arrives");
}

void check_stranger(ByteView input) {
  static testing::PlainAead aead;
  const auto header = parse_record(input);
  if (!header) return;
  ReplayWindow window;
  Bytes out(input.size() - kSealing);
  SHOAL_CHECK(open_record(aead, window, *header, input, out.data()) != RecordVerdict::kReplayed,
              "nothing came before");
}

}  // namespace
}  // namespace shoal::vxlan

extern "C" int tunnel_records_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal;
  if (size == 0) return 0;
  const ByteView input(data + 1, size - 1);
  if (data[0] == 0) vxlan::check_peer(input);
  if (data[0] == 1) vxlan::check_workload(input);
  if (data[0] == 2) vxlan::check_stranger(input);
  return 0;
}
