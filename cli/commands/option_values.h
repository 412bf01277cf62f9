// Parsers for the values of flags. They accept what Docker's command line accepts. Each returns
// kInvalidArgument for a value that it does not understand; none falls back to a default.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli {

std::string to_lowercase(std::string_view text);
std::vector<std::string> split_at(std::string_view text, char separator);

// Accepts "true", "t", "1", "false", "f" and "0" in any case. Errors name `key`.
Result<bool> parse_bool(std::string_view key, std::string_view text);
// `base` is 8 or 10. Errors name `key`.
Result<uint32_t> parse_unsigned(std::string_view key, std::string_view text, int base = 10);
// Accepts sizes such as "512m", "1.5g", "1024" and "10 MB". Each unit is a power of 1024.
Result<int64_t> parse_bytes(const std::string& text);
// Converts a number of CPUs such as "1.5" to billionths of a CPU. Errors name `flag`.
Result<int64_t> parse_cpus(const std::string& flag, const std::string& text);

// Returns false if the field is not valid.
using TakeField = std::function<Result<bool>(const std::string& key, const std::string& value)>;

// Calls `take` for each field of an option list, "KEY=VALUE,KEY=VALUE". Keys are passed in lower
// case. A field that contains a comma is put in double quotes, as in CSV. Only the keys in
// `switches` may stand alone, which means "true". `expected` ends the error for an invalid field.
Status for_each_field(std::string_view text, std::string_view expected, const TakeField& take,
                      std::initializer_list<std::string_view> switches = {});

}  // namespace shoal::cli
