// Parsers for the values of flags. They accept what Docker's command line accepts. Each returns
// kInvalidArgument for a value that it does not understand; none falls back to a default.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec/option_text.h"
#include "base/types/result.h"

namespace shoal {

// Converts a number of CPUs such as "1.5" to billionths of a CPU. Errors name `flag`.
Result<int64_t> parse_cpus(const std::string& flag, const std::string& text);

// Splits a command as a shell would: at blanks, except inside quotes or after a backslash.
Result<std::vector<std::string>> split_shell_words(const std::string& text);

// Returns false if the field is not valid.
using TakeField = std::function<Result<bool>(const std::string& key, const std::string& value)>;

// Calls `take` for each field of an option list, "KEY=VALUE,KEY=VALUE". Keys are passed in lower
// case. A field that contains a comma is put in double quotes, as in CSV. Only the keys in
// `switches` may stand alone, which means "true". `expected` ends the error for an invalid field.
Status for_each_field(std::string_view text, std::string_view expected, const TakeField& take,
                      std::initializer_list<std::string_view> switches = {});

}  // namespace shoal
