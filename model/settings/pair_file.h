// The files of --env-file and --label-file, in Docker's format: one KEY=VALUE or KEY on each line.
//
// Blank lines, lines that start with "#" and white space before the key are ignored. The value is
// the rest of the line, including quotes and trailing spaces.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal {

// Accepts the encodings of decode_text_file(). Errors name the line, but never show a value.
Result<std::vector<std::string>> parse_pair_file(std::string_view bytes);

// `kind` names the file in errors, as in "environment file". Returns kNotFound if it cannot be
// opened.
Result<std::vector<std::string>> read_pair_file(const std::string& kind, const std::string& path);

}  // namespace shoal
