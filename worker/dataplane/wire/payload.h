// What shoald and a part of shoal-dataplane send to each other: bytes (codec.h) and descriptors.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "base/codec/bytes.h"
#include "base/runtime/unique_fd.h"

namespace shoal::worker::dataplane {

// Raise this whenever a message of any part changes after a release.
inline constexpr uint32_t kProtocolVersion = 2;

// To add a part, name it here and construct it in process/main.cc.
enum class PartId : uint8_t { kTunnel, kResolver, kPresence, kFloatingIp };
inline constexpr size_t kParts = 4;

inline const char* to_string(PartId part) {
  constexpr std::array<const char*, kParts> kNames = {"tunnel", "resolver", "presence",
                                                      "floating_ip"};
  return kNames.at(static_cast<size_t>(part));
}

// The kernel passes at most 253 descriptors in one message.
inline constexpr size_t kMaxDescriptors = 250;
// The largest message is a whole table of names, or the MACs of one overlay.
inline constexpr size_t kMaxPayloadBytes = 64 << 20;

struct Payload {
  Bytes bytes{};
  std::vector<UniqueFd> fds{};  // The sender's copies are closed once they are sent.
};

}  // namespace shoal::worker::dataplane
