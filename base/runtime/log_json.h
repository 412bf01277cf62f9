// Turns a log message into one line of JSON. No IO.
//
// The fields are found in the format string, and not in the finished text. A value that contains
// " level=" therefore stays one value.
#pragma once

#include <format>
#include <string>
#include <string_view>

namespace shoal::log {

// Returns valid JSON for any bytes. A field whose key is taken gets the prefix "fields.", as in
// Docker's log.
std::string json_line(std::string_view time, std::string_view level, std::string_view component,
                      std::string_view pattern, std::format_args arguments);

}  // namespace shoal::log
