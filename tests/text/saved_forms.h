// The forms in which editors save one and the same text file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace shoal::test {

struct SavedForm {
  std::string name;
  std::string bytes;
  std::string error;  // A part of the expected error. If it is empty, the form must be accepted.
};

inline std::string replace_all(std::string text, std::string_view from, std::string_view to) {
  for (size_t at = text.find(from); at != text.npos; at = text.find(from, at + to.size())) {
    text.replace(at, from.size(), to);
  }
  return text;
}

// `clean` has LF line endings. It contains "é", and otherwise only ASCII.
inline std::vector<SavedForm> saved_forms(const std::string& clean) {
  const std::string crlf = replace_all(clean, "\n", "\r\n");
  const std::string latin1 = replace_all(crlf, "\u00e9", "\xe9");
  std::string little;
  std::string big;
  for (const char c : latin1) {
    little += {c, '\0'};
    big += {'\0', c};
  }
  return {{"BOM", "\ufeff" + clean, ""},
          {"CRLF", crlf, ""},
          {"BOM and CRLF", "\ufeff" + crlf, ""},
          {"CR", replace_all(clean, "\n", "\r"), ""},
          {"no final newline", clean.substr(0, clean.size() - 1), ""},
          {"blank lines", "\n" + replace_all(clean, "\n", "\n \t\n\n"), ""},
          {"indented", "  " + replace_all(clean, "\n", "\n\t "), ""},
          {"UTF-16LE", "\xff\xfe" + little, ""},
          {"UTF-16BE", "\xfe\xff" + big, ""},
          {"UTF-16 without a BOM", little, "UTF-16"},
          {"Latin-1", latin1, "not UTF-8"}};
}

}  // namespace shoal::test
