#include "containers/logs/logger_command.h"

#include <string_view>

#include "containers/logs/log_pipes.h"
#include "containers/logs/log_settings.h"

namespace shoal::worker {
namespace {

// Escapes a part of a URL as Go's url.Parse expects it.
std::string escape_for_shim(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '/' || c == '-' || c == '_' || c == '.';
    if (plain) {
      out += c;
    } else {
      const auto byte = static_cast<uint8_t>(c);
      out += {'%', kDigits[byte >> 4U], kDigits[byte & 15U]};
    }
  }
  return out;
}

std::string logger_bounds(const containers::Container& record) {
  const LogBounds bounds = log_bounds_of(record);
  return std::to_string(bounds.bytes) + "x" + std::to_string(bounds.files);
}

std::string log_directory_of(const RuntimePlaces& places, const containers::Container& record) {
  return places.directory + "/" + record.id() + "/log";
}

}  // namespace

bool needs_logger_hook(const containers::ContainerSpec& spec) {
  return spec.open_stdin() && !spec.tty();
}

std::vector<std::string> logger_hook(const RuntimePlaces& places,
                                     const containers::Container& record) {
  if (!needs_logger_hook(record.spec())) return {};
  return {places.logger, log_directory_of(places, record), logger_bounds(record), kLoggerHookFlag};
}

// The URL has one parameter, because the shim passes several in any order.
std::string logger_url(const RuntimePlaces& places, const containers::Container& record) {
  return "binary://" + escape_for_shim(places.logger) + "?" +
         escape_for_shim(log_directory_of(places, record)) + "=" + logger_bounds(record);
}

}  // namespace shoal::worker
