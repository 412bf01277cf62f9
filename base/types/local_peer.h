// LocalPeer is the process at the other end of a Unix socket, as the kernel reports it.
#pragma once

#include <cstdint>

namespace shoal {

struct LocalPeer {
  uint32_t uid = UINT32_MAX;  // UINT32_MAX: unknown
  int32_t pid = 0;            // 0: unknown
  friend bool operator==(const LocalPeer&, const LocalPeer&) = default;
};

}  // namespace shoal
