// Shows a number of bytes to a user, as Docker does.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "base/types/format.h"

namespace shoal {

// Returns a text such as "4.26MB".
inline std::string rough_size(uint64_t bytes) {
  constexpr std::array kUnits = {"B", "kB", "MB", "GB", "TB"};
  auto size = static_cast<double>(bytes);
  size_t unit = 0;
  while (size >= 1000 && unit + 1 < kUnits.size()) {
    size /= 1000;
    ++unit;
  }
  return format("{:.3g}{}", size, kUnits[unit]);
}

}  // namespace shoal
