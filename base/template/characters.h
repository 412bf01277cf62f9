// UTF-8 helpers for templates, and the escaping of control characters. Pure.
#pragma once

#include <string>
#include <string_view>

namespace shoal::gotemplate {

// Returns the first `count` characters. An invalid byte counts as one character.
std::string_view first_characters(std::string_view text, size_t count);
size_t count_characters(std::string_view text);

// Replaces control characters (C0, DEL and C1) and invalid bytes with Go's escape sequences, such
// as \n, \x1b and \u009b. Backslashes stay as they are, so a second call changes nothing.
std::string escape_controls(std::string_view text);

// Shortens, escapes and quotes `text` for an error message.
std::string excerpt(std::string_view text);

}  // namespace shoal::gotemplate
