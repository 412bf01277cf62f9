// Log: one line per event on stderr, "TIME LEVEL COMPONENT message key=value ...". Thread-safe.
#pragma once

#include <fmt/format.h>

#include <string_view>

namespace shoal::log {

enum class Level { kDebug, kInfo, kWarn, kError };

// Sets the lowest level written. The default is kInfo.
void set_level(Level level);
bool enabled(Level level);
void write(Level level, std::string_view component, std::string_view message);
// fmt is header-only. This function keeps its formatting code out of every caller's object file.
void write_formatted(Level level, std::string_view component, fmt::string_view format,
                     fmt::format_args arguments);

template <typename... Args>
void debug(std::string_view component, fmt::format_string<Args...> format, Args&&... args) {
  if (enabled(Level::kDebug)) {
    write_formatted(Level::kDebug, component, format, fmt::make_format_args(args...));
  }
}
template <typename... Args>
void info(std::string_view component, fmt::format_string<Args...> format, Args&&... args) {
  if (enabled(Level::kInfo)) {
    write_formatted(Level::kInfo, component, format, fmt::make_format_args(args...));
  }
}
template <typename... Args>
void warn(std::string_view component, fmt::format_string<Args...> format, Args&&... args) {
  write_formatted(Level::kWarn, component, format, fmt::make_format_args(args...));
}
template <typename... Args>
void error(std::string_view component, fmt::format_string<Args...> format, Args&&... args) {
  write_formatted(Level::kError, component, format, fmt::make_format_args(args...));
}

// Writes a line of the component "audit", whatever the level is. Bug reports do not get it.
void write_audit(fmt::string_view format, fmt::format_args arguments);
template <typename... Args>
void audit(fmt::format_string<Args...> format, Args&&... args) {
  write_audit(format, fmt::make_format_args(args...));
}

}  // namespace shoal::log
