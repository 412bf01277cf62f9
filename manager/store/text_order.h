// Sorts many texts that are scattered in memory, without a cache miss for each comparison.
//
// Texts are compared eight bytes at a time, and those bytes are copied next to the text's number.
// Only texts that are equal so far are read again, for their next eight bytes.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>
#include <vector>

namespace shoal::manager {

// Returns the numbers from 0 to count - 1 in the order of their texts. Equal texts stay in the
// order of their numbers. Zero bytes at the end of a text are ignored.
std::vector<size_t> text_order(size_t count,
                               const std::function<std::string_view(size_t)>& text_of);

}  // namespace shoal::manager
