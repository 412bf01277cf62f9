// Values that several drivers' options share, read as Docker reads them. Refusals name the key and
// the rule. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::worker {

inline constexpr size_t kLongestIfname = 15;  // the kernel's IFNAMSIZ with its end
// Leaves room for a number.
inline constexpr size_t kLongestIfnamePrefix = 11;

// What came from outside, in quotes: cut, and nothing in it that moves a cursor.
std::string told_option(std::string_view text);
Error bad_option(std::string_view key, std::string_view value, const std::string& rule);

// As Go's ParseBool, which Docker's options are read by.
Result<bool> parse_bool_option(std::string_view key, std::string_view value);
Result<std::string> parse_ifname_option(std::string_view key, std::string_view value,
                                        size_t longest);
// In bytes; 0 is the driver's default.
Result<uint32_t> parse_mtu_option(std::string_view key, std::string_view value);

}  // namespace shoal::worker
