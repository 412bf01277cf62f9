// Text codecs: base64, hexadecimal and base36 numbers of fixed width (join tokens, ids).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/codec/bytes.h"
#include "base/types/result.h"

namespace shoal {

// Lower-case, two digits a byte.
std::string to_hex(ByteView bytes);
Result<Bytes> from_hex(std::string_view text);

// RFC 4648, with padding.
std::string to_base64(ByteView bytes);
// Accepts the standard and the URL alphabet of RFC 4648, with or without padding.
std::optional<std::string> decode_base64(std::string_view text);

// `bytes` as one big-endian number in base 36 ([0-9a-z]), left-padded with '0' to `width` digits.
// The width must be enough: 50 digits for 32 bytes, 25 for 16.
std::string to_base36(ByteView bytes, size_t width);
// The inverse: a number that fits `size` bytes, or kInvalidArgument.
Result<Bytes> from_base36(std::string_view text, size_t size);

bool equal_ignoring_case(std::string_view a, std::string_view b);

// Shortens and escapes a client's text for an error message.
std::string excerpt(std::string_view text);

}  // namespace shoal
