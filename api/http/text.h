// Text functions for the parts of an HTTP request.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/codec/text.h"
#include "base/types/result.h"

namespace shoal::api::http {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Removes the text up to the first `separator`, and the separator, from `text` and returns it.
std::string_view take_until(std::string_view& text, char separator);

// These return kInvalidArgument unless the decoded text is valid UTF-8 without null bytes.
Result<std::string> percent_decode(std::string_view text, bool plus_is_space);
Result<Pairs> parse_query(std::string_view text);

}  // namespace shoal::api::http
