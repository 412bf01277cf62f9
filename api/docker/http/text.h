// Small text functions that the request parsers share.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace shoal::api::docker {

bool equal_ignoring_case(std::string_view a, std::string_view b);

// Accepts the standard and the URL alphabet of RFC 4648, with or without padding.
std::optional<std::string> decode_base64(std::string_view text);

// Shortens and escapes a client's text for an error message.
std::string excerpt(std::string_view text);

}  // namespace shoal::api::docker
