// format() builds a message from a pattern in the syntax of std::format, which is checked at
// compile time:
//
//   return not_found(format("service {} has no task in slot {}", name, slot));
//
// Do not call std::format itself: it compiles the whole formatting engine into each object file.
#pragma once

#include <format>
#include <string>
#include <string_view>

namespace shoal {

// The one caller of std::vformat. `pattern` must have been checked against the arguments' types.
std::string format_arguments(std::string_view pattern, std::format_args arguments);

// An object, because argument-dependent lookup would make a function ambiguous with std::format.
struct Format {
  template <typename... Args>
  [[nodiscard]] static std::string operator()(std::format_string<Args...> pattern, Args&&... args) {
    return format_arguments(pattern.get(), std::make_format_args(args...));
  }
};
inline constexpr Format format;

}  // namespace shoal
