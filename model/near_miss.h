// Recognizes mistyped keys of options and labels. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace shoal::manager {

// Returns the runs of letters and digits in the first 128 bytes of `key`, in lower case.
std::vector<std::string> key_words(std::string_view key);

// Returns whether `word` is `known` with at most one wrong, missing, extra or swapped letter. A
// word of eight letters or more may have two mistakes.
bool is_typo_of(std::string_view word, std::string_view known);

// Returns the joined words after "shoal", such as "allowin" for "io.Shaol.allow-in". Returns ""
// for a key in another namespace.
std::string words_after_shoal(std::string_view key);

}  // namespace shoal::manager
