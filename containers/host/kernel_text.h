// Reads the numbers that the kernel and its tools print. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/types/number.h"

namespace shoal::worker::kernel_text {

// Returns the number at the beginning of the text, or 0 if there is none, as in "max".
inline uint64_t number(std::string_view text) { return leading_number<uint64_t>(text).value_or(0); }

}  // namespace shoal::worker::kernel_text
