// The names of containers and endpoints may be longer than a DNS label.
//
// Where only a label fits, an abbreviation stands in for such a name: as the target of a link, and
// as the name of a lease while a manager still limits names to 63 characters. Managers compare
// abbreviations in apply, so abbreviate_name() must never change its results.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace shoal {

// Gossip records of 0.1.0 carry no longer name.
inline constexpr size_t kMaxLongName = 255;
inline constexpr size_t kMaxShortName = 63;

inline bool is_endpoint_name(std::string_view name) {
  const auto is_alphanumeric = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  return !name.empty() && name.size() <= kMaxLongName && is_alphanumeric(name.front()) &&
         std::ranges::all_of(
             name, [&](char c) { return is_alphanumeric(c) || c == '_' || c == '.' || c == '-'; });
}

inline bool is_long_name(std::string_view name) {
  return name.size() > kMaxShortName && is_endpoint_name(name);
}

// Returns one DNS label: the beginning of the name, and the FNV-1a hash of the whole name. Names
// that differ only in case have the same hash.
inline std::string abbreviate_name(std::string_view name) {
  constexpr size_t kHashDigits = 16;
  uint64_t hash = 0xcbf29ce484222325ULL;
  for (const char c : name) {
    hash ^= static_cast<uint8_t>(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    hash *= 0x100000001b3ULL;
  }
  std::string label(name.substr(0, kMaxShortName - kHashDigits - 1));
  std::ranges::replace(label, '.', '-');
  label += '-';
  for (size_t i = kHashDigits; i-- > 0;) label += "0123456789abcdef"[(hash >> (4 * i)) & 15U];
  return label;
}

// Returns the abbreviation of a long name, and any other name unchanged.
inline std::string short_form_of(std::string_view name) {
  return is_long_name(name) ? abbreviate_name(name) : std::string(name);
}

}  // namespace shoal
