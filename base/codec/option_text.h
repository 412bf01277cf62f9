// Parsers for the text of options, which flags and the Docker API share. They accept what Docker
// accepts. Each returns kInvalidArgument for a value that it does not understand.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "base/types/strings.h"

namespace shoal {

// Accepts "true", "t", "1", "false", "f" and "0" in any case. Errors name `key`.
Result<bool> parse_bool(std::string_view key, std::string_view text);
// `base` is 8 or 10. Errors name `key`.
Result<uint32_t> parse_unsigned(std::string_view key, std::string_view text, int base = 10);
// Accepts sizes such as "512m", "1.5g", "1024" and "10 MB". Each unit is a power of 1024.
Result<int64_t> parse_bytes(const std::string& text);

}  // namespace shoal
