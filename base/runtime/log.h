// Log: one line per event on stderr, "TIME LEVEL COMPONENT message key=value ...". Thread-safe.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>

#include "base/types/format.h"

namespace shoal::log {

enum class Level { kDebug, kInfo, kWarn, kError };

// Sets the lowest level written. The default is kInfo.
void set_level(Level level);
bool enabled(Level level);
void write(Level level, std::string_view component, std::string_view message);
// `pattern` must have been checked against the arguments' types.
void write_formatted(Level level, std::string_view component, std::string_view pattern,
                     std::format_args arguments);

// For a pattern that arrives at run time. It has one "{}" for each value, and at most eight.
inline void write_values(Level level, std::string_view component, std::string_view pattern,
                         std::span<const std::string> values) {
  std::array<std::string_view, 8> v;
  for (size_t i = 0; i < values.size(); ++i) v.at(i) = values[i];
  write_formatted(level, component, pattern,
                  std::make_format_args(v[0], v[1], v[2], v[3], v[4], v[5], v[6], v[7]));
}

template <typename... Args>
void debug(std::string_view component, std::format_string<Args...> pattern, Args&&... args) {
  if (enabled(Level::kDebug)) {
    write_formatted(Level::kDebug, component, pattern.get(), std::make_format_args(args...));
  }
}
template <typename... Args>
void info(std::string_view component, std::format_string<Args...> pattern, Args&&... args) {
  if (enabled(Level::kInfo)) {
    write_formatted(Level::kInfo, component, pattern.get(), std::make_format_args(args...));
  }
}
template <typename... Args>
void warn(std::string_view component, std::format_string<Args...> pattern, Args&&... args) {
  write_formatted(Level::kWarn, component, pattern.get(), std::make_format_args(args...));
}
template <typename... Args>
void error(std::string_view component, std::format_string<Args...> pattern, Args&&... args) {
  write_formatted(Level::kError, component, pattern.get(), std::make_format_args(args...));
}

// Writes a line of the component "audit", whatever the level is. Bug reports do not get it.
void write_audit(std::string_view pattern, std::format_args arguments);
template <typename... Args>
void audit(std::format_string<Args...> pattern, Args&&... args) {
  write_audit(pattern.get(), std::make_format_args(args...));
}

}  // namespace shoal::log
