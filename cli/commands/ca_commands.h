// The parsed form of `shoal ca`.
#pragma once

#include <cstdint>

namespace shoal::cli {

struct CaCommand {
  bool rotate = false;
  bool detach = false;
  bool quiet = false;
  uint64_t cert_expiry_seconds = 0;  // 0: unchanged
};

}  // namespace shoal::cli
