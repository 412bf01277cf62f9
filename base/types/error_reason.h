// The reasons by which callers tell errors of one class apart. No code branches on a message.
//
// The numbers travel between nodes: never change or reuse one.
#pragma once

#include <cstdint>

#include "base/types/error.h"

namespace shoal {

enum class ErrorReason : uint16_t {
  kNone = 0,
};

}  // namespace shoal
