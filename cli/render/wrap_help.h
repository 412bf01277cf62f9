// Fits the text of --help into a terminal. Pure.
#pragma once

#include <string>
#include <string_view>

namespace shoal::cli {

// A description continues in its own column, and an example stays a command that can be pasted.
// A `width` of 0 leaves the text as it is.
std::string wrap_help(std::string_view text, size_t width);

}  // namespace shoal::cli
