// Reads the arguments of `shoal compose` as Docker Compose does. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli::compose {

using Words = std::vector<std::string>;

struct Arguments {
  std::vector<std::pair<std::string, std::string>> flags;  // long names and values, in order
  Words operands;
  Words unknown;  // flags

  Words all(std::string_view name) const;
  std::string last(std::string_view name, const std::string& otherwise = "") const;
  bool is_on(std::string_view name, bool otherwise = false) const;
  // Returns 0 if the flag is absent.
  Result<uint32_t> number(const std::string& name) const;
};

// An empty `verb` stands for Compose's own flags. Their operands are a verb and its arguments.
Result<Arguments> parse_arguments(std::string_view verb, const Words& words);

// Returns true for a verb that needs no containers, such as `build`, and for an unknown one.
bool belongs_to_compose(std::string_view verb);
// Returns what to type for a deployed project instead of the verb, or "" if the verb works.
std::string replacement_of(std::string_view verb, const std::string& project);

}  // namespace shoal::cli::compose
