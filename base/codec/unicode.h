// Text as people type, paste and save it: UTF-8 validation, the decoding of text files, and the
// escaping of control characters before text reaches a terminal or a log. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal {

// Reports whether `text` is well-formed UTF-8 (RFC 3629).
bool is_utf8(std::string_view text);

// Returns the length of the character at the start of `text`, or 0 if that is not well-formed.
size_t utf8_length(std::string_view text);

// An invalid code point becomes U+FFFD.
std::string encode_utf8(uint64_t code_point);

// Returns at most `max_bytes` bytes from the start of `text`, without splitting a character.
std::string_view utf8_prefix(std::string_view text, size_t max_bytes);

// Replaces C0 controls and DEL with \n, \r, \t or \x1b, C1 controls with \u009b, and bytes that are
// not UTF-8 with \xff. The result is one line of valid UTF-8, and escaping it again changes
// nothing.
std::string escape_line(std::string_view text);
// Like escape_line(), but keeps newlines and tabs. Valid JSON keeps its meaning, apart from DEL.
std::string escape_text(std::string_view text);

// Returns at most `max_bytes` bytes of valid UTF-8 for a message. Text in any language stays. A
// question mark replaces each control, invisible or reordering character, each malformed byte, and
// each ASCII character of `also`.
std::string printable_text(std::string_view text, size_t max_bytes, std::string_view also = "");

// These remove ASCII white space, and the invisible characters that come with copied text:
// no-break, zero-width and ideographic spaces and the byte order mark.
std::string_view skip_space(std::string_view text);  // at the start
std::string_view trim_space(std::string_view text);  // at both ends

// Converts the content of a text file to UTF-8 with LF line endings and no byte order mark. The
// file may be UTF-8, or UTF-16 with a byte order mark. Lines may end with LF or CRLF, or all with
// CR. Returns kInvalidArgument, with the line number, for other encodings and for null bytes.
Result<std::string> decode_text_file(std::string_view bytes);

}  // namespace shoal
